/** Steps that the scenarios for held connections share. */
import { type QuorumPacket, QuorumPacketType } from "@vivarium/core/protocol";
import { ping, type RawClient } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";

/** Puts the time limit of a hold out of reach. */
export const LONG_HOLD = "connectionHoldMs=60000";
/** Puts syncLimit out of reach. */
export const LONG_SYNC_LIMIT = "syncLimit=100";
/** The time for a few round trips. */
export const SETTLE_MS = 50;

/** Kills servers. The others notice at once, even across a network partition. */
export function crash(cluster: SimulatedCluster, ...servers: readonly ServerNode[]): void {
  for (const server of servers) resetLinks(cluster, server);
  cluster.kill(...servers);
}

/** Resets the connections between a server and all others. */
export function resetLinks(cluster: SimulatedCluster, server: ServerNode): void {
  for (const other of cluster.servers) if (other !== server) cluster.reset(server, other);
}

/** Crashes the leader, and waits until the other servers have continued or closed their held connections. */
export async function replaceLeader(cluster: SimulatedCluster): Promise<void> {
  crash(cluster, cluster.leader);
  await cluster.waitUntilServing();
  await cluster.advance(SETTLE_MS);
}

/** Whether a packet lets a follower commit, early or not. */
export function letsCommit({ type }: QuorumPacket): boolean {
  return type === QuorumPacketType.DURABLE || type === QuorumPacketType.COMMIT;
}

/** The ways in which a follower that misses a commit gets the transaction after the term. */
export const MISSED_COMMITS = [
  { where: "the tail of its log", isFirstMissed: letsCommit },
  { where: "a DIFF", isFirstMissed: ({ type }: QuorumPacket) => type === QuorumPacketType.PROPOSAL },
] as const;

/** Whether the server responds to a ping on this connection. */
export async function isAnswered(cluster: SimulatedCluster, client: RawClient): Promise<boolean> {
  const before = client.replies.length;
  if (!client.isClosed) client.send(ping);
  await cluster.advance(SETTLE_MS);
  return client.replies.length > before;
}

/** Pings until the condition holds. */
export async function pingUntil(cluster: SimulatedCluster, client: RawClient, condition: () => boolean): Promise<void> {
  for (let pings = 0; pings < 1000; pings++) {
    if (condition()) return;
    await isAnswered(cluster, client);
  }
  throw new Error(`still false after 1000 pings: ${condition}`);
}

/** Sends a ConnectRequest for the session of `client`, and does not wait for the response. */
export function startResuming(
  cluster: SimulatedCluster,
  server: ServerNode,
  client: RawClient,
  timeOut = 600_000,
): RawClient {
  const resuming = cluster.rawClient(server);
  resuming.sendConnectRequest({ ...client.session, timeOut });
  return resuming;
}

/** Whether the ConnectResponse has arrived, and does not say "expired". */
export const isGranted = ({ connectResponse }: RawClient): boolean => (connectResponse?.timeOut ?? 0) > 0;
