import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { SessionRecord, SubtreeWatch } from "../workload/history.ts";
import { type Observation, observationsOf, type WatchCheck } from "./check-watches.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { violation } from "./violation.ts";

const TYPES = { create: "created", setData: "dataChanged", delete: "deleted" } as const;

interface ExpectedEvent {
  readonly type: string;
  readonly path: string;
  readonly zxid: Zxid;
}

/**
 * Checks persistent recursive watches. While the connection lasts, every change in the subtree is reported once, in
 * order, and before the session reads that change or a later one.
 */
export function checkSubtrees(check: WatchCheck): void {
  for (const session of check.history.sessions) {
    if (session.subtreeWatches.length === 0) continue;
    const observations = observationsOf(session, check);
    for (const watch of session.subtreeWatches) checkSubtree(watch, session, observations, check.committedHistory);
  }
}

function checkSubtree(
  watch: SubtreeWatch,
  session: SessionRecord,
  observations: readonly Observation[],
  committedHistory: CommittedHistory,
): void {
  const { path, events, setAt, requestedAt } = watch;
  const fail = (problem: string): void => {
    const message = `the watch of ${session.name} on the subtree ${path} ${problem}`;
    committedHistory.report(violation("persistent watches report every change", message, path, session.name));
  };
  const expected = changesIn(path, committedHistory).filter(({ zxid }) => zxid > requestedAt);
  // The watch was registered at some point between the request and the reply. The first event received shows which
  // change was the first one after the registration.
  const first = expected.findIndex(({ zxid }) => zxid > setAt);
  const latest = first === -1 ? expected.length : first;
  const startIndex = events[0] === undefined ? latest : expected.findIndex((change) => matchesEvent(change, events[0]));
  if (startIndex === -1 || startIndex > latest) return fail(`received ${describe(events[0])} as its first event`);
  for (const [at, event] of events.entries()) {
    const change = expected[startIndex + at];
    if (change === undefined || !matchesEvent(change, event)) {
      return fail(`received ${describe(event)}, expected ${describe(change)}`);
    }
  }
  const missed = firstMissedEvent(watch, expected.slice(startIndex), observations);
  if (missed !== undefined) fail(`did not receive ${describe(missed)} before the session read a later state`);
}

function changesIn(root: string, committedHistory: CommittedHistory): ExpectedEvent[] {
  return committedHistory.transactions.flatMap(({ zxid, effects, deletedEphemerals }) => {
    const changes = effects.map(({ kind, path }) => ({ type: TYPES[kind] as string, path, zxid }));
    const ephemeralDeletes = deletedEphemerals.map((path) => ({ type: TYPES.delete, path, zxid }));
    return [...changes, ...ephemeralDeletes].filter(({ path }) => path === root || path.startsWith(`${root}/`));
  });
}

function matchesEvent(change: ExpectedEvent, event: SubtreeWatch["events"][number] | undefined): boolean {
  if (event === undefined || event.type !== change.type || event.path !== change.path) return false;
  return event.zxid === null || event.zxid === change.zxid;
}

/** Returns the first change that the session could observe before it had received the watch event. */
function firstMissedEvent(
  watch: SubtreeWatch,
  expected: readonly ExpectedEvent[],
  observations: readonly Observation[],
): ExpectedEvent | undefined {
  for (const { order, zxid, connection } of observations) {
    if (connection !== watch.connection || (watch.closedOrder !== 0 && order > watch.closedOrder)) continue;
    const receivedCount = watch.events.filter((event) => event.order < order).length;
    const next = expected[receivedCount];
    if (next !== undefined && next.zxid <= zxid && next.zxid > watch.setAt) return next;
  }
  return undefined;
}

function describe(change: { type: string; path: string; zxid: Zxid | null } | undefined): string {
  if (change === undefined) return "nothing";
  return `${change.type} ${change.path}${change.zxid === null ? "" : ` 0x${zxidHex(change.zxid)}`}`;
}
