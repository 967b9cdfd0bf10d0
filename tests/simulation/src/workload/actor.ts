/** Who acts in a workload, and what it can do. */
import type { Dice } from "../world/dice.ts";
import type { Caller } from "./caller.ts";
import type { History, Holding } from "./history.ts";

export interface Actor {
  readonly caller: Caller;
  readonly history: History;
  readonly dice: Dice;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  /** Resolves at the next watch event, or after `ms`. */
  readonly watchOrSleep: (ms: number) => Promise<void>;
  /** The session cannot be gone on with: it is closed, and another one opened. */
  readonly abandonSession: () => Promise<void>;
  readonly held: (holding: Holding) => void;
  /** A follower that has lost its leader answers clients for so long, in milliseconds, while their sessions may expire. */
  readonly leaderLagMs: number;
}

export type Action = (actor: Actor) => Promise<unknown>;
