/** The newest samples, their mean and their deviation. Adding one takes the same time however many there are. */
export class SlidingWindow {
  readonly #capacity: number;
  readonly #samples: number[] = [];
  #next = 0;
  #mean = 0;
  /** Of the distances from the mean (Welford): squares of the samples themselves would lose a small jitter of large times. */
  #squares = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#samples.length;
  }

  /** 0 without samples. */
  get mean(): number {
    return this.#mean;
  }

  get deviation(): number {
    return this.#squares > 0 ? Math.sqrt(this.#squares / this.size) : 0;
  }

  /** Returns the sample that is forgotten for it, once the window is full. */
  add(sample: number): number | undefined {
    const forgotten = this.#samples[this.#next];
    this.#samples[this.#next] = sample;
    this.#next = (this.#next + 1) % this.#capacity;
    const meanBefore = this.#mean;
    const replaced = forgotten ?? meanBefore;
    this.#mean += (sample - replaced) / this.size;
    this.#squares += (sample - replaced) * (sample - this.#mean + replaced - meanBefore);
    return forgotten;
  }
}
