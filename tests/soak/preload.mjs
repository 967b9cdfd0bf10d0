// Preloaded into the servers and the client process. It takes two parameters from the query of its URL:
//   sampleMs  how often to collect garbage and print the resources in use
//   hosts     the hosts file from `Links`, which routes the traffic between servers through proxies

import dns from "node:dns/promises";
import { readdirSync, readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { getHeapCodeStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const parameters = new URL(import.meta.url).searchParams;

if (parameters.has("hosts")) {
  const lines = readFileSync(parameters.get("hosts"), "utf8").split("\n");
  const addresses = new Map(lines.map((line) => line.split(" ")).map(([address, host]) => [host, address]));
  const { lookup } = dns;
  const lookUpInHosts = (host, options) => lookup(addresses.get(host) ?? host, options);
  dns.lookup = /** @type {typeof lookup} */ (lookUpInHosts);
  syncBuiltinESMExports();
}

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc");

setInterval(
  () => {
    collectGarbage();
    // Compiled code does not count, because V8 keeps optimizing for a long time under a light load.
    const codeBytes = getHeapCodeStatistics().code_and_metadata_size;
    const { heapUsed, external, rss } = process.memoryUsage();
    const sample = {
      live: (heapUsed - codeBytes + external) / 2 ** 20,
      native: (rss - getHeapStatistics().total_physical_size) / 2 ** 20,
      resident: rss / 2 ** 20,
      descriptors: readdirSync("/proc/self/fd").length,
    };
    process.stderr.write(`sample ${JSON.stringify(sample)}\n`);
  },
  Number(parameters.get("sampleMs")),
).unref();
