import { ErrorCode, type Stat, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { History, Operation } from "../workload/history.ts";
import { describeOperation, isWrite, type TxnByOperation } from "./check-writes.ts";
import type { CommittedHistory } from "./committed-history.ts";
import type { ModelNode, State } from "./model.ts";
import { violation } from "./violation.ts";

/** For each read, the zxid of the transaction that produced the state that the read returned. */
export type ReadStates = Map<Operation, Zxid>;

export interface ReadOptions {
  /** True for a standalone server, where no read can be stale. */
  linearizable: boolean;
}

/**
 * Checks that reads are sequentially consistent per session. The states that a session reads never go back in time,
 * include its own earlier writes, and are no newer than the zxid in the reply. After a sync, they include everything
 * that any client had seen before the sync. On a standalone server this holds for every read.
 *
 * Errors count as reads: NoNode means that the node was absent in some state that the session may see.
 */
export function checkReads(
  {
    history,
    committedHistory,
    txnByOperation,
  }: { history: History; committedHistory: CommittedHistory; txnByOperation: TxnByOperation },
  options: ReadOptions,
): ReadStates {
  const states: ReadStates = new Map();
  for (const session of history.sessions) {
    const reader = new SessionReader(committedHistory, txnByOperation, states, options);
    for (const operation of session.operations) {
      reader.check(operation);
      reader.checkSessionIsOpen(operation);
    }
  }
  return states;
}

class SessionReader {
  readonly #committedHistory: CommittedHistory;
  readonly #txnByOperation: TxnByOperation;
  readonly #states: ReadStates;
  readonly #options: ReadOptions;
  /** The latest transaction that the session has seen or must have seen. */
  #minZxid: Zxid = 0;

  constructor(
    committedHistory: CommittedHistory,
    txnByOperation: TxnByOperation,
    states: ReadStates,
    options: ReadOptions,
  ) {
    this.#committedHistory = committedHistory;
    this.#txnByOperation = txnByOperation;
    this.#states = states;
    this.#options = options;
  }

  check(operation: Operation): void {
    const { outcome, kind } = operation;
    if (outcome !== "ok" && outcome !== "refused") return;
    if (this.#options.linearizable || isWrite(operation))
      this.#minZxid = Math.max(this.#minZxid, operation.maxSeenBefore);
    if (outcome === "refused") return this.#checkErrorReply(operation);
    switch (kind) {
      case "sync":
        this.#minZxid = Math.max(this.#minZxid, operation.maxSeenBefore);
        return;
      case "getData":
        return this.#checkRead(
          operation,
          (node) => node !== null && matchesStat(node, operation.stat) && node.data === operation.returnedData,
        );
      case "exists": {
        const { stat } = operation;
        return this.#checkRead(operation, (node) => (node === null ? stat === null : matchesStat(node, stat)));
      }
      case "getChildren":
        return this.#checkRead(
          operation,
          (node, from) => node !== null && matchesStat(node, operation.stat) && this.#hasChildren(operation, from),
        );
      case "multiRead":
        return this.#checkMultiRead(operation);
      default:
        this.#minZxid = Math.max(this.#minZxid, this.#txnByOperation.get(operation)?.zxid ?? 0);
    }
  }

  /** A server that has applied the end of a session serves it no longer, even if it applied that between two terms. */
  checkSessionIsOpen(operation: Operation): void {
    const { id, name } = operation.session;
    const closedAt = this.#committedHistory.model.sessions.get(id)?.closedAt ?? null;
    if (operation.outcome !== "ok" || closedAt === null || this.#minZxid < closedAt) return;
    const message = `${describeOperation(operation)} reflects 0x${zxidHex(closedAt)}, which closed its session`;
    this.#committedHistory.report(violation("a closed session is not served", message, name));
  }

  #hasChildren({ path, children }: Operation, zxid: Zxid): boolean {
    const expected = this.#committedHistory.model.childrenAt(path, zxid);
    return expected.length === children.length && expected.every((name, at) => name === children[at]);
  }

  #checkRead(operation: Operation, matches: (node: ModelNode | null, from: Zxid) => boolean): void {
    const found = this.#find(operation.path, operation.lastSeenZxid, matches);
    if (found !== undefined) {
      this.#states.set(operation, found.from);
      this.#minZxid = Math.max(this.#minZxid, found.from);
      return;
    }
    const matchingStates = this.#committedHistory.model
      .states(operation.path)
      .filter(({ node, from }) => matches(node, from));
    const [first] = matchingStates;
    const message =
      first === undefined
        ? "read a state that never existed"
        : first.from > operation.lastSeenZxid
          ? `read 0x${zxidHex(first.from)}, which is newer than the 0x${zxidHex(operation.lastSeenZxid)} of its reply`
          : `read the state of 0x${zxidHex(first.from)}, which is stale because the session had already seen 0x${zxidHex(this.#minZxid)}`;
    this.#report(operation, `${message}: ${describeResult(operation)}`);
  }

  /** Returns the oldest matching state of the node that the session is still allowed to see. */
  #find(path: string, newest: Zxid, matches: (node: ModelNode | null, from: Zxid) => boolean): State | undefined {
    const states = this.#committedHistory.model.states(path);
    for (let at = Math.max(0, indexAt(states, this.#minZxid)); at < states.length; at++) {
      const state = states[at] as State;
      if (state.from > newest) return undefined;
      if (matches(state.node, state.from)) return state;
    }
    return undefined;
  }

  /** Checks that a multiRead is atomic: there must be one zxid at which all the states that it read were current. */
  #checkMultiRead(operation: Operation): void {
    const { paths, reads, lastSeenZxid } = operation;
    const { model } = this.#committedHistory;
    let from: Zxid = this.#minZxid;
    let before = Number.POSITIVE_INFINITY;
    for (const [at, path] of paths.entries()) {
      const read = reads[at] ?? null;
      const states = model.states(path);
      const index = states.findIndex(({ node }) =>
        read === null ? node === null : node !== null && matchesStat(node, read.stat) && node.data === read.data,
      );
      const state = states[index];
      if (state === undefined) return this.#report(operation, `read a state of ${path} that never existed`);
      from = Math.max(from, state.from);
      before = Math.min(before, states[index + 1]?.from ?? Number.POSITIVE_INFINITY);
    }
    if (from >= before || from > lastSeenZxid) {
      return this.#report(
        operation,
        `did not read from a single visible state: it must be at or after 0x${zxidHex(from)}, but also before 0x${zxidHex(before)}`,
      );
    }
    this.#states.set(operation, from);
    this.#minZxid = from;
  }

  #checkErrorReply(operation: Operation): void {
    const { code, kind, path, version, lastSeenZxid } = operation;
    if (kind === "multi" || kind === "multiRead" || operation.sequential) return;
    const errorCondition = conditionForError(kind, code, version);
    if (errorCondition === undefined) return;
    if (this.#find(path, lastSeenZxid, errorCondition) !== undefined) return;
    const last = this.#committedHistory.model.states(path).at(-1);
    this.#report(
      operation,
      `failed with an error that no visible state explains; the last state is ${JSON.stringify(last?.node ?? null, bigintReplacer)}`,
    );
  }

  #report(operation: Operation, message: string): void {
    const { path, session } = operation;
    const rule = "reads are consistent";
    this.#committedHistory.report(violation(rule, `${describeOperation(operation)} ${message}`, path, session.name));
  }
}

