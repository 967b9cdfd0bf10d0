import type { ZooKeeper } from "@vivarium/client";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { Rng } from "../environment/rng.ts";

/** An error that a workload throws on purpose from a callback or listener. */
export class PlannedError extends Error {}

/** The client that runs a recipe test, with its current session. */
export interface RecipeTestContext {
  readonly zk: ZooKeeper;
  /**
   * The client's name, such as "c2". Use it as the holder name in nodes, because the host name and process id are not
   * deterministic.
   */
  readonly name: string;
  readonly rng: Rng;
  /** The transactions that have been committed so far. */
  readonly committedHistory: CommittedHistory;
  /** Whether the wall clocks of the servers jump in this run, which can postpone a due time by a day. */
  readonly doClocksJump: boolean;
  /** Sleeps on the client's clock. */
  readonly sleep: (ms: number) => Promise<void>;
  /**
   * Usually resolves at once. Sometimes it pauses the process or sleeps for about a session timeout, so that the
   * caller's next step is late: it may run in a later session, after another client has taken over.
   */
  readonly maybeStall: () => Promise<void>;
  /** See `SwarmOptions.backlogMs`. */
  readonly backlogMs: number;
  /** Resolves when the fault phase has ended. */
  readonly untilHealed: () => Promise<void>;
  /** Deletes an ephemeral node on purpose, as an operator would. The ownership check then allows that deletion. */
  readonly evict: (path: string) => Promise<void>;
  /** Records a result that a recipe returned, such as "put 17", for this test's `check` to verify. */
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
  /**
   * Uses one instance of the recipe for the whole run, as a long-running service does, and checks that it still works
   * after the faults have ended. Only clients that renew their sessions call it, so any error is a violation.
   */
  readonly serve?: (context: RecipeTestContext) => Promise<void>;
  /** Checks the committed history against the recorded results. */
  readonly check: (committedHistory: CommittedHistory, results: ReadonlySet<string>) => void;
}

/** Returns a name that is unique within the run, such as "c2-1093". */
export function uniqueName({ name, rng }: RecipeTestContext): string {
  return `${name}-${rng.int(2 ** 31)}`;
}
