import { formatHostAndPort, type HostAndPort } from "@vivarium/core/protocol";
import { isEveryAddress } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";

/** "host:port" by which this machine reaches what listens there. */
export function reachableAt({ host, port }: HostAndPort): string {
  return formatHostAndPort({ host: host === "" || isEveryAddress(host) ? "127.0.0.1" : host, port });
}

/** @param port that the admin server has, which the configuration may leave open */
export function adminCommandsAt(config: ServerConfig, port: number): string {
  const { adminHost: host, adminCommandUrl, adminForceHttps } = config;
  return `${adminForceHttps ? "https" : "http"}://${reachableAt({ host, port })}${adminCommandUrl}`;
}
