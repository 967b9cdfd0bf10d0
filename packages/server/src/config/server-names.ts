import type { ServerConfig } from "./server-config.ts";

/** The host names that the HTTP ports accept: `http.allowedHosts`, and the names in the configured membership. */
export function serverNamesOf({ httpAllowedHosts, membership, joiner, clientPortAddress }: ServerConfig): string[] {
  const members = joiner === undefined ? membership.members : [...membership.members, joiner];
  const hosts = members.flatMap(({ addresses, client }) => [...addresses.map(({ host }) => host), client?.host]);
  return [...httpAllowedHosts, ...hosts, clientPortAddress].filter((name) => name !== undefined);
}
