import { poisonFreedMemory } from "@vivarium/core/base";
import { SeededRandom } from "@vivarium/core/runtime";
import { EventLoop } from "./event-loop.ts";
import { Rng } from "./rng.ts";
import { SimNetwork } from "./sim-network.ts";
import { Trace } from "./trace.ts";

/**
 * The names of the random streams. Each purpose has an independent stream, so extra draws from one do not change the
 * others. The names seed the streams: renaming one changes every run.
 */
export type StreamName =
  | "size"
  | "swarm"
  | "inner"
  | "network"
  | "profile"
  | "disk"
  | "crash"
  | "workload"
  | "clock"
  | "programs"
  | "mistake"
  | "restore"
  | "modes"
  | "detectors"
  | "members"
  | "knobs"
  | "files"
  | "zones"
  | "damage"
  | "backup"
  | "disaster"
  | "shutdown"
  | "incidents"
  | "liveness"
  | "losses"
  | "holds"
  | "acks"
  | "firewall"
  | "apache";

/** The environment of a simulation: time, network, randomness and the trace. */
export class Simulation {
  readonly loop = new EventLoop();
  readonly trace: Trace;
  readonly network: SimNetwork;
  readonly seed: number;
  readonly #root: SeededRandom;
  readonly #streams = new Map<StreamName, SeededRandom>();

  constructor(seed: number, print?: (line: string) => void) {
    // Poison freed buffers so that use-after-free fails the tests.
    poisonFreedMemory(true);
    this.seed = seed;
    this.#root = new SeededRandom(seed);
    this.trace = new Trace(this.loop, print);
    this.network = new SimNetwork(this.loop, new Rng(this.stream("network")), this.trace);
  }

  stream(name: StreamName): SeededRandom {
    let stream = this.#streams.get(name);
    if (stream === undefined) {
      stream = this.#root.fork(name);
      this.#streams.set(name, stream);
    }
    return stream;
  }

  rng(name: StreamName): Rng {
    return new Rng(this.stream(name));
  }
}
