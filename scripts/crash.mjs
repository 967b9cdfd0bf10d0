// `npm run crash -- --rounds 200`: SIGKILL at chosen moments under writers who remember what was acknowledged.
// With `--backup`: while what they write is backed up. With `--ensemble`: of a random member of three. With `--ensemble --reconfig`: while the members change.
import process from "node:process";
import { parseArgs } from "node:util";
import { setup } from "./setup.mjs";

const { values } = parseArgs({
  options: {
    backup: { type: "boolean" },
    ensemble: { type: "boolean" },
    reconfig: { type: "boolean" },
    rounds: { type: "string" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    "seconds-per-round": { type: "string", default: "0.4" },
    help: { type: "boolean" },
  },
});
if (values.help || (values.reconfig && !values.ensemble)) {
  console.log(
    "usage: npm run crash -- [--backup | --ensemble [--reconfig]] [--rounds 200] [--seed S] [--seconds-per-round 0.4]",
  );
  process.exit(values.help ? 0 : 2);
}

setup();
const { backupCrashTrial, crashTrial, ensembleCrashTrial, reconfigCrashTrial } = await import(
  "../tests/fault-injection/dist/index.js"
);

const rounds = Number(values.rounds ?? (values.ensemble || values.backup ? 100 : 200));
const seed = Number(values.seed);
const startMs = performance.now();
const took = () => `in ${((performance.now() - startMs) / 1000).toFixed(0)} s`;
const percentile = (numbers, part) =>
  [...numbers].sort((a, b) => a - b)[Math.min(numbers.length - 1, Math.floor(numbers.length * part))] ?? 0;
const middle = (numbers) => percentile(numbers, 0.5);
const counts = (counted) =>
  Object.entries(counted)
    .map(([what, count]) => `${count} ${what}`)
    .join(", ");
const common = ({ rounds, acknowledged, inDoubt, carriedOut }) => [
  `rounds                 ${rounds} ${took()}`,
  `acknowledged writes    ${acknowledged}, all there`,
  `in doubt at a kill     ${inDoubt}, of which carried out ${carriedOut}, each wholly`,
];
const summary = ({ kills, unfinishedSnapshots, recoveryMs, ...report }) => [
  ...common(report),
  `kills                  ${counts(kills)}`,
  `unfinished snapshots   ${unfinishedSnapshots} left behind and ignored`,
  `start to first session ${middle(recoveryMs).toFixed(0)} ms median, ${Math.max(...recoveryMs).toFixed(0)} ms longest`,
];

const spread = (ms) =>
  `${middle(ms).toFixed(0)} ms median, ${percentile(ms, 0.9).toFixed(0)} ms at the 90th percentile, ${Math.max(0, ...ms).toFixed(0)} ms longest`;
const ensembleSummary = ({ gapsMs, rejoinMs, ...report }) => [
  ...common(report),
  `in the end             ${report.znodes} znodes, the same on all members and in the files of each alone`,
  `leader killed          ${gapsMs.leader.length} times; no writes for ${spread(gapsMs.leader)}`,
  `follower killed        ${gapsMs.follower.length} times; no writes for ${spread(gapsMs.follower)}`,
  `start to first session ${spread(rejoinMs)}`,
];
const reconfigSummary = ({ changes, outcomes, kills, gapsMs, ...report }) => [
  ...common(report),
  `in the end             ${report.znodes} znodes, the same on all servers and in the files of each alone`,
  `writes at full speed   ${report.floodWrites} acknowledged around the changes, all there`,
  `changes asked for      ${counts(changes)}`,
  `what came of them      ${counts(outcomes)}`,
  `killed                 ${kills.one} times one server, ${kills.all} times all; no writes for ${spread(gapsMs)}`,
];

const backupSummary = ({ restored, earlier, interrupted, ...report }) => [
  ...common(report),
  `restored               ${restored.archive} times what the server had archived, ${restored.command} times a copy of its directory`,
  `                       ${earlier} of them to a moment before their end; each exactly what there was`,
  `interrupted            ${interrupted} times something was half written`,
];

const TRIALS = {
  backup: { of: "one server and its backups", trial: backupCrashTrial, summary: backupSummary },
  one: { of: "one server", trial: crashTrial, summary },
  ensemble: { of: "three servers", trial: ensembleCrashTrial, summary: ensembleSummary },
  reconfig: { of: "five servers, whose membership changes", trial: reconfigCrashTrial, summary: reconfigSummary },
};
const chosen = TRIALS[values.backup ? "backup" : values.reconfig ? "reconfig" : values.ensemble ? "ensemble" : "one"];
console.log(`crash: ${rounds} rounds, seed ${seed}, ${chosen.of}`);
try {
  const report = await chosen.trial({
    rounds,
    seed,
    secondsPerRound: Number(values["seconds-per-round"]),
    onRound: (report) => {
      if (report.rounds % 20 === 0)
        console.log(`  ${report.rounds} rounds, ${report.acknowledged} acknowledged writes`);
    },
  });
  console.log(chosen.summary(report).join("\n"));
} catch (error) {
  console.error(`crash: FAILED\n${error.message}`);
  process.exit(1);
}
