import { type CountName, noCounts } from "./counts.ts";
import { type Allocated, type Allocator, allocatedBy, allocatorsOf } from "./heap-meter.ts";
import { MeasuredCluster, type Regression } from "./measured-cluster.ts";
import { type MetricName, type MetricValues, metrics } from "./metrics.ts";
import { chunkOf } from "./requests.ts";
import type { Workload } from "./workloads.ts";

export interface Measured {
  readonly metrics: MetricValues;
  /** The functions that allocate the most, in bytes per request. */
  readonly allocators: readonly Allocator[];
}

/** Number of warm-up replies and events, enough for V8 to finish optimizing. */
const WARM_UP_PACKETS = 15_000;
/**
 * The number of heap measurements. It is odd so that the median is a measured value. The median excludes rare events
 * such as a hash table resize.
 */
const HEAP_MEASUREMENTS = 5;
const COUNT_MEASUREMENTS = 5;
const ALLOCATORS_SHOWN = 3;

type Work = () => Promise<void>;
type Counted = Record<CountName | "copied", number>;
const countNames = [...(Object.keys(noCounts()) as CountName[]), "copied"] as const;

/**
 * Measures the cost of one workload. Allocations are measured first, without other instrumentation. The counters and
 * the copy meter follow. Must run in a dedicated process started with `vmFlags`.
 */
export async function measure(workload: Workload, regression?: Regression): Promise<Measured> {
  const cluster = await MeasuredCluster.open({ ...workload, regression });
  for (const request of workload.prepare) await cluster.sendRounds([[chunkOf([request])]], [1]);
  const next = measurementFactory(cluster, workload);
  while (cluster.packets < WARM_UP_PACKETS) await next()();

  const allocated = await memoryOf(cluster, next);
  const allocators = await allocatorsOf(next());
  const counted = await countsOf(cluster, next);
  const requests = workload.requestsPerRound * workload.rounds;
  return {
    metrics: inUnits({ ...allocated, ...counted }, requests),
    allocators: allocators
      .slice(0, ALLOCATORS_SHOWN)
      .map(({ where, bytes }) => ({ where, bytes: Math.round(bytes / requests) })),
  };
}

/** Returns a factory. Each call encodes the requests for one measurement and returns a function that sends them. */
function measurementFactory(cluster: MeasuredCluster, { connections, rounds, packets, sends }: Workload): () => Work {
  const connectionIds = Array.from({ length: connections }, (_, connection) => connection);
  const expectedPackets = connectionIds.map(packets);
  let round = 0;
  return () => {
    const chunks = Array.from({ length: rounds }, () => {
      const now = round++;
      return connectionIds.map((connection) => chunkOf(sends(connection, now)));
    });
    return () => cluster.sendRounds(chunks, expectedPackets);
  };
}

async function memoryOf(cluster: MeasuredCluster, next: () => Work): Promise<Allocated> {
  const measured: Allocated[] = [];
  for (let i = 0; i < HEAP_MEASUREMENTS; i++) {
    const before = cluster.counts.turns;
    const active = await allocatedBy(next());
    // Subtract the allocations of the measurement itself and of the idle event loop.
    const idle = await allocatedBy(() => cluster.idle(cluster.counts.turns - before));
    measured.push({ heap: active.heap - idle.heap, buffers: active.buffers - idle.buffers });
  }
  // One buffer often serves many requests, so use the mean instead of the median.
  const buffers = measured.reduce((sum, sample) => sum + sample.buffers, 0) / HEAP_MEASUREMENTS;
  return { heap: median(measured.map(({ heap }) => heap)), buffers };
}

/** Returns the median of each counter, which excludes periodic work such as a once-per-second timer. */
async function countsOf({ counts, copies }: MeasuredCluster, next: () => Work): Promise<Counted> {
  const totals = (): Counted => ({ ...counts, copied: copies.bytes });
  const measured: Counted[] = [];
  copies.start();
  for (let i = 0; i < COUNT_MEASUREMENTS; i++) {
    const work = next();
    const before = totals();
    await work();
    const after = totals();
    measured.push(recordFrom(countNames, (name) => after[name] - before[name]));
  }
  copies.stop();
  return recordFrom(countNames, (name) => median(measured.map((sample) => sample[name])));
}

function inUnits(totals: Readonly<Record<MetricName, number>>, requests: number): MetricValues {
  const values = metrics.map(({ name, per }) => [name, Math.round((totals[name] / requests) * per * 10) / 10]);
  return Object.fromEntries(values) as MetricValues;
}

function recordFrom<K extends string>(names: readonly K[], value: (name: K) => number): Record<K, number> {
  return Object.fromEntries(names.map((name) => [name, value(name)])) as Record<K, number>;
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1] as number;
}
