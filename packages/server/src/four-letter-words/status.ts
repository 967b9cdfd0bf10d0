/** The `srvr`, `stat`, `cons` and `conf` commands. */
import { Role, sessionHex, zxidHex } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { EnsembleFacts } from "../metrics/ensemble-facts.ts";
import { FULL_VERSION } from "../service/version.ts";
import { average, whole } from "./figures.ts";
import type { WordContext } from "./word-context.ts";

/** The `electionAlg` number of the only election algorithm that Apache ZooKeeper still supports. */
const FAST_LEADER_ELECTION = 3;

export function serverStatus(context: WordContext, options: { withClients: boolean }): string {
  const { server } = context;
  if (server === null) return "";
  const { stats } = server;
  const { min, average: mean, max } = stats.latency;
  const sizes = context.ensemble?.leader?.proposalSizes;
  const clients = options.withClients ? `Clients:\n${clientLines(context)}\n` : "";
  return [
    `Zookeeper version: ${FULL_VERSION}\n`,
    context.serverState === "read-only" ? "READ-ONLY mode; serving only read-only clients\n" : "",
    clients,
    `Latency min/avg/max: ${whole(min)}/${average(mean)}/${whole(max)}\n`,
    `Received: ${stats.received}\n`,
    `Sent: ${stats.sent}\n`,
    `Connections: ${server.listener.size}\n`,
    `Outstanding: ${server.dispatcher.outstanding}\n`,
    `Zxid: 0x${zxidHex(context.serverState === "leader" ? server.lastZxid : server.lastProcessedZxid)}\n`,
    `Mode: ${context.serverState}\n`,
    `Node count: ${server.tree.nodes.size}\n`,
    sizes === undefined ? "" : `Proposal sizes last/min/max: ${sizes}\n`,
  ].join("");
}

export function* connections(context: WordContext): Generator<string, void, void> {
  for (const connection of connectionsOf(context)) yield `${connectionLine(connection, { brief: false })}\n`;
  yield "\n";
}

function clientLines(context: WordContext): string {
  let text = "";
  for (const connection of connectionsOf(context)) text += `${connectionLine(connection, { brief: true })}\n`;
  return text;
}

/** Lists only the connections of the port that received the command, as Apache ZooKeeper does. */
function* connectionsOf({ server, asking }: WordContext): Generator<ClientConnection, void, void> {
  for (const connection of server?.listener.connections() ?? []) {
    if (connection.isSecure === asking.isSecure) yield connection;
  }
}

/** The number in brackets mimics Java's selector interest set: 1 while the connection is being read. */
function connectionLine(c: ClientConnection, { brief }: { brief: boolean }): string {
  const { intake, figures, session } = c;
  const { received, sent, latency, last } = figures;
  let text = ` /${c.peer}[${c.isRead ? 1 : 0}](queued=${intake.outstanding},recved=${received},sent=${sent}`;
  if (!brief && session !== null) {
    text += `,sid=0x${sessionHex(session.id)},lop=${last.op},est=${figures.establishedMs},to=${session.timeoutMs}`;
    if (last.cxid >= 0) text += `,lcxid=0x${last.cxid.toString(16)}`;
    text += `,lzxid=0x${zxidHex(last.zxid)},lresp=${whole(last.responseMs)},llat=${whole(figures.lastLatencyMs)}`;
    text += `,minlat=${whole(latency.min)},avglat=${whole(latency.average)},maxlat=${whole(latency.max)}`;
  }
  return `${text})`;
}

export async function configuration(context: WordContext): Promise<string> {
  const { server } = context;
  if (server === null) return "";
  const { config } = server;
  const sizes = await context.directorySizes();
  const lines: [string, string | number][] = [
    ["clientPort", context.clientPort],
    ["secureClientPort", context.secureClientPort],
    ["dataDir", `${config.dataDir}/version-2`],
    ["dataDirSize", sizes.dataDirBytes],
    ["dataLogDir", `${config.dataLogDir}/version-2`],
    ["dataLogSize", sizes.dataLogDirBytes],
    ["tickTime", config.tickTimeMs],
    ["maxClientCnxns", config.maxClientCnxns],
    ["minSessionTimeout", config.minSessionTimeoutMs],
    ["maxSessionTimeout", config.maxSessionTimeoutMs],
    ["clientPortListenBacklog", config.clientPortListenBacklog],
    ["serverId", context.serverId],
  ];
  const text = lines.map(([key, value]) => `${key}=${value}\n`).join("");
  if (context.ensemble === undefined) return text;
  // Without a quorum the server does not know the current membership.
  const members = context.serverState === "read-only" ? "" : `membership: \n${context.ensemble.membership.text}`;
  return text + ensembleConfiguration(context.ensemble) + members;
}

function ensembleConfiguration({ membership, initLimit, syncLimit }: EnsembleFacts): string {
  const ports = (which: "electionPort" | "quorumPort") =>
    membership.self.addresses.map((address) => address[which]).join("|");
  return [
    `initLimit=${initLimit}\n`,
    `syncLimit=${syncLimit}\n`,
    `electionAlg=${FAST_LEADER_ELECTION}\n`,
    `electionPort=${ports("electionPort")}\n`,
    `quorumPort=${ports("quorumPort")}\n`,
    `peerType=${membership.self.role === Role.observer ? 1 : 0}\n`,
  ].join("");
}
