import { RECIPE_LOADS } from "@vivarium/test-support/load";
import { violation } from "../checkers/violation.ts";
import type { Simulation } from "../environment/simulation.ts";
import type {
  ClientIdentity,
  Workload,
  WorkloadChoice,
  WorkloadClient,
  WorkloadOptions,
} from "../workload/workload.ts";
import { OwnershipChecker } from "./ownership.ts";
import { RecipeClient } from "./recipe-client.ts";
import type { RecipeTest } from "./recipe-test-types.ts";
import { RECIPE_TESTS } from "./registry.ts";

const MAX_RECIPES = 3;

/** Returns the recipes that `choice` names, or undefined if the seed chooses them. */
function namesIn(choice: WorkloadChoice): string[] | undefined {
  return choice.split(":")[1]?.split(",");
}

/** Consecutive seeds take the recipes in rotation, and each adds a few at random. */
function drawNames(sim: Simulation): string[] {
  const names = Object.keys(RECIPE_TESTS);
  const rng = sim.rng("workload");
  const others = Array.from({ length: rng.int(MAX_RECIPES) }, () => rng.pick(names));
  return [names.at(sim.seed % names.length) as string, ...others];
}

/** Returns the zoo.cfg lines that enable TTL nodes and make the leader reap containers several times in a run. */
export function recipeServerConfig(sim: Simulation): string[] {
  return ["extendedTypesEnabled=true", `znode.container.checkIntervalMs=${sim.rng("workload").pick([100, 300, 1000])}`];
}

export function isWorkload(text: string): text is WorkloadChoice {
  if (text === "calls" || text === "reconnects" || text === "recipes" || text === "load") return true;
  if (text.startsWith("load:")) return namesIn(text as WorkloadChoice)?.every((name) => name in RECIPE_LOADS) === true;
  return text.startsWith("recipes:") && namesIn(text as WorkloadChoice)?.every((name) => name in RECIPE_TESTS) === true;
}

/** A workload of clients that use recipes. It checks each recipe's guarantees, and that no recipe leaks nodes. */
export class RecipeWorkload implements Workload {
  readonly #options: WorkloadOptions;
  /** The recipes tested in this run. There are only a few, so that clients contend with each other. */
  readonly #recipeTests: readonly RecipeTest[];
  readonly #results = new Map<RecipeTest, Set<string>>();
  readonly #ownership = new OwnershipChecker();
  #attempted = 0;
  #succeeded = 0;

  constructor(options: WorkloadOptions, choice: WorkloadChoice) {
    this.#options = options;
    const chosen = new Set(namesIn(choice) ?? drawNames(options.sim));
    options.sim.trace.add("-", "seed", `recipes: ${[...chosen].join(" ")}`);
    this.#recipeTests = [...chosen].map((name) => RECIPE_TESTS[name] as RecipeTest);
    for (const recipeTest of this.#recipeTests) this.#results.set(recipeTest, new Set());
  }

  makeClient(identity: ClientIdentity): WorkloadClient {
    return new RecipeClient({
      ...this.#options,
      ...identity,
      recipeTests: this.#recipeTests,
      onRecipeTestEnd: (succeeded) => {
        this.#attempted++;
        if (succeeded) this.#succeeded++;
      },
      ownership: this.#ownership,
      recordResult: (recipeTest, entry) => this.#results.get(recipeTest)?.add(entry),
      fail: (what) =>
        this.#options.committedHistory.report(violation("recipes keep their guarantees", what, identity.name)),
    });
  }

  onSessionExpired(): void {}

  /**
   * Returns the remaining ephemeral nodes, or null if there are none. Nodes may remain for a short time, because
   * cancelled operations clean up in the background and abandoned sessions have yet to expire.
   */
  leakedPaths(): string | null {
    const { model } = this.#options.committedHistory;
    const leakedPaths = [...model.sessions.keys()].flatMap((sessionId) => model.ephemeralsOf(sessionId));
    return leakedPaths.length === 0 ? null : leakedPaths.join(" ");
  }

  check(): void {
    const { committedHistory } = this.#options;
    this.#ownership.check(committedHistory);
    for (const [{ check }, results] of this.#results) check(committedHistory, results);
  }

  counts(): { operations: number; acknowledged: number } {
    return { operations: this.#attempted, acknowledged: this.#succeeded };
  }
}
