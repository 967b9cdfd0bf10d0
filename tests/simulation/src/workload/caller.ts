import {
  ConnectionLossError,
  CreateMode,
  type CreateResult,
  type GetChildrenResult,
  type GetDataResult,
  QueueFullError,
  RequestError,
  RequestTimeoutError,
  SessionExpiredError,
  type Stat,
  type Transaction,
  type WatchListener,
  type ZooKeeper,
} from "@vivarium/client";
import { errorName, zxidHex } from "@vivarium/core/protocol";
import type { Simulation } from "../environment/simulation.ts";
import type { History, Operation, Part, Request, SessionRecord, SubtreeWatch, WatchRecord } from "./history.ts";

const DEFAULT_REQUEST: Request = {
  kind: "sync",
  path: "/",
  data: "",
  version: -1,
  sequential: false,
  ephemeral: false,
  parts: [],
  paths: [],
  watch: null,
};

export interface CallerOptions {
  sim: Simulation;
  history: History;
  session: SessionRecord;
  zk: ZooKeeper;
}

/**
 * Wraps one session of the real client and records every call. Calls do not throw on ZooKeeper errors or connection
 * loss: the returned record holds the outcome.
 */
export class Caller {
  readonly zk: ZooKeeper;
  readonly session: SessionRecord;
  readonly #sim: Simulation;
  readonly #history: History;
  /** Called at each watch event. */
  onWatch: () => void = () => {};

  constructor({ sim, history, session, zk }: CallerOptions) {
    this.#sim = sim;
    this.#history = history;
    this.session = session;
    this.zk = zk;
  }

  // --- Writes

  create(path: string, options: { value?: string; mode?: CreateMode } = {}): Promise<Operation> {
    const { value = "", mode = CreateMode.PERSISTENT } = options;
    const data = this.#unique(value);
    const sequential = mode === CreateMode.EPHEMERAL_SEQUENTIAL || mode === CreateMode.PERSISTENT_SEQUENTIAL;
    const ephemeral = mode === CreateMode.EPHEMERAL || mode === CreateMode.EPHEMERAL_SEQUENTIAL;
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "create", path, data, sequential, ephemeral },
      () => this.zk.create(path, data, { mode }),
      (operation, result: CreateResult) => {
        operation.createdPath = result.path;
        operation.stat = result.stat;
      },
    );
  }

  setData(path: string, options: { value?: string; version?: number } = {}): Promise<Operation> {
    const { value = "", version = -1 } = options;
    const data = this.#unique(value);
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "setData", path, data, version },
      () => this.zk.setData(path, data, { version }),
      storeStat,
    );
  }

  delete(path: string, { version = -1 }: { version?: number } = {}): Promise<Operation> {
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "delete", path, version },
      () => this.zk.delete(path, { version }),
      () => {},
    );
  }

  /** Commits the parts as one multi. A unique suffix is appended to the `data` of each part. */
  multi(requestedParts: readonly Part[]): Promise<Operation> {
    const parts = requestedParts.map((part) => ({
      ...part,
      data: part.kind === "check" ? "" : this.#unique(part.data),
    }));
    const send = (): Promise<unknown> => {
      let transaction = this.zk.multi() as Transaction<readonly unknown[]>;
      for (const part of parts) transaction = addPart(transaction, part);
      return transaction.commit();
    };
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "multi", path: parts.map((part) => part.path).join(" "), parts },
      send,
      () => {},
    );
  }

  // --- Reads

  getData(path: string, { watch = false }: { watch?: boolean } = {}): Promise<Operation> {
    const { record, listener } = this.#watch(watch, "data", path);
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "getData", path, watch: record },
      () => this.zk.getData(path, { ...listener }),
      (operation, { data, stat }: GetDataResult) => {
        operation.returnedData = data?.toString("latin1") ?? "";
        operation.stat = stat;
      },
    );
  }

  exists(path: string, { watch = false }: { watch?: boolean } = {}): Promise<Operation> {
    const { record, listener } = this.#watch(watch, "exist", path);
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "exists", path, watch: record },
      () => this.zk.exists(path, { ...listener }),
      storeStat,
    );
  }

  getChildren(path: string, { watch = false }: { watch?: boolean } = {}): Promise<Operation> {
    const { record, listener } = this.#watch(watch, "child", path);
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "getChildren", path, watch: record },
      () => this.zk.getChildren(path, { ...listener }),
      (operation, { children, stat }: GetChildrenResult) => {
        operation.children = [...children].sort();
        operation.stat = stat;
      },
    );
  }

  /** Reads several nodes atomically. */
  multiRead(paths: readonly string[]): Promise<Operation> {
    const send = () => {
      const transaction = this.zk.multiRead();
      for (const path of paths) transaction.getData(path);
      return transaction.commit() as Promise<unknown>;
    };
    return this.#call(
      { ...DEFAULT_REQUEST, kind: "multiRead", path: paths.join(" "), paths },
      send,
      (operation, results: Read[]) => {
        operation.reads = results.map((read) =>
          read.status === "rejected"
            ? null
            : { data: read.value.data?.toString("latin1") ?? "", stat: read.value.stat },
        );
      },
    );
  }

  sync(): Promise<Operation> {
    return this.#call(
      DEFAULT_REQUEST,
      () => this.zk.sync("/"),
      () => {},
    );
  }

  /** Sets a persistent recursive watch. Returns null if the request fails. */
  async watchSubtree(path: string): Promise<{ close(): Promise<void> } | null> {
    const { session, zk } = this;
    const history = this.#history;
    const record: SubtreeWatch = {
      path,
      requestedAt: zk.session.lastZxid ?? 0,
      setAt: 0,
      connection: session.connections,
      closedOrder: 0,
      events: [],
    };
    const stop = (): void => {
      if (record.closedOrder === 0) record.closedOrder = history.nextOrder();
    };
    const listener: WatchListener = (event) => {
      this.#sim.trace.add(session.name, "watch", `subtree ${event.type} ${event.path}`);
      if (event.type === "gap" || event.type === "lost" || session.connections !== record.connection) return stop();
      const { type, zxid } = event;
      if (record.closedOrder === 0) record.events.push({ type, path: event.path, zxid, order: history.nextOrder() });
    };
    try {
      const watch = await zk.addWatch(path, { recursive: true, listener });
      if (session.connections !== record.connection) return watch;
      record.setAt = zk.session.lastZxid ?? 0;
      session.subtreeWatches.push(record);
      return {
        close: () => {
          stop();
          return watch.close();
        },
      };
    } catch (error) {
      if (error instanceof RequestError) return null;
      throw error;
    }
  }

  // --- Recording

  #unique(value: string): string {
    return `${value}|${this.session.name}#${this.#history.operations.length}`;
  }

  #watch(
    isEnabled: boolean,
    kind: WatchRecord["kind"],
    path: string,
  ): { record: WatchRecord | null; listener: { watch?: WatchListener } } {
    if (!isEnabled) return { record: null, listener: {} };
    const { session } = this;
    const record: WatchRecord = { kind, path, connection: session.connections, event: null, extraEventCount: 0 };
    const watch: WatchListener = ({ type, zxid }) => {
      this.#sim.trace.add(session.name, "watch", `${type} ${path}${zxid === null ? "" : ` 0x${zxidHex(zxid)}`}`);
      if (record.event !== null) record.extraEventCount++;
      record.event ??= { type, zxid, order: this.#history.nextOrder(), connection: session.connections };
      this.onWatch();
    };
    return { record, listener: { watch } };
  }

  async #call<T>(
    request: Request,
    send: () => Promise<unknown>,
    storeResult: (operation: Operation, result: T) => void,
  ): Promise<Operation> {
    const operation = this.#begin(request);
    try {
      storeResult(operation, (await send()) as T);
      operation.outcome = "ok";
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      operation.code = error.code;
      operation.outcome = outcomeOf(error);
    }
    this.#end(operation);
    return operation;
  }

  #begin(request: Request): Operation {
    const { session } = this;
    const history = this.#history;
    const { kind, path, version } = request;
    const operation: Operation = {
      ...request,
      index: history.operations.length,
      session,
      invokedMs: this.#sim.loop.nowMs,
      maxSeenBefore: history.maxSeen,
      outcome: "pending",
      code: 0,
      returnedMs: 0,
      order: 0,
      connection: 0,
      lastSeenZxid: 0,
      stat: null,
      returnedData: "",
      children: [],
      createdPath: "",
      reads: [],
    };
    history.operations.push(operation);
    session.operations.push(operation);
    const suffix = `${version === -1 ? "" : ` version ${version}`}${request.watch === null ? "" : " watch"}`;
    this.#sim.trace.add(session.name, "call", `#${operation.index} ${kind} ${path}${suffix}`);
    return operation;
  }

  #end(operation: Operation): void {
    const { trace, loop } = this.#sim;
    operation.returnedMs = loop.nowMs;
    operation.order = this.#history.nextOrder();
    operation.connection = this.session.connections;
    operation.lastSeenZxid = this.zk.session.lastZxid ?? 0;
    if (operation.outcome !== "unknown" && operation.outcome !== "unsent") {
      this.#history.maxSeen = Math.max(this.#history.maxSeen, operation.lastSeenZxid);
    }
    trace.add(this.session.name, "reply", `#${operation.index} ${outcomeText(operation)}`);
  }
}

