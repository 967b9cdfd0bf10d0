/** The mean and standard deviation of the most recent samples. Adding a sample takes O(1) time. */
export class SlidingWindow {
  readonly #capacity: number;
  readonly #samples: number[] = [];
  #next = 0;
  #mean = 0;
  /**
   * The sum of squared distances from the mean (Welford's method). Summing the squares of large samples would lose
   * small jitter to rounding.
   */
  #squares = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#samples.length;
  }

  /** The mean of the samples, or 0 if there are none. */
  get mean(): number {
    return this.#mean;
  }

  get deviation(): number {
    return this.#squares > 0 ? Math.sqrt(this.#squares / this.size) : 0;
  }

  /** Adds a sample. Returns the evicted sample if the window was full. */
  add(sample: number): number | undefined {
    const evicted = this.#samples[this.#next];
    this.#samples[this.#next] = sample;
    this.#next = (this.#next + 1) % this.#capacity;
    const meanBefore = this.#mean;
    const replaced = evicted ?? meanBefore;
    this.#mean += (sample - replaced) / this.size;
    this.#squares += (sample - replaced) * (sample - this.#mean + replaced - meanBefore);
    return evicted;
  }
}
