import { formatHostAndPort, type HostAndPort } from "@vivarium/core/protocol";
import { isWildcardAddress } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";

/** Returns the "host:port" at which a local listener can be reached. A wildcard address becomes 127.0.0.1. */
export function reachableAt({ host, port }: HostAndPort): string {
  return formatHostAndPort({ host: host === "" || isWildcardAddress(host) ? "127.0.0.1" : host, port });
}

/** Returns the URL of the admin commands. @param port the bound port, because the configured one may be 0 */
export function adminCommandsAt(config: ServerConfig, port: number): string {
  const { adminHost: host, adminCommandUrl, adminForceHttps } = config;
  return `${adminForceHttps ? "https" : "http"}://${reachableAt({ host, port })}${adminCommandUrl}`;
}
