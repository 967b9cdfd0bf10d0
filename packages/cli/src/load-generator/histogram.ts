const SUB_BITS = 6;
const SUB_BUCKETS = 1 << SUB_BITS;
const MAX_US = 0x7fff_ffff;
const BUCKETS = (31 - SUB_BITS + 1) * SUB_BUCKETS;

function bucketOf(us: number): number {
  if (us < SUB_BUCKETS) return us;
  const exponent = 31 - Math.clz32(us);
  return (exponent - SUB_BITS + 1) * SUB_BUCKETS + ((us >> (exponent - SUB_BITS)) & (SUB_BUCKETS - 1));
}

/** The largest value that falls into a bucket. */
function bucketUpperBound(bucket: number): number {
  const octave = bucket >> SUB_BITS;
  if (octave === 0) return bucket;
  const width = 2 ** (octave - 1);
  return (SUB_BUCKETS + (bucket & (SUB_BUCKETS - 1)) + 1) * width - 1;
}

/**
 * A log-linear histogram of latencies in microseconds. Values up to 63 µs are exact; larger values have a relative
 * error of at most 1/64. Recording takes a few instructions, and memory use is constant.
 */
export class Histogram {
  count = 0;
  /** The exact maximum. */
  maxUs = 0;
  readonly #counts = new Uint32Array(BUCKETS);

  add(us: number): void {
    const clamped = us < 0 ? 0 : us > MAX_US ? MAX_US : us | 0;
    const bucket = bucketOf(clamped);
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
    this.count++;
    if (clamped > this.maxUs) this.maxUs = clamped;
  }

  addAll(other: Histogram): void {
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      this.#counts[bucket] = (this.#counts[bucket] as number) + (other.#counts[bucket] as number);
    }
    this.count += other.count;
    this.maxUs = Math.max(this.maxUs, other.maxUs);
  }

  /** Returns the latency at `quantile` (0 to 1), or 0 if the histogram is empty. */
  percentileUs(quantile: number): number {
    const rank = Math.max(1, Math.ceil(quantile * this.count));
    let seen = 0;
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      seen += this.#counts[bucket] as number;
      if (seen >= rank) return Math.min(bucketUpperBound(bucket), this.maxUs);
    }
    return this.maxUs;
  }
}
