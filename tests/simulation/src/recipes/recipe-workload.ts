import { violation } from "../checkers/violation.ts";
import type { ClientPlace, Workload, WorkloadChoice, WorkloadOptions, WorldClient } from "../workload/workload.ts";
import type { Dice } from "../world/dice.ts";
import type { Play } from "./play.ts";
import { PLAYS } from "./plays.ts";
import { RecipeClient } from "./recipe-client.ts";

const MOST_PLAYS = 3;
/** Transaction markers in the journal remain until their session ends. */
const JOURNAL = "/vivarium/journal/";

/** Returns the recipes that `choice` names, or undefined if the seed chooses them. */
function namesIn(choice: WorkloadChoice): string[] | undefined {
  return choice.split(":")[1]?.split(",");
}

function drawNames(rng: Dice): string[] {
  return Array.from({ length: rng.between(1, MOST_PLAYS) }, () => rng.pick(Object.keys(PLAYS)));
}

export function isWorkload(text: string): text is WorkloadChoice {
  if (text === "calls" || text === "recipes") return true;
  return text.startsWith("recipes:") && namesIn(text as WorkloadChoice)?.every((name) => name in PLAYS) === true;
}

/** A workload of clients that use recipes. It checks each recipe's guarantees, and that no recipe leaks nodes. */
export class RecipeWorkload implements Workload {
  readonly #options: WorkloadOptions;
  /** Only a few per run, so that clients contend with each other. */
  readonly #plays: readonly Play[];
  readonly #clients: RecipeClient[] = [];
  readonly #notes = new Set<string>();
  #played = 0;
  #wentWell = 0;

  constructor(options: WorkloadOptions, choice: WorkloadChoice) {
    this.#options = options;
    const chosen = new Set(namesIn(choice) ?? drawNames(options.sim.rng("workload")));
    options.sim.trace.add("-", "seed", `recipes: ${[...chosen].join(" ")}`);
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
      broken: (what) =>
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

  judge(): void {
    for (const { check } of this.#plays) check(this.#options.committedHistory, this.#notes);
  }

  counts(): { operations: number; acknowledged: number } {
    return { operations: this.#played, acknowledged: this.#wentWell };
  }
}
