import type { Connection } from "@vivarium/core/runtime";

export function isLoopback(address: string): boolean {
  return address === "::1" || address.startsWith("127.");
}

/**
 * The key under which a connection counts towards maxClientCnxns. As in Apache ZooKeeper, each port counts separately.
 */
export function originOf({ remoteAddress: address, remotePort, isInside }: Connection, isSecure: boolean): string {
  // The in-process gateway must not use up the connection limit of other programs on the same machine.
  if (isInside === true) return `in-process ${remotePort}`;
  return isSecure ? `TLS ${address}` : address;
}
