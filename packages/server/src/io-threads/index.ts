/**
 * Runs a server's client ports on worker threads (`ioThreads`). Import this module lazily, so that a server without I/O
 * threads does not load it.
 */
export { startIoThreads } from "./start-io-threads.ts";
