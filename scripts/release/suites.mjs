// The suites of `npm run test:release` and of the nightly workflow. Short suites come first, so that failures show early.

/**
 * @typedef {object} Suite
 * @property {string} name
 * @property {string[]} commands Bash commands, which run in the repository root until one fails.
 * @property {boolean} [needsOwnMachine] Whether the suite cannot run in the container of the nightly workflow.
 */

/** The interop suites that take long enough to be resumed separately. */
const LONG_INTEROP_SUITES = ["ensembles", "drills", "mixed"];
const SEEDS_PER_SUITE = 5000;

/** Without `--seed`, each run tries new seeds. A failure prints its seed. */
// biome-ignore lint/suspicious/noTemplateCurlyInString: Bash expands it
const NEW_SEEDS = '--count 100000 --seconds "${SIM_SECONDS:-900}" --keep-going';

const shortCrashRuns = [
  "npm run crash -- --rounds 40 --seed 1",
  "npm run crash -- --backup --rounds 8 --seed 1",
  "npm run crash -- --ensemble --reconfig --rounds 8 --seed 1",
];
const ensembleAbuse = "npm run abuse -- --seconds 25 --deadline-seconds 60 --ensemble";
const withIoThread = (command) => `TEST_IO_THREADS=1 ${command}`;

/** Runs 2,500 seeds on the network profiles: most under steady load, and the others with faults. */
function profileRuns(firstSeed, detectors) {
  const sim = `npm run sim -- --network mixed --servers 3,3,3,5 --detectors ${detectors} --keep-going`;
  return [
    `${sim} --workload load --seed ${firstSeed} --count 2000`,
    `${sim} --workload recipes --seed ${firstSeed + 2000} --count 400`,
    `${sim} --workload calls --seed ${firstSeed + 2400} --count 100`,
  ];
}

/** @type {Suite[]} */
export const suites = [
  { name: "ci", commands: [".ci/run"] },
  { name: "docs-commands", commands: ["npm run docs -- --commands"] },
  { name: "packages", commands: ["npm run packages -- --all"] },
  { name: "nextjs", commands: ["npm run test:nextjs"] },
  { name: "platforms", commands: ["npm run test:platforms"] },
  { name: "rehearsal", commands: ["npm run release:rehearse"] },
  { name: "detectors", commands: ["npm run detectors -- --check"] },
  { name: "integration", commands: ["npm run test:integration"] },
  {
    name: "node-versions",
    commands: [
      "npm run node-versions",
      // The integration tests that depend most on the runtime.
      "npm run node-versions -- --versions 22,24,26 cli/process cli/reuse-port cli/io-threads testkit/dist",
    ],
  },
  {
    name: "crash",
    commands: [
      ...shortCrashRuns,
      "npm run crash",
      "npm run crash -- --backup",
      "npm run crash -- --ensemble --reconfig",
      "npm run crash -- --resolution",
    ],
  },
  {
    name: "power-loss",
    // At least 314 cuts under load, of which 176 are of three servers at once, and 84 during a first start.
    commands: ["ext4", "xfs"].flatMap((fileSystem) =>
      [
        "--control",
        "--ensemble --control",
        "--rounds 24",
        "--ensemble --rounds 77",
        "--log-disk --rounds 12",
        "--log-disk --ensemble --rounds 44",
      ].map((options) => `npm run crash -- --power-loss ${fileSystem} ${options}`),
    ),
  },
  // The long deadline keeps the speed of the machine out of the result.
  { name: "abuse", commands: [ensembleAbuse, "npm run abuse -- --seconds 600 --deadline-seconds 60"] },
  {
    name: "abuse-http",
    commands: ["20.19", "24"].map(
      (version) => `npm run abuse -- --http --node ${version} --seconds 900 --deadline-seconds 60`,
    ),
  },
  {
    name: "fuzz",
    commands: ["npm run fuzz -- --only frames --frames 200000 --seed 1", 'npm run fuzz -- --seed "$RANDOM"'],
  },
  { name: "fuzz-connections", commands: ["npm run fuzz:connections"] },
  { name: "interop", commands: [`npm run interop -- --long --except ${LONG_INTEROP_SUITES}`] },
  ...LONG_INTEROP_SUITES.map((name) => ({
    name: `interop-${name}`,
    commands: [`npm run interop -- --long --only ${name}`],
  })),
  {
    name: "io-threads",
    commands: [
      "npm test -- dist/tls/ cli/tls.test",
      ...shortCrashRuns,
      "npm run fuzz -- --only frames --frames 60000 --seed 1",
      "npm run fuzz -- --only handshakes,logins,http --frames 10000 --seed 1",
      "npm run fuzz:connections -- --connections 4000 --runs 4",
      "npm run abuse -- --seconds 15 --deadline-seconds 60",
      ensembleAbuse,
    ].map(withIoThread),
  },
  {
    name: "io-threads-interop",
    commands: [
      "npm run interop -- --except vivarium-client-ensemble,outage,ensembles",
      "npm run interop -- --only ensembles --grep 'migration|repair under|cluster ID'",
    ].map(withIoThread),
  },
  { name: "kubernetes", commands: ["npm run test:kubernetes"], needsOwnMachine: true },
  { name: "systems", commands: ["npm run interop -- --systems --write-docs"] },
  {
    name: "sim-variants",
    commands: [
      "npm run sim -- --seed 1 --count 360 --servers 1,3,5 --keep-going",
      "npm run sim -- --seed 1 --count 1000 --servers 3,5 --detectors fastFailover --keep-going",
      "OPERATOR_SEEDS=1,20 npm test -- kubernetes/operator",
    ],
  },
  { name: "sim-profiles", commands: [...profileRuns(1, "none"), ...profileRuns(2501, "fastFailover")] },
  ...[0, 1, 2, 3].map((part) => ({
    name: `sim-${part + 1}`,
    commands: [
      `npm run sim -- --seed ${part * SEEDS_PER_SUITE + 1} --count ${SEEDS_PER_SUITE} --servers 3,5 --keep-going`,
    ],
  })),
  { name: "sim-new-seeds", commands: [`npm run sim -- --servers 1,3,5 ${NEW_SEEDS}`] },
  { name: "sim-reconnects", commands: [`npm run sim -- --workload reconnects --servers 3,3,3,1,5 ${NEW_SEEDS}`] },
  {
    name: "soak-short",
    commands: [
      "npm run soak -- --minutes 1 --seed 2 --near-limits",
      "npm run soak -- --minutes 1 --seed 1 --plant leak",
      "npm run soak -- --minutes 1 --seed 1 --plant lost-write",
    ],
  },
  { name: "soak", commands: ["npm run soak -- --minutes 60 --near-limits"] },
  { name: "bench", commands: ["npm run bench -- --write-docs"], needsOwnMachine: true },
];

/** The files that the suites rewrite with `--write-docs`. A change to them does not make a result out of date. */
export const publishedResults = [
  "README.md",
  "benchmarks/results.md",
  "docs/bench",
  "docs/reference/performance.md",
  "docs/reference/powered-by.md",
  "tests/interop/systems/results.json",
];
