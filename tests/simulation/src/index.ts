/**
 * Deterministic simulation: real servers and clients in one process, driven by one seed, with fault injection and
 * checkers.
 */

export { type BatchOptions, runBatch } from "./batch/run-batch.ts";
export { describeTally, type Tally } from "./batch/tally.ts";
export type { Violation } from "./checkers/violation.ts";
export { holdProblem } from "./ensemble/hold-counts.ts";
export { NETWORKS } from "./environment/network-choice.ts";
export { formatLine, type TraceLine } from "./environment/trace.ts";
export { failureReport, replayCommand } from "./failure-report.ts";
export { DETECTORS } from "./faults/detectors.ts";
export { FAULTS, type FaultKind } from "./faults/faults.ts";
export { MEMBERS, type MembersChoice, RUN_SIZES, type RunSizeChoice } from "./faults/swarm.ts";
export { isWorkload } from "./recipes/recipe-workload.ts";
export { coverageProblem } from "./reconnects/coverage.ts";
export { runSeed, type SeedOptions, type SeedReport } from "./run-seed.ts";
export type { WorkloadChoice } from "./workload/workload.ts";
