/** The `mntr` metrics of all servers at one point in time. */

export interface Counted {
  /** Unix time in milliseconds. */
  readonly timestampMs: number;
  readonly servers: readonly {
    readonly client: string | null;
    readonly id: number | null;
    readonly metrics: Readonly<Record<string, number | string>>;
  }[];
}

/** How a chart series is derived from a metric. */
export type Measure =
  /** The current value. */
  | { readonly now: string }
  /** The increase per second. */
  | { readonly rate: string }
  /** The mean of a summary's observations since the previous sample. */
  | { readonly average: string };

export interface Line {
  readonly name: string;
  /** One value per sample; null if unknown. */
  readonly values: readonly (number | null)[];
}

/** Keeps the most recent metric samples and turns them into time series. */
export class History {
  readonly #limit: number;
  #all: readonly Counted[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(counted: Counted): void {
    if (counted.timestampMs === this.#all.at(-1)?.timestampMs) return;
    this.#all = [...this.#all.slice(1 - this.#limit), counted];
  }

  /** The time of each sample, as Unix time in seconds. */
  get times(): number[] {
    return this.#all.map(({ timestampMs }) => timestampMs / 1000);
  }

  /** Returns one series for each server that appears in any sample. */
  lines(measure: Measure): Line[] {
    const names = new Set(this.#all.flatMap(({ servers }) => servers.map(nameOf)));
    return [...names].sort().map((name) => ({
      name,
      values: this.#all.map((counted, nth) => measured(measure, name, counted, this.#all[nth - 1])),
    }));
  }
}

const nameOf = ({ client, id }: Counted["servers"][number]): string => (id === null ? (client ?? "") : `Server ${id}`);

function measured(measure: Measure, name: string, counted: Counted, before: Counted | undefined): number | null {
  const read = (from: Counted | undefined, metric: string): number | null => {
    const value = from?.servers.find((server) => nameOf(server) === name)?.metrics[metric];
    return typeof value === "number" ? value : null;
  };
  if ("now" in measure) return read(counted, measure.now);
  /** Returns null if the counter has decreased, which means that the server restarted. */
  const growth = (metric: string): number | null => {
    const [now, then] = [read(counted, metric), read(before, metric)];
    return now === null || then === null || now < then ? null : now - then;
  };
  if ("rate" in measure) {
    const grown = growth(measure.rate);
    return grown === null || before === undefined ? null : (grown * 1000) / (counted.timestampMs - before.timestampMs);
  }
  const [count, sum] = [growth(`zk_cnt_${measure.average}`), growth(`zk_sum_${measure.average}`)];
  return count === null || sum === null || count === 0 ? null : sum / count;
}
