/**
 * A client for tests that hides nothing: it sends the bytes it is given and keeps every packet that comes back; and what every
 * form of a port must do.
 */
export { clockContract } from "./contracts/clock-contract.ts";
export { diskContract } from "./contracts/disk-contract.ts";
export { networkContract } from "./contracts/network-contract.ts";
export { randomContract } from "./contracts/random-contract.ts";
export { endOf } from "./end-of.ts";
export * from "./raw-client.ts";
export * from "./requests.ts";
