/** Shared test support: a raw protocol client, request builders, and contract tests for the I/O interfaces. */
export { stepsPerAccept } from "./accept-backlog.ts";
export { checkServerOutput } from "./confined-exceptions.ts";
export { clockContract } from "./contracts/clock-contract.ts";
export { diskContract } from "./contracts/disk-contract.ts";
export { networkContract } from "./contracts/network-contract.ts";
export { randomContract } from "./contracts/random-contract.ts";
export { FakeConnection } from "./fake-connection.ts";
export { TEST_IO_THREADS } from "./io-threads.ts";
export * from "./keeper-writes.ts";
export * from "./platform.ts";
export * from "./raw-client.ts";
export * from "./requests.ts";
export { searchableText } from "./searchable-text.ts";
export { slowSteps } from "./slow-steps.ts";
export { createTempDirectory } from "./temp-directory.ts";
export { trackStop } from "./track-stop.ts";
export * from "./write-streams.ts";
