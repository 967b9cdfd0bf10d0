import { type Stat, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { History, Operation, SessionRecord, WatchRecord } from "../workload/history.ts";
import type { ReadStates } from "./check-reads.ts";
import { indexAt } from "./check-reads.ts";
import { describeOperation, type TxnByOperation } from "./check-writes.ts";
import type { CommittedHistory } from "./committed-history.ts";
import type { ModelNode, State } from "./model.ts";
import { violation } from "./violation.ts";

export interface WatchCheck {
  history: History;
  committedHistory: CommittedHistory;
  txnByOperation: TxnByOperation;
  states: ReadStates;
}

/**
 * Checks one-time watches. The first change after the read is reported once, with the right type and zxid, and before
 * the session reads that change or a later one. By the end of the run, every live session has received its events.
 */
export function checkWatches(check: WatchCheck): void {
  for (const session of check.history.sessions) {
    const observations = observationsOf(session, check);
    for (const operation of session.operations) {
      if (operation.watch !== null && operation.outcome === "ok")
        checkWatch(operation, operation.watch, observations, check);
    }
  }
}

/**
 * A zxid that a session had certainly observed when a call returned, and the position of that return in the history.
 */
export interface Observation {
  readonly order: number;
  readonly zxid: Zxid;
  readonly connection: number;
}

export function observationsOf({ operations }: SessionRecord, { txnByOperation, states }: WatchCheck): Observation[] {
  const observations: Observation[] = [];
  for (const operation of operations) {
    if (operation.outcome !== "ok") continue;
    const zxid = states.get(operation) ?? txnByOperation.get(operation)?.zxid;
    if (zxid !== undefined) observations.push({ order: operation.order, zxid, connection: operation.connection });
  }
  return observations.sort((a, b) => a.order - b.order);
}

function checkWatch(
  operation: Operation,
  watch: WatchRecord,
  observations: readonly Observation[],
  check: WatchCheck,
): void {
  const { session, path } = operation;
  const { committedHistory } = check;
  const fail = (message: string): void =>
    committedHistory.report(
      violation(
        "watch events precede data",
        `the watch of ${describeOperation(operation)} ${message}`,
        path,
        session.name,
      ),
    );
  const change = firstChange(operation, watch, check);
  const { event } = watch;
  if (event?.type === "lost") return;
  if (watch.extraEventCount > 0) fail(`received ${watch.extraEventCount + 1} events`);
  if (event !== null && change === undefined) return fail(`received ${event.type}, but nothing changed`);
  if (change === undefined) return;
  // If a node was created and deleted while the session was disconnected, the server cannot detect the change.
  if (operation.stat === null && session.connections > watch.connection) return;
  const early = observations.find(({ order, zxid }) => zxid >= change.from && (event === null || order < event.order));
  if (early !== undefined) {
    const problem = event === null ? "never fired" : "fired too late";
    return fail(
      `${problem}: 0x${zxidHex(change.from)} changed the node, and the session had already read 0x${zxidHex(early.zxid)}`,
    );
  }
  if (event === null || event.connection !== watch.connection || event.zxid === null) return;
  if (event.zxid !== change.from) fail(`received zxid 0x${zxidHex(event.zxid)}, expected 0x${zxidHex(change.from)}`);
  const type = typeOf(watch, change);
  if (event.type !== type) fail(`received ${event.type}, expected ${type}`);
}

interface Change {
  readonly from: Zxid;
  readonly before: ModelNode | null;
  readonly after: ModelNode | null;
}

/** Returns the first change after the read that should trigger the watch. */
function firstChange(
  operation: Operation,
  watch: WatchRecord,
  { committedHistory, states: readStates }: WatchCheck,
): Change | undefined {
  const states = committedHistory.model.states(operation.path);
  const reads =
    operation.stat === null ? statesWithoutNode(operation, states, readStates) : [stateRead(operation.stat, states)];
  const changes = reads.map((read) => changeAfter(read, watch, states));
  return changes.find((change) => change?.from === watch.event?.zxid) ?? changes[0];
}

function changeAfter(read: number, watch: WatchRecord, states: readonly State[]): Change | undefined {
  if (read === -1) return undefined;
  for (let at = read + 1; at < states.length; at++) {
    const before = (states[at - 1] as State).node;
    const { from, node: after } = states[at] as State;
    if (triggersWatch(watch.kind, before, after)) return { from, before, after };
  }
  return undefined;
}

/** Returns the index of the state whose zxids match the Stat. */
function stateRead(stat: Stat, states: readonly State[]): number {
  return states.findIndex(
    ({ node }) => node !== null && node.czxid === stat.czxid && node.mzxid === stat.mzxid && node.pzxid === stat.pzxid,
  );
}

/**
 * Returns the candidate states for a read that found no node, newest first. Such a read has no Stat to identify its
 * state. The candidates are all states without the node, from the oldest state that the session may see to the newest
 * zxid that it had received.
 *
 * The range is needed because the client processes all replies that arrive together before it resolves any of the
 * calls.
 */
function statesWithoutNode(operation: Operation, states: readonly State[], readStates: ReadStates): number[] {
  const newest = indexAt(states, operation.lastSeenZxid);
  const oldest = Math.max(0, indexAt(states, readStates.get(operation) ?? operation.lastSeenZxid));
  const absent: number[] = [];
  for (let at = newest; at >= oldest; at--) if (states[at]?.node === null) absent.push(at);
  return absent;
}

function triggersWatch(kind: WatchRecord["kind"], before: ModelNode | null, after: ModelNode | null): boolean {
  if (before === null || after === null || before.czxid !== after.czxid) return true;
  return kind === "child" ? before.pzxid !== after.pzxid : before.mzxid !== after.mzxid;
}

function typeOf({ kind }: WatchRecord, { before, after }: Change): string {
  if (after === null) return "deleted";
  if (before === null) return "created";
  return kind === "child" ? "childrenChanged" : "dataChanged";
}
