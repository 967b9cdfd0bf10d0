import type { Random } from "@vivarium/core/runtime";

/** The resolution of a random fraction. */
const STEPS = 2 ** 30;

/**
 * Draws the choices of a randomized test from a generator.
 *
 * @example
 * const random = new RandomChoices(new SeededRandom(seed));
 * const signal = random.pick(["SIGTERM", "SIGKILL"]);
 */
export class RandomChoices {
  readonly random: Random;

  constructor(random: Random) {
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

  /** @throws RangeError if there is no choice. */
  pick<T>(choices: readonly T[]): T {
    return choices[this.random.int(choices.length)] as T;
  }

  /** Picks an item with a probability that is proportional to its weight. */
  weighted<T>(choices: readonly (readonly [weight: number, item: T])[]): T {
    let left = (this.random.int(STEPS) / STEPS) * choices.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, item] of choices) {
      left -= weight;
      if (left < 0) return item;
    }
    throw new RangeError("weighted: expected a choice with a positive weight");
  }

  /** Returns `count` items created by `make`. */
  list<T>(count: number, make: () => T): T[] {
    return Array.from({ length: count }, make);
  }
}
