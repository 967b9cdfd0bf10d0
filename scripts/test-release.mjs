// `npm run test:release`: runs the suites that a release must pass. See docs/internals/testing.md.
import process from "node:process";
import { SuiteRunner } from "./release/suite-runner.mjs";
import { suites } from "./release/suites.mjs";
import { root } from "./setup.mjs";

const names = suites.map(({ name }) => name);
const usage = `usage: npm run test:release                 Run the suites that have not passed at this commit
       npm run test:release -- SUITE ...    Run these suites, even if they have passed
       npm run test:release -- --status     Show the latest result of each suite
       npm run test:release -- --list       Show the suites and their commands

A full run takes many hours, and needs root on Debian, and micromamba. Results and logs are kept in .cache/release.
Exit codes: 0 if all selected suites have passed at this commit, 1 if not, 2 for invalid arguments.`;

async function main(args) {
  const runner = new SuiteRunner(root, console.log);
  switch (args.join(" ")) {
    case "--help":
      console.log(usage);
      return 0;
    case "--list":
      for (const { name, commands } of suites) console.log([name, ...commands].join("\n  "));
      return 0;
    case "--status":
      console.log(runner.table(suites));
      return runner.remaining(suites).length === 0 ? 0 : 1;
  }
  const unknown = args.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    console.error(`test:release: "${unknown}" is not a suite. The suites are: ${names.join(", ")}.\n\n${usage}`);
    return 2;
  }

  const interruption = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interruption.abort());
  const isNamed = args.length > 0;
  const selected = isNamed ? [...new Set(args)].map((name) => suites[names.indexOf(name)]) : suites;
  await runner.run(isNamed ? selected : runner.remaining(suites), interruption.signal);
  console.log(`\n${runner.table(suites)}`);
  return runner.remaining(selected).length === 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
