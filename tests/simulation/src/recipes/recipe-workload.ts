import { violation } from "../checkers/violation.ts";
import type { Rng } from "../environment/rng.ts";
import type {
  ClientIdentity,
  Workload,
  WorkloadChoice,
  WorkloadClient,
  WorkloadOptions,
} from "../workload/workload.ts";
import { RecipeClient } from "./recipe-client.ts";
import type { RecipeTest } from "./recipe-test-types.ts";
import { RECIPE_TESTS } from "./registry.ts";

const MAX_RECIPES = 3;
/**
 * The path under which recipes create ephemeral marker nodes, which show whether a transaction was applied when its
 * reply is lost. These nodes remain until their session ends by design, so the leak check ignores them.
 */
const JOURNAL_MARKER = /\/_vivarium-[0-9a-f]{32}\.journal$/;

/** Returns the recipes that `choice` names, or undefined if the seed chooses them. */
function namesIn(choice: WorkloadChoice): string[] | undefined {
  return choice.split(":")[1]?.split(",");
}

function drawNames(rng: Rng): string[] {
  return Array.from({ length: rng.between(1, MAX_RECIPES) }, () => rng.pick(Object.keys(RECIPE_TESTS)));
}

export function isWorkload(text: string): text is WorkloadChoice {
  if (text === "calls" || text === "recipes") return true;
  return text.startsWith("recipes:") && namesIn(text as WorkloadChoice)?.every((name) => name in RECIPE_TESTS) === true;
}

/** A workload of clients that use recipes. It checks each recipe's guarantees, and that no recipe leaks nodes. */
export class RecipeWorkload implements Workload {
  readonly #options: WorkloadOptions;
  /** The recipes tested in this run. There are only a few, so that clients contend with each other. */
  readonly #recipeTests: readonly RecipeTest[];
  readonly #clients: RecipeClient[] = [];
  readonly #results = new Set<string>();
  #attempted = 0;
  #succeeded = 0;

  constructor(options: WorkloadOptions, choice: WorkloadChoice) {
    this.#options = options;
    const chosen = new Set(namesIn(choice) ?? drawNames(options.sim.rng("workload")));
    options.sim.trace.add("-", "seed", `recipes: ${[...chosen].join(" ")}`);
    this.#recipeTests = [...chosen].map((name) => RECIPE_TESTS[name] as RecipeTest);
  }

  makeClient(identity: ClientIdentity): WorkloadClient {
    const client = new RecipeClient({
      ...this.#options,
      ...identity,
      recipeTests: this.#recipeTests,
      onRecipeTestEnd: (succeeded) => {
        this.#attempted++;
        if (succeeded) this.#succeeded++;
      },
      recordResult: (entry) => this.#results.add(entry),
      fail: (what) =>
        this.#options.committedHistory.report(violation("recipes keep their guarantees", what, identity.name)),
    });
    this.#clients.push(client);
    return client;
  }

  onSessionExpired(): void {}

  /**
   * Returns the ephemeral nodes that the clients still own, or null if there are none. Canceled operations clean up in
   * the background, so nodes may remain for a short time.
   */
  leakedPaths(): string | null {
    const { model } = this.#options.committedHistory;
    const leakedPaths = this.#clients
      .flatMap(({ sessionId }) => model.ephemeralsOf(sessionId))
      .filter((path) => !JOURNAL_MARKER.test(path));
    return leakedPaths.length === 0 ? null : leakedPaths.join(" ");
  }

  check(): void {
    for (const { check } of this.#recipeTests) check(this.#options.committedHistory, this.#results);
  }

  counts(): { operations: number; acknowledged: number } {
    return { operations: this.#attempted, acknowledged: this.#succeeded };
  }
}
