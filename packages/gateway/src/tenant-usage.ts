/** Reads the tenants' usage for a caller, with a session on each member of the ensemble. */
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import { parseConnectString, type TenantsView, viewTenants } from "@vivarium/client/internal";
import { NodeNetwork, NodeTlsNetwork } from "@vivarium/core/runtime";
import type { Access, InProcessServer } from "./accounts.ts";

const TIMEOUT_MS = 3000;

/**
 * @param zk the caller's session
 * @param sampleMs the time over which to measure request rates, or undefined for none
 * @throws ZooKeeperError if the caller's own server fails or refuses. The result names any other server that does.
 */
export async function readTenantUsage(
  zk: ZooKeeper,
  { connectString, client, inProcess }: Access,
  sampleMs: number | undefined,
): Promise<TenantsView> {
  const timing = { timeoutMs: TIMEOUT_MS, sampleMs };
  if (inProcess !== undefined) {
    const { hosts, tls } = (await inProcess.clientPort?.()) ?? { hosts: connectString };
    const options = { ...client, ...(tls && { tls }) };
    const network = await networkToMembers(zk, inProcess, hosts, options);
    return viewTenants(zk, { ...timing, hosts, client: { ...options, network } });
  }
  const hosts = connectString.replace(/(?<![:/])\/.*/s, "");
  // A client that tracks the membership could move to another server, whose usage would then count twice.
  const options = { ...timing, hosts, client: { ...client, trackConfig: false } };
  if (zk.chrootPath === "/") return viewTenants(zk, options);
  await using withoutChroot = new ZooKeeper(hosts, client);
  return await viewTenants(withoutChroot, options);
}

/**
 * Returns a network that reaches the gateway's own server within the process, where the caller's certificate counts, and the other
 * members over TCP. `client.network` alone would lead every address to the own server.
 */
async function networkToMembers(
  zk: ZooKeeper,
  { ownMembership }: InProcessServer,
  hosts: string,
  { tls, network: inProcess }: ClientOptions,
): Promise<NonNullable<ClientOptions["network"]>> {
  const { members } = await zk.getConfig({ timeoutMs: TIMEOUT_MS });
  const serverId = ownMembership?.().serverId;
  const self = members.find(({ id }) => id === serverId);
  const listeners = [...parseConnectString(hosts).hosts, self?.client, self?.secureClient];
  const ownHosts = [...listeners, ...(self?.addresses ?? [])].map((address) => address?.host);
  const ownPorts = listeners.map((address) => address?.port);
  const tcp = tls === undefined ? new NodeNetwork() : new NodeTlsNetwork(tls);
  return {
    connect(target) {
      const isOwn = ownHosts.includes(target.host) && ownPorts.includes(target.port);
      return ((isOwn && inProcess) || tcp).connect(target);
    },
  };
}
