/** The worker process of a batch: runs the seeds of each job that it receives. */
import process from "node:process";
import { runSeed, type SeedOptions, type SeedReport } from "../run-seed.ts";
import type { Job } from "./run-batch.ts";
import { addTally, emptyTally, tallyOf } from "./tally.ts";

const STACK_LINES = 8;

process.on("message", (job: Job) => {
  run(job).then(
    (tally) => process.send?.(tally),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
});

/** Runs a seed. If simulated code threw, reruns the seed with stack traces enabled. */
async function runOne(options: SeedOptions): Promise<SeedReport> {
  const report = await runSeed(options);
  if (report.stack === "") return report;
  Error.stackTraceLimit = STACK_LINES;
  const rerun = await runSeed(options);
  Error.stackTraceLimit = 0;
  return rerun;
}

async function run({ seeds }: Job) {
  const total = emptyTally();
  for (const options of seeds) addTally(total, tallyOf(await runOne(options)));
  return total;
}
