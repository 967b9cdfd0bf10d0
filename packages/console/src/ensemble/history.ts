import type { Responses } from "@vivarium/gateway/responses";

/** The `mntr` metrics of all servers at one point in time. */
export type MetricsSample = Omit<Responses["ensemble/metrics"], "problems">;

/** How a chart series is derived from a metric. */
export type Measure =
  /** The current value. */
  | { readonly now: string }
  /** The increase per second. */
  | { readonly rate: string }
  /** The mean of a summary's observations since the previous sample. */
  | { readonly average: string };

export interface Series {
  readonly name: string;
  /** One value per sample; null if unknown. */
  readonly values: readonly (number | null)[];
}

/** Longer than a poll takes while a server hangs. */
const MAX_INTERVAL_MS = 15_000;

/** Keeps the most recent metric samples and turns them into time series. */
export class History {
  readonly #limit: number;
  #samples: readonly MetricsSample[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(sample: MetricsSample): void {
    const lastMs = this.#samples.at(-1)?.timestampMs ?? Number.NaN;
    if (sample.timestampMs === lastMs) return;
    // An empty sample breaks the lines, which would otherwise show values for a time that was not sampled.
    const gap = sample.timestampMs - lastMs > MAX_INTERVAL_MS ? [{ timestampMs: lastMs + 1, servers: [] }] : [];
    this.#samples = [...this.#samples, ...gap, sample].slice(-this.#limit);
  }

  /** The time of each sample, as Unix time in seconds. */
  get times(): number[] {
    return this.#samples.map(({ timestampMs }) => timestampMs / 1000);
  }

  /** Returns one series for each server that appears in any sample. */
  series(measure: Measure): Series[] {
    const names = new Set(this.#samples.flatMap(({ servers }) => servers.map(nameOf)));
    return [...names].sort().map((name) => ({
      name,
      values: this.#samples.map((sample, nth) => measureSample(measure, name, sample, this.#samples[nth - 1])),
    }));
  }
}

const nameOf = ({ client, id }: MetricsSample["servers"][number]): string =>
  id === null ? (client ?? "") : `Server ${id}`;

function measureSample(
  measure: Measure,
  name: string,
  sample: MetricsSample,
  before: MetricsSample | undefined,
): number | null {
  const read = (from: MetricsSample | undefined, metric: string): number | null => {
    const value = from?.servers.find((server) => nameOf(server) === name)?.metrics[metric];
    return typeof value === "number" ? value : null;
  };
  if ("now" in measure) return read(sample, measure.now);
  /**
   * Returns the increase of a counter since the previous sample. Returns null if a value is missing, or if the counter
   * has decreased because the server restarted.
   */
  const growth = (metric: string): number | null => {
    const [now, then] = [read(sample, metric), read(before, metric)];
    return now === null || then === null || now < then ? null : now - then;
  };
  if ("rate" in measure) {
    const increase = growth(measure.rate);
    return increase === null || before === undefined
      ? null
      : (increase * 1000) / (sample.timestampMs - before.timestampMs);
  }
  // The second name of each pair is that of Apache ZooKeeper with its Prometheus provider.
  const count = growth(`zk_cnt_${measure.average}`) ?? growth(`zk_${measure.average}_count`);
  const sum = growth(`zk_sum_${measure.average}`) ?? growth(`zk_${measure.average}_sum`);
  return count === null || sum === null || count === 0 ? null : sum / count;
}
