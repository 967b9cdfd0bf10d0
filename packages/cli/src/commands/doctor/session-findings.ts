/**
 * Ephemeral nodes that stay without a client: their session is over, which is a fault of the server, or its client has gone
 * without closing it and asked for a very long timeout.
 */
import type { ServerFacts } from "./ask-servers.ts";
import type { Finding } from "./finding.ts";
import { stuckEphemerals } from "./tree-survey.ts";

/** A client that comes back within its timeout is as it should be; so long, somebody waits for it in vain. */
const LONG_MS = 5 * 60 * 1000;

export function sessionFindings(servers: readonly ServerFacts[], nowMs: number): Finding[] {
  const decider = servers.find(({ view, dump }) => ["leader", "standalone"].includes(view.state) && dump !== "");
  // Without every server's word a client may be connected elsewhere.
  if (decider === undefined || servers.some(({ dump }) => dump === "")) return [];
  const { expiry, owners } = readDump(decider.dump);
  const connected = new Set(
    servers.flatMap(({ dump }) => [...dump.matchAll(/sessionId: 0x([0-9a-f]+)/g)].map(([, id = ""]) => id)),
  );
  const findings = stuckEphemerals(decider.name, owners, new Set([...expiry.keys(), ...connected]));
  for (const [session, paths] of owners) {
    const dueMs = expiry.get(session) ?? 0;
    if (connected.has(session) || dueMs - nowMs < LONG_MS) continue;
    findings.push({
      kind: "stuck-ephemerals",
      severity: "warning",
      where: paths.slice(0, 5).join(", "),
      cause: `The client of these ephemeral nodes has gone, but they stay until ${new Date(dueMs).toISOString()}.`,
      evidence: [`Session 0x${session} is connected to no server, and has so long a timeout.`],
      remedy:
        "If the client will not come back, delete the nodes. Let it ask for a shorter timeout, or lower maxSessionTimeout.",
    });
  }
  return findings;
}

/** When sessions expire, and the ephemeral nodes of each; ids are in hexadecimal. */
function readDump(dump: string): { expiry: Map<string, number>; owners: Map<string, string[]> } {
  const [sessions = "", more = ""] = dump.split("ephemeral nodes dump:");
  const [ephemerals = ""] = more.split("Connections dump:");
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
