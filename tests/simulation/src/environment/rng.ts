import { RandomChoices } from "@vivarium/test-support/random-choices";

/** Durations are multiples of this value, so their floating-point sums are exact in any order. */
const QUANTUM_MS = 1 / 16;
const STEPS = 2 ** 30;

/** Random choices and durations for faults and workloads, drawn from one stream of the seed. */
export class Rng extends RandomChoices {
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