type Read = { status: "fulfilled"; value: GetDataResult } | { status: "rejected" };

function storeStat(operation: Operation, stat: Stat | null): void {
  operation.stat = stat;
}

function addPart(transaction: Transaction<readonly unknown[]>, part: Part): Transaction<readonly unknown[]> {
  const { path, data, version } = part;
  switch (part.kind) {
    case "create":
      return transaction.create(path, data);
    case "setData":
      return transaction.setData(path, data, { version });
    case "delete":
      return transaction.delete(path, { version });
    case "check":
      return transaction.check(path, { version });
  }
}

function outcomeOf(error: RequestError): Operation["outcome"] {
  if (error.mayHaveHappened) return "unknown";
  const isUnsent = [ConnectionLossError, RequestTimeoutError, SessionExpiredError, QueueFullError].some(
    (kind) => error instanceof kind,
  );
  return isUnsent ? "unsent" : "refused";
}

function outcomeText({
  outcome,
  code,
  kind,
  stat,
  returnedData,
  children,
  createdPath,
  lastSeenZxid,
}: Operation): string {
  const at = `0x${zxidHex(lastSeenZxid)}`;
  if (outcome !== "ok") return `${outcome} ${errorName(code)} ${at}`;
  if (kind === "getData") return `ok ${at} mzxid 0x${zxidHex(stat?.mzxid ?? 0)} ${returnedData.slice(0, 40)}`;
  if (kind === "exists") return `ok ${at} ${stat === null ? "no node" : `mzxid 0x${zxidHex(stat.mzxid)}`}`;
  if (kind === "getChildren") return `ok ${at} ${children.length} children`;
  return `ok ${at} ${createdPath}`.trimEnd();
}
