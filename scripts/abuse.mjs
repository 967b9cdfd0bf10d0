// `npm run abuse -- --seconds 600 [--ensemble]`: runs all resource-exhaustion attacks at once against a server with a
// full data tree and a memory limit.
import process from "node:process";
import { parseArgs } from "node:util";
import { setup } from "./setup.mjs";

const USAGE = "usage: npm run abuse -- [--seconds 600] [--limit-mb 512] [--deadline-seconds 10] [--ensemble]";
const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    "limit-mb": { type: "string", default: "512" },
    "deadline-seconds": { type: "string", default: "10" },
    ensemble: { type: "boolean", default: false },
    help: { type: "boolean" },
  },
});
const seconds = Number(values.seconds);
const limitMb = Number(values["limit-mb"]);
const deadlineMs = 1000 * Number(values["deadline-seconds"]);
if (values.help || !(seconds > 0 && deadlineMs > 0 && limitMb > 0)) {
  console.log(USAGE);
  process.exit(values.help ? 0 : 2);
}

setup();
const { runAbuseTest } = await import("../tests/fault-injection/dist/index.js");

console.log(`abuse: ${seconds} s against ${values.ensemble ? "a leader" : "a standalone server"} with ${limitMb} MB`);
try {
  const report = await runAbuseTest({
    seconds,
    limitBytes: limitMb * 2 ** 20,
    deadlineMs,
    isEnsemble: values.ensemble,
    onProgress: (line) => console.log(`  ${line}`),
  });
  const peaks = report.peakResidentBytes.map((bytes) => `${Math.round(bytes / 2 ** 20)} MB`);
  console.log(`peak resident memory  ${peaks.join(", ")}`);
  console.log(`consumers shed        ${report.shed}`);
  console.log(`server log lines      ${report.logLines}`);
  for (const { name, rounds, longestMs } of report.served) {
    console.log(`${name}: ${rounds} rounds without an error, longest ${longestMs.toFixed(0)} ms`);
  }
} catch (error) {
  console.error(`abuse: FAILED\n${error.message}`);
  process.exit(1);
}
