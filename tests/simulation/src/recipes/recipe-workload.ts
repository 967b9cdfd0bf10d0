import { violation } from "../checkers/violation.ts";
import type { Rng } from "../environment/rng.ts";
import type {
  ClientIdentity,
  Workload,
  WorkloadChoice,
  WorkloadClient,
  WorkloadOptions,
} from "../workload/workload.ts";
import type { Exercise } from "./exercise.ts";
import { EXERCISES } from "./exercises.ts";
import { RecipeClient } from "./recipe-client.ts";

const MAX_EXERCISES = 3;
/** Transaction markers in the journal remain until their session ends. */
const JOURNAL = "/vivarium/journal/";

/** Returns the recipes that `choice` names, or undefined if the seed chooses them. */
function namesIn(choice: WorkloadChoice): string[] | undefined {
  return choice.split(":")[1]?.split(",");
}

function drawNames(rng: Rng): string[] {
  return Array.from({ length: rng.between(1, MAX_EXERCISES) }, () => rng.pick(Object.keys(EXERCISES)));
}

export function isWorkload(text: string): text is WorkloadChoice {
  if (text === "calls" || text === "recipes") return true;
  return text.startsWith("recipes:") && namesIn(text as WorkloadChoice)?.every((name) => name in EXERCISES) === true;
}

/** A workload of clients that use recipes. It checks each recipe's guarantees, and that no recipe leaks nodes. */
export class RecipeWorkload implements Workload {
  readonly #options: WorkloadOptions;
  /** Only a few per run, so that clients contend with each other. */
  readonly #exercises: readonly Exercise[];
  readonly #clients: RecipeClient[] = [];
  readonly #notes = new Set<string>();
  #attempted = 0;
  #succeeded = 0;

  constructor(options: WorkloadOptions, choice: WorkloadChoice) {
    this.#options = options;
    const chosen = new Set(namesIn(choice) ?? drawNames(options.sim.rng("workload")));
    options.sim.trace.add("-", "seed", `recipes: ${[...chosen].join(" ")}`);
    this.#exercises = [...chosen].map((name) => EXERCISES[name] as Exercise);
  }

  makeClient(place: ClientIdentity): WorkloadClient {
    const client = new RecipeClient({
      ...this.#options,
      ...place,
      exercises: this.#exercises,
      onExerciseEnd: (succeeded) => {
        this.#attempted++;
        if (succeeded) this.#succeeded++;
      },
      note: (entry) => this.#notes.add(entry),
      fail: (what) =>
        this.#options.committedHistory.report(violation("recipes keep their guarantees", what, place.name)),
    });
    this.#clients.push(client);
    return client;
  }

  expired(): void {}

  /** Canceled operations clean up in the background, so nodes may remain for a short time. */
  leftovers(): string | null {
    const { model } = this.#options.committedHistory;
    const left = this.#clients
      .flatMap(({ sessionId }) => model.ephemeralsOf(sessionId))
      .filter((path) => !path.startsWith(JOURNAL));
    return left.length === 0 ? null : left.join(" ");
  }

  check(): void {
    for (const { check } of this.#exercises) check(this.#options.committedHistory, this.#notes);
  }

  counts(): { operations: number; acknowledged: number } {
    return { operations: this.#attempted, acknowledged: this.#succeeded };
  }
}
