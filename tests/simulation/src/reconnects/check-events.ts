import type { NodeEvent } from "@vivarium/client";
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { parentOf } from "../checkers/model.ts";
import { violation } from "../checkers/violation.ts";
import type { WatchEntry, WatchRecord } from "./calls.ts";
import type { ZxidByCall } from "./check-outcomes.ts";
import { nodeAt } from "./expected-result.ts";

type ExpectedEvent = NodeEvent & { zxid: Zxid };

const EVENT_TYPES = { create: "created", setData: "dataChanged", delete: "deleted" } as const;

/** The events of the committed history, in the order in which a server delivers them. */
export function eventsOf(history: CommittedHistory): ExpectedEvent[] {
  const events: ExpectedEvent[] = [];
  for (const { zxid, effects, deletedEphemerals, sessionId } of history.transactions) {
    const ephemerals = deletedEphemerals.filter((path) => nodeAt(history, path, zxid - 1)?.owner === sessionId);
    for (const { kind, path } of [...effects, ...ephemerals.map((path) => ({ kind: "delete", path }) as const)]) {
      events.push({ type: EVENT_TYPES[kind], path, zxid });
      if (kind !== "setData") events.push({ type: "childrenChanged", path: parentOf(path), zxid });
    }
  }
  return events;
}

export interface EventContext {
  readonly history: CommittedHistory;
  /** The result of {@link eventsOf}. */
  readonly events: readonly ExpectedEvent[];
  readonly zxids: ZxidByCall;
}

/**
 * Checks that a persistent watcher received every event once and in order, and before any result that reflects it.
 * Events may be missing only where the watcher got a gap, and only those between the gap's zxid and its delivery.
 *
 * The start of a watch and the end of a gap are not known exactly, and a transaction can have equal events. The check
 * therefore keeps every position in the expected events that is consistent with the entries so far.
 */
export function checkEvents(watch: WatchRecord, { history, events, zxids }: EventContext): void {
  const expected = events.filter((event) => isWatched(event, watch));
  const countUpTo = (zxid: Zxid): number => expected.findLastIndex((event) => event.zxid <= zxid) + 1;
  const { since, addedZxid } = watch;
  const startsTxn = (at: number): boolean => expected[at]?.zxid !== expected[at - 1]?.zxid || at === 0;
  let positions =
    since === undefined ? range(0, countUpTo(addedZxid ?? history.lastZxid)).filter(startsTxn) : [countUpTo(since)];

  const advance = (entry: WatchEntry): number[] => {
    if (entry.type === "completed") return positions.filter((at) => at >= countUpTo(zxids.get(entry.call) ?? 0));
    if (entry.type !== "gap") return positions.filter((at) => isSameEvent(expected[at], entry)).map((at) => at + 1);
    const first = positions.find((at) => at >= countUpTo(entry.zxid));
    return first === undefined ? [] : range(first, Math.max(first, countUpTo(entry.committedZxid)));
  };

  for (const entry of watch.entries) {
    const next = advance(entry);
    if (next.length === 0) {
      const due = expected[positions.at(-1) ?? 0];
      const problem = `${watch.name} ${describeEntry(entry)}, but its next event is ${due ? describeEvent(due) : "none"}`;
      return history.report(violation(ruleOf(entry), problem, watch.name, "session"));
    }
    positions = next;
  }
}

function isWatched({ type, path }: NodeEvent, watch: WatchRecord): boolean {
  if (!watch.isRecursive) return path === watch.path;
  return type !== "childrenChanged" && `${path}/`.startsWith(`${watch.path}/`);
}

function isSameEvent(expected: NodeEvent | undefined, { type, path, zxid }: NodeEvent): boolean {
  return expected?.type === type && expected.path === path && expected.zxid === zxid;
}

/** The integers from `first` to `last`, inclusive. */
function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

function ruleOf({ type }: WatchEntry): string {
  if (type === "completed") return "a watcher gets an event before a result that reflects it";
  return type === "gap" ? "a gap starts after the last delivered event" : "a watcher gets each event once and in order";
}

function describeEntry(entry: WatchEntry): string {
  if (entry.type === "completed") return `was active when ${entry.call.name} returned`;
  return entry.type === "gap" ? `got a gap after 0x${zxidHex(entry.zxid)}` : `got ${describeEvent(entry)}`;
}

export function describeEvent({ type, path, zxid }: { type: string; path: string; zxid: Zxid | null }): string {
  return `${type} ${path} at ${zxid === null ? "no zxid" : `0x${zxidHex(zxid)}`}`;
}
