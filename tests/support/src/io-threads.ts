import process from "node:process";

const text = process.env["TEST_IO_THREADS"] || "0";
if (!/^\d+$/.test(text)) throw new Error(`TEST_IO_THREADS is "${text}"; expected a number of threads, such as 1`);

/**
 * The `ioThreads` setting of the servers that the TLS, crash, fuzz and abuse tests start, from the environment variable
 * TEST_IO_THREADS. See docs/internals/testing.md.
 */
export const TEST_IO_THREADS = Number(text);
