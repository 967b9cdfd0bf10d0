/** The input and the result of one simulation run. */
import type { Violation } from "./checkers/violation.ts";
import type { HoldCounts } from "./ensemble/hold-counts.ts";
import type { NetworkChoice } from "./environment/network-choice.ts";
import type { TraceLine } from "./environment/trace.ts";
import type { DetectorsChoice } from "./faults/detectors.ts";
import type { FaultKind, ProgramFault } from "./faults/faults.ts";
import type { MembersChoice, RunSizeChoice } from "./faults/swarm.ts";
import type { Coverage } from "./reconnects/coverage.ts";
import type { ReconnectFault } from "./reconnects/plan.ts";
import type { WorkloadChoice } from "./workload/workload.ts";

export interface SeedOptions {
  seed: number;
  /** The number of voting servers. Default: 1. */
  servers?: number;
  /** Whether the run is long or short. Default: "mixed", which lets the seed choose. */
  runSize?: RunSizeChoice;
  /** What the clients do. Default: calls. */
  workload?: WorkloadChoice;
  /** Whether the membership changes during the run. Default: "mixed", which lets the seed choose. */
  members?: MembersChoice;
  /** The failure detectors that servers and clients use. Default: "none". */
  detectors?: DetectorsChoice;
  /** The network profile. Default: "mixed" for the `load` workload, otherwise the same latency between all machines. */
  network?: NetworkChoice | undefined;
  /** Program faults to enable regardless of the seed. */
  forcedFaults?: readonly ProgramFault[];
  /** Injects only this kind of fault. */
  fault?: FaultKind;
  /** More lines for every server's zoo.cfg. */
  config?: readonly string[];
  /** Called with each trace line as it is added. */
  print?: (line: string) => void;
}

export interface SeedReport {
  readonly seed: number;
  readonly servers: number;
  readonly observers: number;
  readonly runSize: RunSizeChoice;
  readonly workload: WorkloadChoice;
  readonly members: MembersChoice;
  readonly fault?: FaultKind;
  readonly detectors: DetectorsChoice;
  readonly network?: NetworkChoice | undefined;
  /** The first violation, or null if the run passed. */
  readonly violation: Violation | null;
  /** The stack trace if simulated code threw, otherwise empty. */
  readonly stack: string;
  /** The hash of the trace. Runs with the same seed and options have the same hash. */
  readonly hash: string;
  readonly simulatedMs: number;
  readonly events: number;
  readonly operations: number;
  readonly acknowledged: number;
  readonly committed: number;
  readonly faults: Readonly<Partial<Record<FaultKind | ReconnectFault, number>>>;
  readonly holds: HoldCounts;
  /** Set only by the `reconnects` workload. */
  readonly coverage?: Coverage;
  readonly trace: readonly TraceLine[];
}
