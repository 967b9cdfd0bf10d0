/**
 * A recipe under faults: what a client does with it, over and over, and what the committed history must show afterwards.
 * A new recipe is one more row of PLAYS in `plays.ts`.
 */
import type { ZooKeeper } from "@vivarium/client";
import type { Truth } from "../checkers/truth.ts";
import type { Dice } from "../world/dice.ts";

/** Who plays: one client, on the session that it has now. */
export interface Player {
  readonly zk: ZooKeeper;
  /** "c2"; also what to call oneself in nodes, because the host's name and process id are no part of the seed. */
  readonly name: string;
  readonly dice: Dice;
  /** By the client's own clock. */
  readonly sleep: (ms: number) => Promise<void>;
  /** Notes what a recipe has promised, for `check`: "put 17", say. */
  readonly note: (promise: string) => void;
  /** Something that no recipe may do was seen: it ends the run. */
  readonly broken: (what: string) => void;
}

export interface Play {
  /** Nodes that must be there before anybody plays, and stay. */
  readonly stage?: readonly string[];
  /**
   * One use of the recipe, within a bound of a few seconds. What a recipe may refuse with needs no catch; nothing of this
   * use may be left when it is over, on whatever way.
   */
  readonly play: (player: Player) => Promise<unknown>;
  /** Looks at all that was ever committed, and at what was noted. */
  readonly check: (truth: Truth, notes: ReadonlySet<string>) => void;
}
