// `npm run bench`: compares Vivarium with Apache ZooKeeper or with another commit, or compares client libraries.
// Requires Linux, a C compiler, Java, Maven and Python. Apache's jars are cached with those of the interop tests. Raw results
// are saved in .cache/bench.
import process from "node:process";
import { parseArgs } from "node:util";
import { build } from "../scripts/setup.ts";

const options = /** @type {const} */ ({
  quick: { type: "boolean" },
  only: { type: "string" },
  rounds: { type: "string" },
  seconds: { type: "string" },
  znodes: { type: "string" },
  "large-znodes": { type: "string" },
  ephemerals: { type: "string" },
  minutes: { type: "string" },
  "warm-up": { type: "string" },
  targets: { type: "string" },
  earlier: { type: "string" },
  compare: { type: "string" },
  profile: { type: "string" },
  "write-docs": { type: "boolean" },
  from: { type: "string" },
  clients: { type: "boolean" },
  paging: { type: "boolean" },
  paired: { type: "boolean" },
  ops: { type: "string" },
  server: { type: "string" },
  help: { type: "boolean" },
});

const help = (suites) => `usage: npm run bench -- [options]

Compares Vivarium with Apache ZooKeeper on this machine. Takes about two hours on two cores.

  --quick            Run one smaller round of every suite, without a full warm-up
  --only SUITE,...   Run only these suites; "failover" selects all that start with "failover."
  --rounds N         Number of rounds (slow suites run half as many)
  --seconds S        Duration of each load
  --znodes N         Number of znodes in the "memory" and "crowd" suites
  --large-znodes N   Number of znodes in the "large" suite
  --ephemerals N     Number of ephemeral nodes in the "transactions" and "stability" suites
  --minutes N        Duration of the "stability" suite, which runs only if --only names it
  --warm-up S        Longest warm-up of a server; it ends sooner when the throughput is stable
  --targets ROLE,... Run only these targets: candidate (this checkout), baseline (Apache), bare (Node.js), etcd
  --compare COMMIT   Compare this checkout with another commit, or a built checkout, instead of Apache ZooKeeper
  --profile DIR      Write a CPU profile of each server of this checkout to DIR; this slows the servers down
  --write-docs       Write the tables, plots and raw results to README.md, docs/ and benchmarks/results.md
  --from FILE,...    Use these raw results instead of measuring. They must be parts of one run: the same commit, machine
                     and options. A suite in a later file replaces the earlier results

Suites:
${suites.map(({ name, about }) => `  ${name.padEnd(24)} ${about}`).join("\n")}

usage: npm run bench -- --paired [--earlier COMMIT] [--rounds 5] [--only standalone,tls,ensemble]

Compares this checkout with Apache ZooKeeper, or with an earlier commit, in short alternating loads.
That shows small differences on a noisy machine.

usage: npm run bench -- --clients [--rounds 3] [--ops 20000] [--server vivarium|apache] [--write-docs]

Compares @vivarium/client with node-zookeeper-client and zookeeper on one server.
--write-docs writes the table to docs/reference/client-comparison.md.

usage: npm run bench -- --paging [--znodes 2000000]

Lists one parent with that many children during writes, and reports the CPU time of the server's longest turn.`;

/** @typedef {typeof values} Options */
const { values } = parseArgs({ options });
// The benchmark measures what users run, not the source. The drivers are imported late, because they need it.
build();
if (values.clients) {
  const { benchClients } = await import("./clients/run.mjs");
  await benchClients({
    rounds: Number(values.rounds ?? 3),
    ops: Number(values.ops ?? 20_000),
    serverName: values.server ?? "vivarium",
    writesDocs: values["write-docs"] ?? false,
  });
} else if (values.paging) {
  const { benchPaging } = await import("./paging/run.mjs");
  if (!(await benchPaging({ children: Number(values.znodes ?? 2_000_000) }))) process.exitCode = 1;
} else {
  const { benchPaired, benchServers, suites } = await import("./drivers/servers.mjs");
  if (values.help) console.log(help(suites));
  else if (values.paired) await benchPaired(values);
  else await benchServers(values);
}
process.exit();
