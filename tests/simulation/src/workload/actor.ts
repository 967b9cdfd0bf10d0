/** The context in which an action runs. */
import type { Rng } from "../environment/rng.ts";
import type { Caller } from "./caller.ts";
import type { History, LockInterval } from "./history.ts";

export interface Actor {
  readonly caller: Caller;
  readonly history: History;
  readonly rng: Rng;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  /** Resolves at the next watch event, or after `ms`. */
  readonly watchOrSleep: (ms: number) => Promise<void>;
  /** Closes the session, so that the client opens a new one. */
  readonly abandonSession: () => Promise<void>;
  readonly recordLockInterval: (interval: LockInterval) => void;
  /**
   * How long a partitioned follower keeps serving, in milliseconds. The leader may expire its clients' sessions
   * meanwhile.
   */
  readonly leaderLagMs: number;
}

export type Action = (actor: Actor) => Promise<unknown>;
