// Preloaded into a server: on SIGUSR2, it collects garbage and prints the size of the heap.
import process from "node:process";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");
let reports = 0;

process.on("SIGUSR2", () => {
  collectGarbage();
  process.stderr.write(`heap report ${++reports}: ${process.memoryUsage().heapUsed} bytes\n`);
});
