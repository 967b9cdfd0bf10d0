import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { Machine } from "../environment/machine.ts";
import type { Simulation } from "../environment/simulation.ts";
import type { Detectors } from "../faults/detectors.ts";
import type { SwarmOptions } from "../faults/swarm.ts";

/**
 * Plain calls, calls and watches across connection losses, recipes chosen by the seed, or named recipes such as
 * "recipes:mutex,semaphore".
 */
export type WorkloadChoice = "calls" | "load" | `load:${string}` | "reconnects" | "recipes" | `recipes:${string}`;

/** A client machine and its program. */
export interface WorkloadClient {
  readonly name: string;
  readonly machine: Machine;
  /** The id of the current session, or 0n if there is none. */
  readonly sessionId: bigint;
  /** True once the setup requested by `prepare` is complete. */
  readonly prepared: boolean;
  /** True once the client has completed its work after `finish`. */
  readonly finished: boolean;
  start(): void;
  /** Kills the process without closing its session, which later expires. */
  kill(): void;
  prepare(): void;
  finish(): void;
  /** Sends a burst of writes now, in addition to the client's other work. Recipe clients do not implement it. */
  burst?(): void;
  /** Closes the session gracefully. */
  close(): Promise<void>;
}

/** The properties that distinguish one client from another. */
export interface ClientIdentity {
  readonly name: string;
  readonly address: string;
  readonly clockRate: number;
}

export interface WorkloadOptions {
  readonly sim: Simulation;
  readonly committedHistory: CommittedHistory;
  readonly swarm: SwarmOptions;
  readonly detectors: Detectors;
  /** The server addresses, such as "10.0.0.1:2181,10.0.0.2:2181". */
  readonly connectString: string;
  /**
   * How long a partitioned follower keeps serving, in milliseconds. The leader may expire its clients' sessions
   * meanwhile.
   */
  readonly leaderLagMs: number;
  /** Called when a client throws an unexpected error. */
  readonly onUncaughtError: (error: unknown, source: string) => void;
}

/** The interface between a run and its clients, which use either plain calls (`calls.ts`) or recipes (`../recipes`). */
export interface Workload {
  makeClient(identity: ClientIdentity): WorkloadClient;
  /** Called when a server expires a session. `isLocal` is true for a local session. */
  onSessionExpired(sessionId: bigint, options: { readonly isLocal: boolean }): void;
  /** Returns the paths of nodes that clients failed to delete before they finished, or null if there are none. */
  leakedPaths(): string | null;
  /** Checks the history at the end of the run. */
  check(): void;
  /** The number of operations attempted, and how many succeeded. */
  counts(): { readonly operations: number; readonly acknowledged: number };
}
