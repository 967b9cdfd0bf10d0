import type { Finding } from "./finding.ts";
import type { ServerInfo } from "./query-servers.ts";
import { orphanedEphemerals } from "./tree-survey.ts";

/**
 * A disconnected session is reported only if it expires at least this far in the future, because short disconnections
 * are normal.
 */
const MIN_REPORTED_EXPIRY_MS = 5 * 60 * 1000;

/**
 * Finds ephemeral nodes without a client. Either their session has ended, which indicates a server bug, or the client
 * disconnected without closing a session that has a very long timeout.
 */
export function sessionFindings(servers: readonly ServerInfo[], nowMs: number): Finding[] {
  const leader = servers.find(({ view, dump }) => ["leader", "standalone"].includes(view.state) && dump !== "");
  // If any server's dump is missing, the client may be connected to that server.
  if (leader === undefined || servers.some(({ dump }) => dump === "")) return [];
  const { expiry, owners } = readDump(leader.dump);
  const connected = new Set(
    servers.flatMap(({ dump }) => [...dump.matchAll(/sessionId: 0x([0-9a-f]+)/g)].map(([, id = ""]) => id)),
  );
  const findings = orphanedEphemerals(leader.name, owners, new Set([...expiry.keys(), ...connected]));
  for (const [session, paths] of owners) {
    const dueMs = expiry.get(session) ?? 0;
    if (connected.has(session) || dueMs - nowMs < MIN_REPORTED_EXPIRY_MS) continue;
    findings.push({
      kind: "orphaned-ephemerals",
      severity: "warning",
      where: paths.slice(0, 5).join(", "),
      cause: `The client that owns these ephemeral nodes is disconnected, but they remain until ${new Date(dueMs).toISOString()}.`,
      evidence: [`Session 0x${session} is not connected to any server and has a very long timeout.`],
      remedy:
        "If the client will not reconnect, delete the nodes. Configure it with a shorter session timeout, or lower maxSessionTimeout.",
    });
  }
  return findings;
}

/** Parses `dump` into each session's expiry time and ephemeral nodes, keyed by hexadecimal session ID. */
function readDump(dump: string): { expiry: Map<string, number>; owners: Map<string, string[]> } {
  const [sessions = "", remainder = ""] = dump.split("ephemeral nodes dump:");
  const [ephemerals = ""] = remainder.split("Connections dump:");
  const expiry = new Map<string, number>();
  let dueMs = 0;
  for (const line of sessions.split("\n")) {
    const due = /^\d+ expire at (.*):$/.exec(line)?.[1];
    if (due !== undefined) dueMs = Date.parse(due);
    const id = /^\t0x([0-9a-f]+)$/.exec(line)?.[1];
    if (id !== undefined) expiry.set(id, dueMs);
  }
  const owners = new Map<string, string[]>();
  for (const [, id = "", paths = ""] of ephemerals.matchAll(/^0x([0-9a-f]+):\n((?:\t.*\n)*)/gm)) {
    owners.set(
      id,
      paths.split("\n").flatMap((line) => (line === "" ? [] : [line.slice(1)])),
    );
  }
  return { expiry, owners };
}
