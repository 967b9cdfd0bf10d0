// Preloaded into a server: on SIGUSR2, it collects garbage and prints the size of the heap and of all buffers.
import process from "node:process";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collectGarbage: (options?: { type: "minor" }) => void = runInNewContext("gc");

process.on("SIGUSR2", () => {
  collectGarbage();
  // Dead buffers are freed in the background, and the next collection waits for that.
  collectGarbage({ type: "minor" });
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  process.stderr.write(`live memory: ${heapUsed + arrayBuffers}\n`);
});
