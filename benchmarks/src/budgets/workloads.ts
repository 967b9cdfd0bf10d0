import { type Request, requests } from "./requests.ts";

/**
 * A request pattern that has a budget. It defines what each connection sends in one round. A round is sent in one
 * event-loop turn and ends when all responses have arrived. Pipelined workloads show the cost on a busy server, and
 * sequential workloads show the cost that determines latency.
 */
export interface Workload {
  readonly name: string;
  readonly servers: 1 | 3;
  readonly connections: number;
  /** The number of requests by which the cost of a round is divided. The fan-out workload counts only its setData. */
  readonly requestsPerRound: number;
  /** Number of rounds in one measurement. */
  readonly rounds: number;
  /** Number of packets that a connection receives per round. */
  readonly packets: (connection: number) => number;
  readonly prepare: readonly Request[];
  /** Returns the requests that a connection sends in a round. Round numbers never repeat. */
  readonly sends: (connection: number, round: number) => Request[];
}

const VALUE_BYTES = 1024;
const SMALL_BYTES = 100;
const NODES = 1000;
const CHILDREN = 100;
const WATCHERS = 100;
const OPS = 10;

const node = (index: number): string => `/bench/n${String(index % NODES).padStart(7, "0")}`;
const nodes = (size: number): Request[] => [
  requests.create("/bench", 0),
  ...Array.from({ length: NODES }, (_, index) => requests.create(node(index), size)),
];

interface PipelinedOptions {
  readonly servers?: 1 | 3;
  readonly connections?: number;
  readonly window?: number;
  readonly rounds?: number;
  readonly prepare?: readonly Request[];
}

/**
 * Creates a workload with `window` requests in flight per connection. The callback builds a request from a unique
 * number.
 */
function pipelined(name: string, buildRequest: (number: number) => Request, options: PipelinedOptions = {}): Workload {
  const { servers = 1, connections = 50, window = 20, rounds = 1, prepare = nodes(VALUE_BYTES) } = options;
  return {
    name,
    servers,
    connections,
    requestsPerRound: connections * window,
    rounds,
    prepare,
    packets: () => window,
    sends: (connection, round) => {
      const first = (round * connections + connection) * window;
      return Array.from({ length: window }, (_, index) => buildRequest(first + index));
    },
  };
}

const sequential = { connections: 1, window: 1, rounds: 500 };
const getData = (number: number): Request => requests.getData(node(number));
const setData = (number: number): Request => requests.setData(node(number), VALUE_BYTES);

/** One connection updates a znode. All other connections watch it and set the watch again after each event. */
const fanOut: Workload = {
  name: "setData, 100 watchers",
  servers: 1,
  connections: 1 + WATCHERS,
  requestsPerRound: 1,
  rounds: 20,
  prepare: nodes(SMALL_BYTES),
  packets: (connection) => (connection < WATCHERS ? 2 : 1),
  sends: (connection) =>
    connection < WATCHERS ? [requests.getData(node(0), true)] : [requests.setData(node(0), SMALL_BYTES)],
};

export const workloads: readonly Workload[] = [
  pipelined("ping", () => requests.ping()),
  pipelined("exists", (number) => requests.exists(node(number))),
  pipelined("getData 1 KiB", getData),
  pipelined("getData 1 KiB, serial", getData, sequential),
  pipelined("getChildren of 100", () => requests.getChildren("/bench/parent"), {
    prepare: [
      requests.create("/bench", 0),
      requests.create("/bench/parent", 0),
      ...Array.from({ length: CHILDREN }, (_, index) =>
        requests.create(`/bench/parent/child-${String(index).padStart(4, "0")}`, 0),
      ),
    ],
  }),
  pipelined("setData 1 KiB", setData),
  pipelined("setData 1 KiB, serial", setData, sequential),
  pipelined("create 100 B", (number) => requests.create(`/bench/c${number}`, SMALL_BYTES), { rounds: 5 }),
  pipelined("2:1 reads and sets", (number) => (number % 3 === 2 ? setData(number) : getData(number))),
  pipelined(
    "multi of 10 sets",
    (number) => {
      const paths = Array.from({ length: OPS }, (_, index) => node(number * OPS + index));
      return requests.multiSet(paths, SMALL_BYTES);
    },
    { connections: 10 },
  ),
  fanOut,
  pipelined("setData 1 KiB, 3 servers", setData, { servers: 3, connections: 30 }),
];
