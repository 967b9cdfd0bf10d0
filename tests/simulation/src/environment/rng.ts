import type { Random, SeededRandom } from "@vivarium/core/runtime";

/** Durations are multiples of this value, so their floating-point sums are exact in any order. */
const QUANTUM_MS = 1 / 16;
const STEPS = 2 ** 30;

/** Random choices and durations for faults and workloads, drawn from one stream of the seed. */
export class Rng {
  readonly random: Random;

  constructor(random: SeededRandom) {
    this.random = random;
  }

  int(below: number): number {
    return this.random.int(below);
  }

  /** Returns a random integer from `from` to `to`, inclusive. */
  between(from: number, to: number): number {
    return from + this.random.int(to - from + 1);
  }

  chance(probability: number): boolean {
    return this.random.int(STEPS) < probability * STEPS;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.int(choices.length)] as T;
  }

  /** A uniformly distributed duration in milliseconds. */
  ms(from: number, to: number): number {
    return quantize(from + ((to - from) * this.random.int(STEPS)) / STEPS);
  }

  /** An exponentially distributed duration with the mean `meanMs`. */
  waitMs(meanMs: number): number {
    const uniform = (this.random.int(STEPS) + 1) / STEPS;
    return quantize(-meanMs * Math.log(uniform));
  }
}

function quantize(ms: number): number {
  return Math.round(ms / QUANTUM_MS) * QUANTUM_MS;
}
