import { SeededRandom } from "../../runtime/index.ts";

/** One heartbeat in a trace generated from a seed and a network model. */
export interface Heartbeat {
  readonly sequence: number;
  readonly sentMs: number;
  readonly arrivedMs: number;
}

/** Returns a uniformly distributed number strictly between 0 and 1. */
type UniformRandom = () => number;
/**
 * A network model. It creates a function that is called for each heartbeat in order and returns its delay, or Infinity
 * if it is lost.
 */
export type Network = (uniform: UniformRandom) => (sentMs: number) => number;

export const LOST = Number.POSITIVE_INFINITY;
const STEPS = 2 ** 32;

export const exponential = (uniform: UniformRandom, mean: number): number => -mean * Math.log(uniform());
export const normal = (uniform: UniformRandom): number =>
  Math.sqrt(exponential(uniform, 2)) * Math.cos(2 * Math.PI * uniform());

/** Sends `count` heartbeats and returns the ones that arrive. They arrive in order, as on a TCP connection. */
export function trace(network: Network, options: { intervalMs: number; count: number; seed: number }): Heartbeat[] {
  const random = new SeededRandom(options.seed);
  const delayOf = network(() => (random.int(STEPS) + 0.5) / STEPS);
  const heartbeats: Heartbeat[] = [];
  let arrivedMs = 0;
  for (let sequence = 0; sequence < options.count; sequence++) {
    const sentMs = sequence * options.intervalMs;
    const delayMs = delayOf(sentMs);
    if (delayMs === LOST) continue;
    arrivedMs = Math.max(arrivedMs, sentMs + Math.max(0, delayMs));
    heartbeats.push({ sequence, sentMs, arrivedMs });
  }
  return heartbeats;
}

/** The network models in benchmarks/detectors/README.md, for one heartbeat per second. */
export const NETWORKS: readonly { name: string; about: string; network: Network }[] = [
  {
    name: "Normal",
    about: "Delays are normally distributed: 100 ms, with a deviation of 20 ms.",
    network: (uniform) => () => 100 + 20 * normal(uniform),
  },
  {
    name: "Heavy tail",
    about: "Delays follow Pareto's law: at least 10 ms, more than a second for one heartbeat in a thousand.",
    network: (uniform) => () => 10 * uniform() ** (-2 / 3),
  },
  {
    name: "Bursts",
    about:
      "Delays are 2 ms on average. About once an hour the network is congested for about five minutes, and they are 300 ms.",
    network: (uniform) => {
      let isCongested = false;
      return () => {
        if (uniform() < (isCongested ? 1 / 300 : 1 / 3600)) isCongested = !isCongested;
        return exponential(uniform, isCongested ? 300 : 2);
      };
    },
  },
  {
    name: "Garbage collection",
    about: "Delays are 2 ms on average. About once a minute the sender stands still for 0.5 to 1.5 seconds.",
    network: (uniform) => {
      let pause = { fromMs: 0, toMs: 0 };
      return (sentMs) => {
        if (sentMs >= pause.toMs) {
          const fromMs = sentMs + 30_000 + 60_000 * uniform();
          pause = { fromMs, toMs: fromMs + 500 + 1000 * uniform() };
        }
        return exponential(uniform, 2) + (sentMs >= pause.fromMs ? pause.toMs - sentMs : 0);
      };
    },
  },
];
