/** Failure detectors for the servers and clients of a world: any kind in any place, from rash to patient. */

import { invariant } from "@vivarium/core/base";
import { DETECTOR_KINDS, type DetectorChoice, parseChoice } from "@vivarium/core/failure-detector";
import type { World } from "../world/world.ts";
import type { SwarmOptions } from "./swarm.ts";

/** None, as by default; each place draws its kind; or this kind everywhere. */
export const DETECTORS = ["none", "random", ...DETECTOR_KINDS] as const;
export type DetectorsChoice = (typeof DETECTORS)[number];

const PLACES = ["leader", "learners", "connections", "sessions"];
/** Of places, in random worlds: servers with a detector must get along with those without. */
const WITHOUT_SHARE = 1 / 6;
const TIMERS_MS = 10;

export class Detectors {
  readonly #world: World;
  readonly #choice: DetectorsChoice;
  /** How long a ping and a write may take when nothing is wrong. With smaller margins a world need never come to rest. */
  readonly #pingMs: number;
  readonly #writeMs: number;

  constructor(world: World, choice: DetectorsChoice, { latencyMs, syncMs, flushDelayMs }: SwarmOptions) {
    this.#world = world;
    this.#choice = choice;
    this.#pingMs = 2 * latencyMs.toMs + TIMERS_MS;
    this.#writeMs = 3 * this.#pingMs + 2 * syncMs.toMs + flushDelayMs;
  }

  /** Lines for the zoo.cfg of one server. */
  ofServer(name: string): string[] {
    return PLACES.flatMap((place) => {
      const text = this.#draw(`${name} for ${place}`, this.#pingMs);
      return text === undefined ? [] : [`failureDetector.${place}=${text}`];
    });
  }

  /** Options for one client. */
  ofClient(name: string): { failureDetector?: DetectorChoice } {
    const text = this.#draw(name, this.#writeMs);
    if (text === undefined) return {};
    const parsed = parseChoice(text);
    invariant("value" in parsed, "what is drawn is a detector");
    return { failureDetector: parsed.value };
  }

  #draw(whose: string, healthyMs: number): string | undefined {
    if (this.#choice === "none") return undefined;
    const dice = this.#world.dice("detectors");
    if (this.#choice === "random" && dice.chance(WITHOUT_SHARE)) return undefined;
    const kind = this.#choice === "random" ? dice.pick(DETECTOR_KINDS) : this.#choice;
    const text = [
      `${kind} marginMs=${healthyMs * dice.pick([1, 1, 2, 16])} warmUp=${dice.pick([1, 3, 10])}`,
      ...(kind === "fixed" ? [] : [`window=${dice.pick([2, 20, 200])}`]),
      ...(kind === "phi" ? [`threshold=${dice.pick([1, 3, 8])}`] : []),
      ...(kind === "histogram" ? [`quantile=${dice.pick([0.5, 0.9, 1])}`] : []),
    ].join(" ");
    this.#world.trace.add("-", "seed", `detector of ${whose}: ${text}`);
    return text;
  }
}
