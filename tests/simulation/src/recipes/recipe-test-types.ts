import type { ZooKeeper } from "@vivarium/client";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { Rng } from "../environment/rng.ts";

/** The client that runs a recipe test, with its current session. */
export interface RecipeTestContext {
  readonly zk: ZooKeeper;
  /**
   * The client's name, such as "c2". Use it as the holder name in nodes, because the host name and process id are not
   * deterministic.
   */
  readonly name: string;
  readonly rng: Rng;
  /** Sleeps on the client's clock. */
  readonly sleep: (ms: number) => Promise<void>;
  /** Records a result that a recipe returned, such as "put 17", for `check` to verify. */
  readonly recordResult: (entry: string) => void;
  /** Reports a violation, which ends the run. */
  readonly fail: (what: string) => void;
}

/**
 * Tests one recipe under faults: an operation that clients repeat, and a check of the committed history afterwards. To
 * add a recipe, add an entry to `RECIPE_TESTS`.
 */
export interface RecipeTest {
  /** Nodes that are created before the test starts and are never deleted. */
  readonly setupPaths?: readonly string[];
  /**
   * Uses the recipe once, for at most a few seconds. Request and recipe errors need not be caught. The function must
   * release everything that it acquired, even when it fails.
   */
  readonly run: (context: RecipeTestContext) => Promise<unknown>;
  /** Checks the committed history against the recorded results. */
  readonly check: (committedHistory: CommittedHistory, results: ReadonlySet<string>) => void;
}
