import { escapeControls } from "@vivarium/core/base";
import { sessionHex } from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import type { ClientConnection } from "../connections/index.ts";
import type { Session } from "../sessions/index.ts";
import type { FourLetterWordContext } from "./context.ts";

const MAX_HIGH_COUNTERS = 20;

/**
 * The `dump` command: lists sessions by expiry time, ephemerals by session, and connections by expiry time. Unlike
 * Apache ZooKeeper's, it ends with the nodes whose counters are approaching overflow, if there are any.
 */
export function* dump({ server }: FourLetterWordContext): Generator<string, void, void> {
  if (server === null) return;
  const { sessions, tree, listener } = server;
  yield "SessionTracker dump:\n";
  const { local, global } = sessions;
  const isMixed = local !== null;
  if (isMixed) yield* expirySets(server.clock, "Local Session", local.expirySets(server.nowMs), nameOf);
  const sets = global.expirySets(server.nowMs);
  if (sets === null) yield* globalSessions(tree.sessions);
  else yield* expirySets(server.clock, isMixed ? "Global Session" : "Session", sets, nameOf);
  const owners = [...tree.owned.sessions()];
  yield `ephemeral nodes dump:\nSessions with Ephemerals (${owners.length}):\n`;
  for (const owner of owners) {
    yield `0x${sessionHex(owner)}:\n`;
    for (const path of tree.copyEphemerals(owner)) yield `\t${escapeControls(path)}\n`;
  }
  yield "Connections dump:\n";
  yield* expirySets(server.clock, "Connections", listener.expirySets(), describe);
  const highCounters = tree.highCounters.top(MAX_HIGH_COUNTERS);
  if (highCounters.length > 0) yield "High counters dump:\n";
  for (const { sequence, version, aversion, path } of highCounters) {
    yield `sequence=${sequence} version=${version} aversion=${aversion} path=${escapeControls(path)}\n`;
  }
}

/**
 * Lists the global sessions with their timeouts. Used on a follower or observer, which does not know when sessions
 * expire.
 */
function* globalSessions(sessions: ReadonlyMap<bigint, number>): Generator<string, void, void> {
  yield `Global Sessions(${sessions.size}):\n`;
  const ids = [...sessions.keys()].sort((a, b) => (a < b ? -1 : 1));
  for (const id of ids) yield `0x${sessionHex(id)}\t${sessions.get(id) ?? 0}ms\n`;
}

function nameOf({ id }: Session): string {
  return `0x${sessionHex(id)}`;
}

function describe(connection: ClientConnection): string {
  return `ip: /${connection.peer} sessionId: 0x${sessionHex(connection.sessionId)}`;
}

function* expirySets<T>(
  clock: Clock,
  label: string,
  byTime: Iterable<readonly [dueMs: number, entries: ReadonlySet<T>]>,
  name: (entry: T) => string,
): Generator<string, void, void> {
  const wallClockOffsetMs = clock.wallMs() - clock.monotonicMs();
  const sets = [...byTime];
  const size = sets.reduce((sum, [, entries]) => sum + entries.size, 0);
  yield `${label} Sets (${sets.length})/(${size}):\n`;
  for (const [dueMs, entries] of sets) {
    yield `${entries.size} expire at ${formatJavaDate(new Date(dueMs + wallClockOffsetMs))}:\n`;
    for (const entry of entries) yield `\t${name(entry)}\n`;
  }
}

/** Formats a date like Java's `Date.toString`: "Mon Nov 23 04:47:17 UTC 2026". */
function formatJavaDate(date: Date): string {
  const [weekday, day, month, year, time] = date.toUTCString().replace(",", "").split(" ");
  return `${weekday} ${month} ${day} ${time} UTC ${year}`;
}
