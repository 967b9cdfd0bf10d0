import {
  type CallOptions,
  CreateMode,
  type CreateResult,
  digestACL,
  ErrorCode,
  OPEN_ACL_UNSAFE,
  RequestError,
  type SessionEvent,
  type Transaction,
  type Watch,
  type WatchListener,
  ZooKeeper,
} from "@vivarium/client";
import { ABORTED } from "@vivarium/client/internal";
import { ExtendedOp, OpCode } from "@vivarium/core/protocol";
import type { ConnectOptions } from "@vivarium/core/runtime";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { clientAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";
import {
  type Call,
  describeCall,
  type Outcome,
  type Part,
  TAG,
  type Transmission,
  type WatchRecord,
  type Write,
} from "./calls.ts";
import { describeEvent } from "./check-events.ts";
import { DUPLICATE_PATH, drawWrite, QUEUE, REGISTERS, ROOT, SLOT } from "./draw-write.ts";
import type { Plan } from "./plan.ts";
import { TappedConnection } from "./tapped-connection.ts";

export interface ReconnectingClientOptions {
  readonly sim: Simulation;
  readonly history: CommittedHistory;
  readonly plan: Plan;
  readonly number: number;
  readonly connectString: string;
  /** Called when a call fails with an error that is not a RequestError. */
  readonly onError: (error: unknown) => void;
}

/** The errors that are not the result of validating a write. Any other code must have a failed transaction. */
const TRANSPORT_ERRORS: readonly number[] = [
  ErrorCode.CONNECTIONLOSS,
  ABORTED,
  ErrorCode.REQUESTTIMEOUT,
  ErrorCode.SESSIONEXPIRED,
  ErrorCode.SESSIONMOVED,
  ErrorCode.THROTTLEDOP,
  ErrorCode.UNIMPLEMENTED,
];
const DELETES: readonly number[] = [OpCode.delete, ExtendedOp.removeRecursive];
/** The offset of the path's bytes in a request frame: after the xid, the op code and the path's length. */
const PATH_OFFSET = 12;
const USER = { name: "user", password: "secret" };

/** The real client on a simulated machine. It makes pipelined calls through the public API, and records them. */
export class ReconnectingClient {
  readonly machine: Machine;
  readonly zk: ZooKeeper;
  readonly calls: Call[] = [];
  readonly watches: WatchRecord[] = [];
  /** The latest connection, which may have ended. */
  connection: TappedConnection | null = null;
  /** The xid of the latest write. */
  lastXid = 0;
  /** How often a watcher was active when the client resumed its session. */
  resumedWatches = 0;
  readonly #options: ReconnectingClientOptions;
  readonly #rng: Rng;
  readonly #chroot: string;
  /** The writes by what identifies them on the wire: the call's name, or the path of a delete. */
  readonly #writes = new Map<string, Write>();
  readonly #deleted = new Set<string>();
  readonly #activeWatches = new Map<WatchRecord, Watch>();
  #connections = 0;
  #pending = 0;

  constructor(options: ReconnectingClientOptions) {
    const { sim, plan, number, connectString } = options;
    const name = `c${number}`;
    const rng = sim.rng("workload");
    this.#options = options;
    this.#rng = rng;
    // The first client creates the tree, so it has no chroot.
    this.#chroot = number > 1 && rng.chance(0.3) ? ROOT : "";
    this.machine = new Machine(sim, { name, address: clientAddress(number), clockRate: 1 });
    this.machine.boot();
    this.zk = new ZooKeeper(connectString + this.#chroot, {
      sessionTimeoutMs: plan.sessionTimeoutMs,
      connectTimeoutMs: 60_000,
      hostTimeoutMs: 200,
      backoff: { firstMs: 2, maxMs: plan.hasSlowElections ? 100 : 8 * plan.latencyMs + 2 * plan.syncMs + 10 },
      ...(!plan.isFullyCovered && rng.chance(0.2) && { maxInFlight: 3, readRetries: 1, maxQueuedEvents: 3 }),
      ...(plan.hasAcl && {
        auth: [{ scheme: "digest", auth: `${USER.name}:${USER.password}` }],
        defaultACL: [digestACL(USER.name, USER.password)],
      }),
      clock: this.machine.clock,
      network: { connect: (target) => this.#connect(target) },
      random: sim.stream("programs").fork(name),
      onSessionEvent: (event) => this.#onSessionEvent(event),
    });
  }

  get name(): string {
    return this.machine.name;
  }

  /** Whether every call has ended. */
  get isIdle(): boolean {
    return this.#pending === 0;
  }

  async createTree(): Promise<void> {
    const transaction = this.zk.multi();
    for (const path of [ROOT, QUEUE, ...REGISTERS]) transaction.create(path);
    await transaction.create(DUPLICATE_PATH, null, { acl: OPEN_ACL_UNSAFE }).commit();
  }

  /** Makes `count` calls without waiting for any of them. */
  burst(count: number): void {
    for (let index = 0; index < count; index++) {
      if (this.#rng.chance(0.8)) this.#write();
      else if (this.#rng.chance(0.75)) this.#read();
      else this.sync();
    }
  }

  sync(): Call {
    const call: Call = { ...this.#newCall(), kind: "sync", path: ROOT };
    this.#track(call, this.zk.sync(this.#relative(ROOT)));
    return call;
  }

  /** Adds a persistent watch, which may start in the past. */
  addWatch(): void {
    const { sim, history, plan, onError } = this.#options;
    const rng = this.#rng;
    // Without replay, a watch that is not recursive gets events derived from a Stat, which are not in the history.
    const isRecursive = plan.withoutExtensions.length > 0 || rng.chance(0.6);
    const path = rng.pick(isRecursive ? [ROOT, ROOT, QUEUE] : [QUEUE, QUEUE, SLOT, REGISTERS[0]]);
    const past = history.transactions.slice(-12);
    const since = this.watches.length > 0 && rng.chance(0.6) ? rng.pick(past).zxid : undefined;
    const name = `${this.name}.w${this.watches.length + 1}`;
    const record: WatchRecord = { name, path, isRecursive, since, addedZxid: null, entries: [] };
    this.watches.push(record);
    sim.trace.add(this.name, "call", `${name} watches ${path}, recursive ${isRecursive}, since ${since?.toString(16)}`);
    const listener: WatchListener = (relativeEvent) => {
      const event = { ...relativeEvent, path: this.#absolute(relativeEvent.path) };
      sim.trace.add(this.name, "watch", `${name} ${describeEvent(event)}`);
      if (event.type === "gap") record.entries.push({ ...event, committedZxid: history.lastZxid });
      else if (event.type !== "lost") record.entries.push(event);
    };
    this.#pending++;
    this.zk
      .addWatch(this.#relative(path), { recursive: isRecursive, listener, ...(since !== undefined && { since }) })
      .then(
        (watch) => {
          record.addedZxid = history.lastZxid;
          this.#activeWatches.set(record, watch);
        },
        (error) => (error instanceof RequestError ? undefined : onError(error)),
      )
      .finally(() => this.#pending--);
  }

  /** Closes a watch, which may share its path with another one. */
  closeWatch(): void {
    if (this.#activeWatches.size < 2) return;
    const [record, watch] = this.#rng.pick([...this.#activeWatches]);
    this.#options.sim.trace.add(this.name, "call", `${record.name} is closed`);
    this.#activeWatches.delete(record);
    watch.close().catch(this.#options.onError);
  }

  // --- Calls

  #newCall(): Pick<Call, "name" | "committedZxid" | "completion"> {
    const name = `${this.name}.${this.calls.length + 1}`;
    return { name, committedZxid: this.#options.history.lastZxid, completion: null };
  }

  #read(): void {
    const path = this.#rng.pick(REGISTERS);
    this.#track({ ...this.#newCall(), kind: "getData", path }, this.zk.getData(this.#relative(path), this.#limits()));
  }

  #write(): void {
    const { history, plan } = this.#options;
    const call = this.#newCall();
    const { parts, isMulti } = drawWrite({
      rng: this.#rng,
      model: history.model,
      data: `<${call.name}>`,
      deleted: this.#deleted,
      hasExtendedWrites: plan.withoutExtensions.length === 0,
    });
    const write: Write = { ...call, kind: "write", parts, isMulti, transmissions: [] };
    const first = parts[0] as Part;
    this.#writes.set(isMulti || "data" in first ? call.name : first.path, write);
    const results = isMulti ? this.#commit(parts) : this.#execute(first).then((result) => [result]);
    this.#track(
      write,
      results.then((values) => values.map((value) => this.#withAbsolutePath(value))),
    );
  }

  #execute(part: Part): Promise<unknown> {
    const { zk } = this;
    const path = this.#relative(part.path);
    const limits = this.#limits();
    switch (part.kind) {
      case "create":
        return withReusedBuffer(part.data, (data) => zk.create(path, data, { ...limits, mode: modeOf(part) }));
      case "createIfAbsent":
        return zk.createIfAbsent(path, part.data, limits);
      case "setData":
        return withReusedBuffer(part.data, (data) => zk.setData(path, data, { ...limits, version: part.version }));
      case "delete":
        return zk.delete(path, limits);
      case "deleteSubtree":
        return zk.deleteSubtree(path, { ...limits, atomic: true });
      default:
        throw new Error(`${part.kind} is used only in a multi`);
    }
  }

  #commit(parts: readonly Part[]): Promise<readonly unknown[]> {
    const transaction: Transaction = this.zk.multi();
    for (const part of parts) {
      const path = this.#relative(part.path);
      if (part.kind === "create") transaction.create(path, part.data, { mode: modeOf(part) });
      else if (part.kind === "createIfAbsent") transaction.createIfAbsent(path, part.data);
      else if (part.kind === "setData") transaction.setData(path, part.data, { version: part.version });
      else if (part.kind === "check") transaction.check(path, { version: part.version });
      else transaction[part.kind](path);
    }
    return transaction.commit(this.#limits());
  }

  /** Gives some calls a deadline or an abort that is likely to come while they are interrupted. */
  #limits(): CallOptions {
    const { plan } = this.#options;
    if (!this.#rng.chance(plan.cancelShare)) return {};
    const afterMs = this.#rng.ms(1, 10 * plan.latencyMs + 2 * plan.syncMs);
    if (this.#rng.chance(0.5)) return { timeoutMs: afterMs };
    const controller = new AbortController();
    this.machine.clock.setTimer(afterMs, () => controller.abort("the workload aborts the call"));
    return { signal: controller.signal };
  }

  #track(call: Call, result: Promise<unknown>): void {
    const { sim, history, onError } = this.#options;
    this.calls.push(call);
    this.#pending++;
    sim.trace.add(this.name, "call", describeCall(call));
    const complete = (outcome: Outcome, message = ""): void => {
      this.#pending--;
      call.completion = {
        outcome,
        sessionId: this.zk.session.id,
        atMs: sim.loop.nowMs,
        committedZxid: history.lastZxid,
        callCount: this.calls.length,
      };
      for (const { entries } of this.#activeWatches.keys()) entries.push({ type: "completed", call });
      sim.trace.add(this.name, "reply", `${call.name} ${outcome.kind} ${message}`.trimEnd());
    };
    result.then(
      (value) => complete({ kind: "succeeded", value }),
      (error) => (error instanceof RequestError ? complete(outcomeOf(error), error.message) : onError(error)),
    );
  }

  #relative(path: string): string {
    return path.slice(this.#chroot.length) || "/";
  }

  #absolute(path: string): string {
    return path === "/" && this.#chroot !== "" ? this.#chroot : this.#chroot + path;
  }

  #withAbsolutePath(result: unknown): unknown {
    const path = (result as Partial<CreateResult> | undefined)?.path;
    return path === undefined ? result : { ...(result as CreateResult), path: this.#absolute(path) };
  }

  // --- Connections

  #connect(target: ConnectOptions): TappedConnection {
    const { sim, history } = this.#options;
    const connection = ++this.#connections;
    const byXid = new Map<number, Transmission>();
    this.connection = new TappedConnection(this.machine.network.connect(target), this.machine.clock, {
      sent: (frame) => {
        const write = this.#writeIn(frame);
        if (write === undefined) return;
        const xid = frame.readInt32BE(0);
        const transmission = {
          connection,
          sessionId: this.zk.session.id,
          xid,
          atMs: sim.loop.nowMs,
          committedZxid: history.lastZxid,
          replyZxid: null,
        };
        write.transmissions.push(transmission);
        byXid.set(xid, transmission);
        this.lastXid = xid;
        sim.trace.add(this.name, "net", `${write.name} is sent to ${target.host} with xid ${xid}`);
      },
      received: (frame) => {
        const transmission = byXid.get(frame.readInt32BE(0));
        if (transmission !== undefined) transmission.replyZxid = Number(frame.readBigInt64BE(4));
      },
    });
    return this.connection;
  }

  #writeIn(frame: Buffer): Write | undefined {
    if (!DELETES.includes(frame.readInt32BE(4))) return this.#writes.get(TAG.exec(frame.toString("latin1"))?.[1] ?? "");
    return this.#writes.get(frame.toString("latin1", PATH_OFFSET, PATH_OFFSET + frame.readInt32BE(PATH_OFFSET - 4)));
  }

  #onSessionEvent(event: SessionEvent): void {
    if (event.type === "connected" && event.resumed) this.resumedWatches += this.#activeWatches.size;
    if (event.type === "connectFailed") return;
    const server = "server" in event ? ` ${event.server}` : "";
    const session = event.type === "connected" ? ` 0x${event.sessionId.toString(16)}` : "";
    const reason = "error" in event ? `: ${event.error.message}` : "";
    this.#options.sim.trace.add(this.name, "session", `${event.type}${server}${session}${reason}`);
  }
}

function modeOf({ isSequential, isEphemeral }: Part & { kind: "create" }): CreateMode {
  if (!isSequential) return CreateMode.PERSISTENT;
  return isEphemeral ? CreateMode.EPHEMERAL_SEQUENTIAL : CreateMode.PERSISTENT_SEQUENTIAL;
}

/** Overwrites the data as soon as the call returns, as a caller may. A resend must still have the original bytes. */
function withReusedBuffer<T>(text: string, call: (data: Uint8Array) => T): T {
  const data = Buffer.from(text);
  const result = call(data);
  data.write("<reused>");
  return result;
}

function outcomeOf({ code, mayHaveHappened, index = 0 }: RequestError): Outcome {
  if (mayHaveHappened) return { kind: "unknown", code };
  return TRANSPORT_ERRORS.includes(code) ? { kind: "notApplied", code } : { kind: "rejected", code, index };
}
