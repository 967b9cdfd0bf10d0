/** What a run knows of its clients, whatever they do: plain calls (`calls.ts`) or recipes (`../recipes`). */

import type { Truth } from "../checkers/truth.ts";
import type { Detectors } from "../faults/detectors.ts";
import type { SwarmOptions } from "../faults/swarm.ts";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";

/** Plain calls, a few recipes that the seed chooses, or certain ones: "recipes:mutex,semaphore". */
export type WorkloadChoice = "calls" | "recipes" | `recipes:${string}`;

/** A client machine and its program. */
export interface WorldClient {
  readonly name: string;
  readonly machine: Machine;
  /** 0 for none. */
  readonly sessionId: bigint;
  /** The tree is prepared, after `prepare` was asked for. */
  readonly prepared: boolean;
  /** It has ended its work in order, after `finish` was asked for. */
  readonly finished: boolean;
  start(): void;
  /** The process dies without a word; its session goes on until it expires. */
  kill(): void;
  prepare(): void;
  finish(): void;
  /** Sends a burst of writes now, beside its other work. Only clients that make plain calls can. */
  burst?(): void;
  /** Ends the session as a good client does. */
  close(): Promise<void>;
}

/** What makes one client differ from the next. */
export interface ClientPlace {
  readonly name: string;
  readonly address: string;
  readonly clockRate: number;
}

export interface WorkloadOptions {
  readonly world: World;
  readonly truth: Truth;
  readonly swarm: SwarmOptions;
  readonly detectors: Detectors;
  /** "10.0.0.1:2181,…" */
  readonly connectString: string;
  /** A follower that has lost its leader answers clients for so long, in milliseconds, while their sessions may expire. */
  readonly leaderLagMs: number;
  /** The program of a client failed in a way that no program should. */
  readonly threw: (error: unknown, who: string) => void;
}

export interface Workload {
  makeClient(place: ClientPlace): WorldClient;
  /** Servers have ended a session on their own account; `isLocal`: one alone, which knew it alone. */
  expired(sessionId: bigint, how: { readonly isLocal: boolean }): void;
  /** What clients that have finished, and are still there, have left in the tree though it was to go: null for nothing. */
  leftovers(): string | null;
  /** Everything is over: reads the history. */
  judge(): void;
  /** How much was asked for, and how much of it went well. */
  counts(): { readonly operations: number; readonly acknowledged: number };
}
