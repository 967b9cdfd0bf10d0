/** Steps that the scenarios for replayed requests and reopened streams share. */
import assert from "node:assert/strict";
import { decode } from "@vivarium/core/jute";
import { CreateMode, GetChildrenResponse } from "@vivarium/core/protocol";
import { create, getChildren, type RawClient, type Request, sync } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { crash, LONG_HOLD, LONG_SYNC_LIMIT, resetLinks, SETTLE_MS } from "./leader-change.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

/** The observer S4 then syncs from a follower, and the leader takes both for one owner. */
export const OBSERVER_MASTER = "observerMasterPort=2191";

/** Opens a cluster of three voters in which no time limit ends a term or a hold. S4 is an observer. */
export async function openWith(serverId: number, settings: readonly string[] = []) {
  const config = (): string[] => [LONG_HOLD, LONG_SYNC_LIMIT, ...settings];
  const cluster = await SimulatedCluster.open({ config, observers: serverId > 3 ? 1 : 0 });
  return { cluster, member: cluster.servers[serverId - 1] as ServerNode };
}

/** A write that creates another node each time it applies. */
export const append = (name: string, data = ""): Request =>
  create(`/${name}-`, { mode: CreateMode.PERSISTENT_SEQUENTIAL, data });

/** The names of the `append` writes that have applied, in their order. */
export async function appended(cluster: SimulatedCluster, reader?: RawClient): Promise<string[]> {
  const client = reader ?? (await cluster.rawSession(cluster.leader));
  await client.call(sync("/"));
  const { children } = decode(GetChildrenResponse, (await client.call(getChildren("/"))).body);
  const nodes = (children ?? []).map((name) => name.split("-")).filter((parts) => parts.length === 2);
  return nodes.sort(([, a], [, b]) => Number(a) - Number(b)).map(([name = ""]) => name);
}

export const APPLIED_TWICE = /no write applies twice/;

export async function assertAppliedOnce(cluster: SimulatedCluster, name: string): Promise<void> {
  const names = await appended(cluster);
  assert.ok(names.length <= 1, "no write applies twice");
  assert.deepEqual(names, [name]);
}

/** Delays all that a member sends to other servers, until `heal`. */
export function delayOutput(cluster: SimulatedCluster, member: ServerNode): void {
  for (const other of cluster.servers) if (other !== member) cluster.partitionOneWay(member, other);
}

/** Crashes the leader. What `member` has sent under `delayOutput` is lost. Does not wait for the election. */
export async function loseLeader(cluster: SimulatedCluster, member: ServerNode): Promise<void> {
  await cluster.advance(SETTLE_MS);
  const { leader } = cluster;
  resetLinks(cluster, member);
  crash(cluster, leader);
  cluster.heal();
  await cluster.waitUntilNotServing(member);
}

/** Waits until the running servers have continued or closed their connections, and then starts the others. */
export async function awaitNextTerm(cluster: SimulatedCluster): Promise<void> {
  await cluster.waitUntilServing();
  cluster.start(...cluster.servers);
  await cluster.waitUntilServing();
  await cluster.advance(SETTLE_MS);
}

/** Runs `send`, and replaces the leader before it receives anything that `member` has forwarded. */
export async function loseRequests(cluster: SimulatedCluster, member: ServerNode, send: () => void): Promise<void> {
  delayOutput(cluster, member);
  send();
  await loseLeader(cluster, member);
  await awaitNextTerm(cluster);
}
