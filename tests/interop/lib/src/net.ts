import type { AddressInfo, Server } from "node:net";

/** Returns the TCP port of a listening server. */
export const portOf = (server: Server): number => (server.address() as AddressInfo).port;

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
