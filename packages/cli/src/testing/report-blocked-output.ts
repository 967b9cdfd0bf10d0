// Preloaded into a command whose standard output is a full pipe. It writes to file descriptor 3 when the output has been
// blocked for a while, and the test's slow reader then starts. A slow start of the process does not shorten that delay.
import { writeSync } from "node:fs";

/** Longer than a finished command waits for leaked handles. A correct command passes with any value. */
const READER_DELAY_MS = 1000;

const poll = setInterval(() => {
  if (process.stdout.writableLength === 0) return;
  clearInterval(poll);
  setTimeout(() => writeSync(3, "blocked\n"), READER_DELAY_MS).unref();
}, 20).unref();
