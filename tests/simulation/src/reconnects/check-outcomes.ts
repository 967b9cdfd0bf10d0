import { inspect, isDeepStrictEqual } from "node:util";
import { ErrorCode, errorName, OpCode, type Stat, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { type CommittedTxn, text } from "../checkers/committed-txn.ts";
import { violation } from "../checkers/violation.ts";
import { type Call, type Completion, describeCall, type Read, TAG, type Transmission, type Write } from "./calls.ts";
import { type ExpectedResult, expectedResult, nodeAt, statOf } from "./expected-result.ts";

/** For each call with a result, the earliest zxid at which the tree can have given that result. */
export type ZxidByCall = ReadonlyMap<Call, Zxid>;

/** What the configuration of a run allows. */
export interface OrderRules {
  /** If false, a write with an unknown outcome may be applied after later ones. */
  readonly ordersUnknownWrites: boolean;
  /** Whether a server may refuse a write without logging a transaction. */
  readonly mayThrottle: boolean;
}

/** The errors with which the client gives up a write by itself. The others are server errors, aborts and timeouts. */
const LOSSES: readonly number[] = [ErrorCode.CONNECTIONLOSS, ErrorCode.SESSIONEXPIRED];

/**
 * Checks the completed calls of one client against the committed history:
 *
 * - No write is applied twice, and none is applied if the client said that it was not.
 * - Each result and each validation error is the one that the model gives for the write's transaction.
 * - The calls of a session take effect in call order. A read sees all earlier writes, and no later write with a result.
 * - A write is resent only in its own session, and never after it or an earlier write was given up.
 * - If a write is lost with its connection or session, no write that was called before it failed is applied without it.
 */
export function checkOutcomes(calls: readonly Call[], history: CommittedHistory, rules: OrderRules): ZxidByCall {
  const checker = new OutcomeChecker(calls, history, rules);
  checker.check();
  return checker.zxids;
}

class OutcomeChecker {
  readonly zxids = new Map<Call, Zxid>();
  readonly #calls: readonly Call[];
  readonly #writes: readonly Write[];
  readonly #history: CommittedHistory;
  readonly #rules: OrderRules;
  /** The transaction of each write that has changed the tree. */
  readonly #applied = new Map<Call, CommittedTxn>();
  /** For each session, the zxid of its last write so far, and the zxid that its next read must reflect. */
  readonly #lastWritten = new Map<bigint, Zxid>();
  readonly #lastSeen = new Map<bigint, Zxid>();

  constructor(calls: readonly Call[], history: CommittedHistory, rules: OrderRules) {
    this.#rules = rules;
    this.#calls = calls;
    this.#writes = calls.filter((call) => call.kind === "write");
    this.#history = history;
  }

  check(): void {
    for (const write of this.#writes) this.#checkWrite(write);
    for (const write of this.#writes) this.#checkResends(write);
    for (const [index, call] of this.#calls.entries()) {
      const { outcome, sessionId, committedZxid } = completionOf(call);
      if (call.kind === "write") this.#checkPrefix(call, index);
      if (call.kind === "getData" && outcome.kind === "succeeded") this.#checkRead(call, index);
      // A sync reflects at least everything that was committed when it was called.
      if (call.kind === "sync" && outcome.kind === "succeeded")
        this.zxids.set(call, Math.min(call.committedZxid, committedZxid));
      this.#lastSeen.set(sessionId, Math.max(this.#lastSeen.get(sessionId) ?? 0, this.zxids.get(call) ?? 0));
    }
  }

  #fail(rule: string, call: Call, problem: string): void {
    this.#history.report(violation(rule, `${describeCall(call)} ${problem}`, call.name, "session"));
  }

  #checkWrite(write: Write): void {
    const { outcome, committedZxid } = completionOf(write);
    const [applied, again] = this.#history.transactions.filter((txn) => isEffectOf(txn, write));
    if (applied !== undefined) this.#applied.set(write, applied);
    if (applied !== undefined && again !== undefined)
      return this.#fail("a write is applied once", write, `is committed as ${id(applied)} and as ${id(again)}`);
    if (outcome.kind === "notApplied" || outcome.kind === "rejected") {
      const problem = `failed with ${errorName(outcome.code)}`;
      if (applied !== undefined)
        return this.#fail("a reported outcome is true", write, `${problem}, but is committed as ${id(applied)}`);
    }
    const hasResult = outcome.kind === "succeeded" || outcome.kind === "rejected";
    const txn = applied ?? (hasResult ? this.#findTxnWithoutEffects(write) : undefined);
    if (txn === undefined) {
      const problem = `returned ${show(outcome)}, but no committed transaction has that result`;
      return hasResult ? this.#fail("a reported outcome is true", write, problem) : undefined;
    }
    const last = this.#lastWritten.get(txn.sessionId) ?? 0;
    if (txn.zxid <= last)
      this.#fail("writes keep their order", write, `is ${id(txn)}, but an earlier call is 0x${zxidHex(last)}`);
    if (hasResult || this.#rules.ordersUnknownWrites) this.#lastWritten.set(txn.sessionId, txn.zxid);
    const expected = expectedResult(write.parts, txn, this.#history);
    if (!hasChanges(txn, expected))
      this.#fail("a write has the requested effect", write, `is ${show(txn.effects)} instead of ${show(expected)}`);
    if (!hasResult) return;
    this.zxids.set(write, txn.zxid);
    if (txn.zxid > committedZxid) this.#fail("a reported outcome is true", write, `returned before ${id(txn)}`);
    if (outcome.kind === "succeeded" && !isDeepStrictEqual(outcome.value, expected.results)) {
      const problem = `returned ${show(outcome.value)}, but ${id(txn)} gave ${show(expected.results)}`;
      this.#fail("a result is the original one", write, problem);
    }
  }

  /**
   * Finds the transaction of a write that failed or changed nothing, and whose data is therefore not in the log. It must
   * belong to the write's last transmission, and the model must give the reported outcome there. The outcome alone does
   * not identify it, because an earlier write with an unknown outcome may have failed in the same way.
   */
  #findTxnWithoutEffects(write: Write): CommittedTxn | undefined {
    const { outcome } = completionOf(write);
    const sent = write.transmissions.at(-1);
    if (sent === undefined) return undefined;
    const failure = outcome.kind === "rejected" ? { code: outcome.code, index: outcome.index } : null;
    return this.#history.transactions.find((txn) => {
      if (!isTxnOf(txn, sent) || txn.effects.length > 0) return false;
      if (txn.errorCode !== (failure?.code ?? ErrorCode.OK)) return false;
      if (failure === null && txn.type !== OpCode.multi) return false;
      const expected = expectedResult(write.parts, txn, this.#history);
      return isDeepStrictEqual(expected.failure, failure) && expected.changes.length === 0;
    });
  }

  #checkPrefix(write: Write, index: number): void {
    const { outcome, callCount } = completionOf(write);
    if (outcome.kind === "succeeded" || !LOSSES.includes(outcome.code) || this.#applied.has(write)) return;
    for (const later of this.#calls.slice(index + 1, callCount)) {
      const txn = this.#applied.get(later);
      if (later.kind !== "write" || txn === undefined || this.#mayHaveBeenAnswered(write, later, txn)) continue;
      const problem = `is ${id(txn)}, but the earlier ${write.name} failed with ${errorName(outcome.code)} and is not applied`;
      return this.#fail("applied writes are a prefix of the issued ones", later, problem);
    }
  }

  /**
   * Whether a server may have answered `write` without changing the tree, in a reply that was lost. It must then have
   * been sent on a connection that also carried the later write, which was committed as `txn`.
   */
  #mayHaveBeenAnswered(write: Write, later: Write, txn: CommittedTxn): boolean {
    const sent = write.transmissions.at(-1);
    if (sent === undefined || sent.connection !== later.transmissions.at(-1)?.connection) return false;
    if (this.#rules.mayThrottle) return true;
    return this.#history.transactions.some(
      ({ sessionId, zxid, effects, isResumption }) =>
        sessionId === sent.sessionId &&
        zxid > sent.committedZxid &&
        zxid < txn.zxid &&
        effects.length === 0 &&
        !isResumption,
    );
  }

  #checkResends(write: Write): void {
    const rule = "a write is resent only if that is safe";
    for (const [index, resent] of write.transmissions.entries()) {
      const lost = write.transmissions[index - 1];
      if (lost === undefined) continue;
      if (lost.replyZxid !== null) this.#fail(rule, write, "was resent after its reply had arrived");
      if (resent.sessionId !== lost.sessionId) this.#fail(rule, write, "was resent in another session");
      if (resent.atMs > completionOf(write).atMs) this.#fail(rule, write, "was resent after the call had ended");
      for (const earlier of this.#writes.slice(0, this.#writes.indexOf(write))) {
        const last = earlier.transmissions.at(-1);
        if (last?.connection !== lost.connection || last.replyZxid !== null) continue;
        const { kind } = completionOf(earlier).outcome;
        if (kind === "unknown" || kind === "notApplied")
          this.#fail(rule, write, `was resent although the earlier ${earlier.name} ended as ${kind}`);
      }
    }
  }

  #checkRead(read: Read, index: number): void {
    const { outcome, sessionId } = completionOf(read);
    const { data, stat } = (outcome as { value: { data: Uint8Array | null; stat: Stat } }).value;
    const zxid = Math.max(stat.mzxid, this.#lastSeen.get(sessionId) ?? 0);
    const node = nodeAt(this.#history, read.path, zxid);
    if (node === null || node.data !== text(data) || !isDeepStrictEqual(stat, statOf(node, this.#history))) {
      const problem = `returned ${show(stat)}, but at 0x${zxidHex(zxid)} the node was ${show(node)}`;
      return this.#fail("a read sees all earlier calls", read, problem);
    }
    for (const later of this.#calls.slice(index + 1)) {
      if (later.kind !== "write" || completionOf(later).sessionId !== sessionId) continue;
      if ((this.zxids.get(later) ?? Number.POSITIVE_INFINITY) <= stat.mzxid)
        return this.#fail("a read sees no later write", read, `saw 0x${zxidHex(stat.mzxid)}, after ${later.name}`);
    }
    this.zxids.set(read, stat.mzxid);
  }
}

function completionOf(call: Call): Completion {
  if (call.completion === null) throw new Error(`${describeCall(call)} has not ended, so it cannot be checked`);
  return call.completion;
}

/** Whether the transaction holds the changes of this write. A client deletes each path in at most one call. */
function isEffectOf({ effects, sessionId }: CommittedTxn, { name, parts, isMulti, transmissions }: Write): boolean {
  const [part] = parts;
  if (isMulti || part === undefined || "data" in part)
    return effects.some((effect) => effect.kind !== "delete" && TAG.exec(effect.data)?.[1] === name);
  if (effects.at(-1)?.path !== part.path || effects.some(({ kind }) => kind !== "delete")) return false;
  return transmissions.some((transmission) => transmission.sessionId === sessionId);
}

/**
 * Whether a transmission that led to a result was logged as this transaction. A reply names the zxid. Without a reply,
 * the result came from write resolution, and a write of a stream is logged with its xid.
 */
function isTxnOf(txn: CommittedTxn, { sessionId, xid, committedZxid, replyZxid }: Transmission): boolean {
  if (txn.sessionId !== sessionId || txn.zxid <= committedZxid) return false;
  return replyZxid === null ? txn.cxid === xid : txn.zxid === replyZxid;
}

/** Compares without order, because a recursive delete may remove siblings in any order. */
function hasChanges({ effects }: CommittedTxn, { changes }: ExpectedResult): boolean {
  return isDeepStrictEqual(effects.map(({ kind, path }) => `${kind} ${path}`).sort(), [...changes].sort());
}

function id({ zxid }: CommittedTxn): string {
  return `0x${zxidHex(zxid)}`;
}

function show(value: unknown): string {
  return inspect(value, { depth: 4, breakLength: Number.POSITIVE_INFINITY, compact: true });
}
