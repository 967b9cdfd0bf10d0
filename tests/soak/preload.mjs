// Preloaded into the servers and the client process. It takes two parameters from the query of its URL:
//   sampleMs  how often to collect garbage and print the resources in use
//   hosts     the hosts file from `Links`, which routes the traffic between servers through proxies

import dns from "node:dns/promises";
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { sampleResources } from "./resources.mjs";

const parameters = new URL(import.meta.url).searchParams;

if (parameters.has("hosts")) {
  const lines = readFileSync(parameters.get("hosts"), "utf8").split("\n");
  const addresses = new Map(lines.map((line) => line.split(" ")).map(([address, host]) => [host, address]));
  const { lookup } = dns;
  const lookUpInHosts = (host, options) => lookup(addresses.get(host) ?? host, options);
  dns.lookup = /** @type {typeof lookup} */ (lookUpInHosts);
  syncBuiltinESMExports();
}

const printSample = () => process.stderr.write(`sample ${JSON.stringify(sampleResources())}\n`);
setInterval(printSample, Number(parameters.get("sampleMs"))).unref();