/**
 * Returns the condition that a node must meet for a call to fail with `code`, or undefined if the code implies none.
 */
function conditionForError(
  kind: string,
  code: number,
  version: number,
): ((node: ModelNode | null) => boolean) | undefined {
  switch (code) {
    case ErrorCode.NONODE:
      return kind === "create" ? undefined : (node) => node === null;
    case ErrorCode.NODEEXISTS:
      return (node) => node !== null;
    case ErrorCode.BADVERSION:
      return (node) => node !== null && node.version !== version;
    case ErrorCode.NOTEMPTY:
      return (node) => node !== null && node.childCount > 0;
    default:
      return undefined;
  }
}

function matchesStat(node: ModelNode, stat: Stat | null): boolean {
  return (
    stat !== null &&
    node.mzxid === stat.mzxid &&
    node.pzxid === stat.pzxid &&
    node.czxid === stat.czxid &&
    node.version === stat.version &&
    node.cversion === stat.cversion &&
    node.owner === stat.ephemeralOwner &&
    node.childCount === stat.numChildren &&
    node.data.length === stat.dataLength
  );
}

/** Returns the index of the state that is current at `zxid`. */
export function indexAt(states: readonly State[], zxid: Zxid): number {
  let low = 0;
  let high = states.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((states[middle] as State).from <= zxid) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function describeResult({ stat, returnedData, children }: Operation): string {
  return JSON.stringify({ stat, found: returnedData.slice(0, 60), children }, bigintReplacer);
}

function bigintReplacer(_: string, value: unknown): unknown {
  return typeof value === "bigint" ? `0x${BigInt.asUintN(64, value).toString(16)}` : value;
}
