// `npm run abuse -- --seconds 600 [--ensemble]`: runs all resource-exhaustion attacks at once against a server with a
// full data tree and a memory limit. With `--http`, it sends generated HTTP requests to servers with a small heap.
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { realpathSync } from "node:fs";
import process from "node:process";
import { parseArgs } from "node:util";
import { nodeBinary } from "./node-versions.mjs";
import { setup } from "./setup.mjs";

const USAGE = `usage: npm run abuse -- [--seconds 600] [--limit-mb 512] [--deadline-seconds 10] [--node VERSION]
                        [--ensemble | --http [--seed N] [--shape JSON]]`;
const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    "limit-mb": { type: "string", default: "512" },
    "deadline-seconds": { type: "string", default: "10" },
    ensemble: { type: "boolean", default: false },
    http: { type: "boolean", default: false },
    seed: { type: "string" },
    shape: { type: "string" },
    node: { type: "string" },
    help: { type: "boolean" },
  },
});
const seconds = Number(values.seconds);
const limitMb = Number(values["limit-mb"]);
const deadlineMs = 1000 * Number(values["deadline-seconds"]);
const seed = Number(values.seed ?? randomInt(2 ** 31));
const hasConflict = values.http ? values.ensemble : (values.seed ?? values.shape) !== undefined;
if (values.help || hasConflict || !(seconds > 0 && deadlineMs > 0 && limitMb > 0 && Number.isInteger(seed))) {
  console.log(USAGE);
  process.exit(values.help ? 0 : 2);
}

setup();
const node = values.node === undefined ? process.execPath : nodeBinary(values.node);
if (realpathSync(node) !== realpathSync(process.execPath)) {
  process.exit(spawnSync(node, process.argv.slice(1), { stdio: "inherit" }).status ?? 1);
}
const { parseRestrictions, runAbuseTest, runHttpAbuseTest } = await import("../tests/fault-injection/dist/index.js");
const options = { seconds, limitBytes: limitMb * 2 ** 20, deadlineMs, onProgress: (line) => console.log(`  ${line}`) };

try {
  await (values.http ? attackHttpPorts() : attackFullServer());
} catch (error) {
  console.error(`abuse: FAILED\n${error.message}`);
  process.exit(1);
}

async function attackHttpPorts() {
  console.log(`abuse: ${seconds} s of generated HTTP requests on Node.js ${process.versions.node}, seed ${seed}`);
  await runHttpAbuseTest({ ...options, seed, restrictions: parseRestrictions(values.shape ?? "{}") });
}

async function attackFullServer() {
  console.log(`abuse: ${seconds} s against ${values.ensemble ? "a leader" : "a standalone server"} with ${limitMb} MB`);
  const report = await runAbuseTest({ ...options, isEnsemble: values.ensemble });
  const peaks = report.peakResidentBytes.map((bytes) => `${Math.round(bytes / 2 ** 20)} MB`);
  console.log(`peak resident memory  ${peaks.join(", ")}`);
  console.log(`consumers shed        ${report.shed}`);
  console.log(`server log lines      ${report.logLines}`);
  for (const { name, rounds, longestMs } of report.served) {
    console.log(`${name}: ${rounds} rounds without an error, longest ${longestMs.toFixed(0)} ms`);
  }
}
