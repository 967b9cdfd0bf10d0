/** Where a client comes from, as connections are counted. */
import type { Connection } from "@vivarium/core/runtime";

export function isLoopback(address: string): boolean {
  return address === "::1" || address.startsWith("127.");
}

/** Each port counts an address's connections for itself, as Apache's does. */
export function originOf({ remoteAddress: address, remotePort, isInside }: Connection, isSecure: boolean): string {
  // A gateway must not use up the connections of the other programs on its machine.
  if (isInside === true) return `inside ${remotePort}`;
  return isSecure ? `TLS ${address}` : address;
}
