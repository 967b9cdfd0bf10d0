/** The `srvr`, `stat`, `cons` and `conf` commands. */
import { Role, sessionHex, zxidHex } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/index.ts";
import { type EnsembleStatus, FULL_VERSION } from "../service/index.ts";
import type { FourLetterWordContext } from "./context.ts";
import { formatDouble, toLong } from "./java-numbers.ts";

/** The `electionAlg` number of the only election algorithm that Apache ZooKeeper still supports. */
const FAST_LEADER_ELECTION = 3;

export function serverStatus(context: FourLetterWordContext, options: { withClients: boolean }): string {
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
    `Latency min/avg/max: ${toLong(min)}/${formatDouble(mean)}/${toLong(max)}\n`,
    `Received: ${stats.received}\n`,
    `Sent: ${stats.sent}\n`,
    `Connections: ${server.listener.size}\n`,
    `Outstanding: ${server.dispatcher.outstanding}\n`,
    `Zxid: 0x${zxidHex(context.serverState === "leader" ? server.lastZxid : server.lastProcessedZxid)}\n`,
    `Mode: ${context.serverState}\n`,
    `Node count: ${server.tree.nodeCount}\n`,
    sizes === undefined ? "" : `Proposal sizes last/min/max: ${sizes}\n`,
    diskStallLine(context) || (options.withClients ? "" : slowDiskLine(context)),
  ].join("");
}

/** An additional line for a stalled disk, which `vivarium doctor` and `vivarium member list` read; otherwise "". */
export function diskStallLine({ diskMonitor: { stall } }: FourLetterWordContext): string {
  return stall === undefined ? "" : `Disk stalled: ${stall}\n`;
}

/** An additional line that tells those tools to ask again, because the disk may be about to stall; otherwise "". */
function slowDiskLine({ diskMonitor: { delay } }: FourLetterWordContext): string {
  return delay === undefined ? "" : `Disk slow: ${delay}\n`;
}

export function* connections(context: FourLetterWordContext): Generator<string, void, void> {
  for (const connection of connectionsOf(context)) yield `${connectionLine(connection, { brief: false })}\n`;
  yield "\n";
}

function clientLines(context: FourLetterWordContext): string {
  let text = "";
  for (const connection of connectionsOf(context)) text += `${connectionLine(connection, { brief: true })}\n`;
  return text;
}

/** Lists only the connections of the port that received the command, as Apache ZooKeeper does. */
function* connectionsOf({ server, requester }: FourLetterWordContext): Generator<ClientConnection, void, void> {
  for (const connection of server?.listener.connections() ?? []) {
    if (connection.isSecure === requester.isSecure) yield connection;
  }
}

/**
 * Formats one connection for `cons` and `stat`. The number in brackets mimics Java's selector interest set: it is 1
 * while the connection is being read.
 */
function connectionLine(c: ClientConnection, { brief }: { brief: boolean }): string {
  const { receiveBuffer, stats, session } = c;
  const { received, sent, latency, last } = stats;
  let text = ` /${c.peer}[${c.isReading ? 1 : 0}](queued=${receiveBuffer.outstanding},recved=${received},sent=${sent}`;
  if (!brief && session !== null) {
    text += `,sid=0x${sessionHex(session.id)},lop=${last.op},est=${stats.establishedMs},to=${session.timeoutMs}`;
    if (last.cxid >= 0) text += `,lcxid=0x${last.cxid.toString(16)}`;
    text += `,lzxid=0x${zxidHex(last.zxid)},lresp=${toLong(last.responseMs)},llat=${toLong(stats.lastLatencyMs)}`;
    text += `,minlat=${toLong(latency.min)},avglat=${toLong(latency.average)},maxlat=${toLong(latency.max)}`;
  }
  return `${text})`;
}

export async function configuration(context: FourLetterWordContext): Promise<string> {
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

function ensembleConfiguration({ membership, initLimit, syncLimit }: EnsembleStatus): string {
  const ports = (portName: "electionPort" | "quorumPort") =>
    membership.self.addresses.map((address) => address[portName]).join("|");
  return [
    `initLimit=${initLimit}\n`,
    `syncLimit=${syncLimit}\n`,
    `electionAlg=${FAST_LEADER_ELECTION}\n`,
    `electionPort=${ports("electionPort")}\n`,
    `quorumPort=${ports("quorumPort")}\n`,
    `peerType=${membership.self.role === Role.observer ? 1 : 0}\n`,
  ].join("");
}
