/** Clients that use recipes, and what must be true of each recipe and of all: nothing is left behind. */
import { violation } from "../checkers/violation.ts";
import type { ClientPlace, Workload, WorkloadChoice, WorkloadOptions, WorldClient } from "../workload/workload.ts";
import type { Dice } from "../world/dice.ts";
import type { Play } from "./play.ts";
import { PLAYS } from "./plays.ts";
import { RecipeClient } from "./recipe-client.ts";

const MOST_PLAYS = 3;
/** Marks of transactions stay as long as their session. */
const JOURNAL = "/vivarium/journal/";

/** The recipes that are asked for by name; undefined when the seed is to choose. */
function namesIn(choice: WorkloadChoice): string[] | undefined {
  return choice.split(":")[1]?.split(",");
}

function drawNames(dice: Dice): string[] {
  return Array.from({ length: dice.between(1, MOST_PLAYS) }, () => dice.pick(Object.keys(PLAYS)));
}

export function isWorkload(text: string): text is WorkloadChoice {
  if (text === "calls" || text === "recipes") return true;
  return text.startsWith("recipes:") && namesIn(text as WorkloadChoice)?.every((name) => name in PLAYS) === true;
}

export class RecipeWorkload implements Workload {
  readonly #options: WorkloadOptions;
  /** Only a few in each world, so that clients meet. */
  readonly #plays: readonly Play[];
  readonly #clients: RecipeClient[] = [];
  readonly #notes = new Set<string>();
  #played = 0;
  #wentWell = 0;

  constructor(options: WorkloadOptions, choice: WorkloadChoice) {
    this.#options = options;
    const chosen = new Set(namesIn(choice) ?? drawNames(options.world.dice("workload")));
    options.world.trace.add("-", "seed", `recipes: ${[...chosen].join(" ")}`);
    this.#plays = [...chosen].map((name) => PLAYS[name] as Play);
  }

  makeClient(place: ClientPlace): WorldClient {
    const client = new RecipeClient({
      ...this.#options,
      ...place,
      plays: this.#plays,
      played: (wentWell) => {
        this.#played++;
        if (wentWell) this.#wentWell++;
      },
      note: (promise) => this.#notes.add(promise),
      broken: (what) => this.#options.truth.report(violation("recipes keep their promise", what, place.name)),
    });
    this.#clients.push(client);
    return client;
  }

  expired(): void {}

  /** What was cancelled is cleaned up behind the caller's back: for a while there may be something. */
  leftovers(): string | null {
    const { model } = this.#options.truth;
    const left = this.#clients
      .flatMap(({ sessionId }) => model.ephemeralsOf(sessionId))
      .filter((path) => !path.startsWith(JOURNAL));
    return left.length === 0 ? null : left.join(" ");
  }

  judge(): void {
    for (const { check } of this.#plays) check(this.#options.truth, this.#notes);
  }

  counts(): { operations: number; acknowledged: number } {
    return { operations: this.#played, acknowledged: this.#wentWell };
  }
}
