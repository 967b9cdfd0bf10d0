import { invariant } from "@vivarium/core/base";
import { DETECTOR_KINDS, type DetectorChoice, parseDetectorChoice } from "@vivarium/core/failure-detector";
import type { Simulation } from "../environment/simulation.ts";
import type { SwarmOptions } from "./swarm.ts";

/**
 * The failure detection of a run: Apache's timeouts (the default), `fastFailover` on every server, a random choice for
 * each setting and server, or the same kind of detector everywhere.
 */
export const DETECTORS = ["none", "fastFailover", "random", ...DETECTOR_KINDS] as const;
export type DetectorsChoice = (typeof DETECTORS)[number];

const DETECTOR_TARGETS = ["connections", "sessions"];
/** With "random", the share of settings that get no detector. Servers with and without detectors must interoperate. */
const NO_DETECTOR_SHARE = 1 / 6;
const TIMERS_MS = 10;

/** Chooses failure detectors for the servers and clients of a run, with settings from aggressive to conservative. */
export class Detectors {
  readonly #sim: Simulation;
  readonly #choice: DetectorsChoice;
  /**
   * The longest time that a ping takes without faults. `#writeMs` is the same for a write. These are the smallest
   * detector margins used: with less, a run might never stabilize.
   */
  readonly #pingMs: number;
  readonly #writeMs: number;

  /** @param roundTripMs The longest round trip that the network profile adds. */
  constructor(
    sim: Simulation,
    choice: DetectorsChoice,
    { latencyMs, syncMs, flushDelayMs }: Pick<SwarmOptions, "latencyMs" | "syncMs" | "flushDelayMs">,
    roundTripMs = 0,
  ) {
    this.#sim = sim;
    this.#choice = choice;
    this.#pingMs = roundTripMs + 2 * latencyMs.toMs + TIMERS_MS;
    this.#writeMs = 3 * this.#pingMs + 2 * syncMs.toMs + flushDelayMs;
  }

  /** Whether any server of the run may have `fastFailover`. */
  get hasFastFailover(): boolean {
    return this.#choice === "fastFailover" || this.#choice === "random";
  }

  /** Returns the failure detector lines for the zoo.cfg of one server. */
  ofServer(name: string): string[] {
    const lines = DETECTOR_TARGETS.flatMap((target) => {
      const text = this.#draw(`${name} for ${target}`, this.#pingMs);
      return text === undefined ? [] : [`failureDetector.${target}=${text}`];
    });
    const isFast =
      this.#choice === "random"
        ? !this.#sim.rng("detectors").chance(NO_DETECTOR_SHARE)
        : this.#choice === "fastFailover";
    return isFast ? [...lines, "fastFailover=true"] : lines;
  }

  /** Returns the failure detector option for one client. */
  ofClient(name: string): { failureDetector?: DetectorChoice } {
    const text = this.#draw(name, this.#writeMs);
    if (text === undefined) return {};
    const parsed = parseDetectorChoice(text);
    invariant("value" in parsed, "the generated detector setting is valid");
    return { failureDetector: parsed.value };
  }

  #draw(owner: string, healthyMs: number): string | undefined {
    if (this.#choice === "none" || this.#choice === "fastFailover") return undefined;
    const rng = this.#sim.rng("detectors");
    if (this.#choice === "random" && rng.chance(NO_DETECTOR_SHARE)) return undefined;
    const kind = this.#choice === "random" ? rng.pick(DETECTOR_KINDS) : this.#choice;
    const text = [
      `${kind} marginMs=${healthyMs * rng.pick([1, 1, 2, 16])} warmUp=${rng.pick([1, 3, 10])}`,
      ...(kind === "fixed" ? [] : [`window=${rng.pick([2, 20, 200])}`]),
      ...(kind === "phi" ? [`threshold=${rng.pick([1, 3, 8])}`] : []),
      ...(kind === "histogram" ? [`quantile=${rng.pick([0.5, 0.9, 1])}`] : []),
    ].join(" ");
    this.#sim.trace.add("-", "seed", `detector of ${owner}: ${text}`);
    return text;
  }
}
