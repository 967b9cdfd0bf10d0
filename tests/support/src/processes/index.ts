/** Real server processes for tests: one server, an ensemble, and the clients that check them. */
export * from "./checking-client.ts";
export * from "./ensemble.ts";
export * from "./four-letter-word.ts";
export * from "./free-ports.ts";
export * from "./process-ensemble.ts";
export * from "./server-process.ts";
export * from "./until.ts";
