import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Simulation } from "../environment/simulation.ts";
import type { Timeline } from "../environment/timeline.ts";
import type { SwarmOptions } from "../faults/swarm.ts";

/** The parts of a run that one of its phases works with. */
export interface PhaseOptions {
  readonly sim: Simulation;
  readonly time: Timeline;
  readonly swarm: SwarmOptions;
  /** The voters, followed by the observers. */
  readonly servers: readonly ServerNode[];
  /** The history so far. */
  readonly committedHistory: CommittedHistory;
  /** After this time, every session without a client has expired and every server has logged that. */
  readonly quietMs: number;
}
