import type { Txn } from "@vivarium/core/protocol";
import {
  type Clock,
  type Disk,
  type Handshakes,
  type Network,
  NodeClock,
  NodeDisk,
  NodeNetwork,
  NodeRandom,
  obstacleToReplacing,
  plainHandshakes,
  type Random,
} from "@vivarium/core/runtime";
import { MemoryBudget, type MemoryGauge, NodeMemoryGauge } from "../memory/index.ts";
import type { TrafficMonitor } from "../requests/index.ts";
import type { DamagedDataError } from "../storage/index.ts";
import type { DataTree } from "../tree/index.ts";

/** The worker threads that own the sockets of the client ports. */
export interface IoThreads {
  readonly count: number;
  /** The network on which the client ports listen. */
  readonly network: Network;
  /** Resolves with the cause if a thread fails. Its connections are lost then, and the server must stop. */
  readonly failure: Promise<Error>;
  /** Returns the total time that each thread has been busy. Rejects once the threads have stopped. */
  busyMs(): Promise<readonly number[]>;
  /** Sends the output of ended connections, and stops the threads. It is safe to call more than once. */
  close(): Promise<void>;
}

/** A change of state that the simulator must see when it happens, which polling the status cannot guarantee. */
export type ServerEvent =
  /** The server starts to accept clients. A standalone server has no role and no epoch. */
  | { readonly type: "serving"; readonly role?: "leader" | "follower" | "observer"; readonly epoch?: number }
  /** A term as leader or learner has ended, whether or not the server served in it. */
  | { readonly type: "termEnded" }
  | { readonly type: "membershipActivated" }
  /** The server is about to close a session that has timed out. */
  | { readonly type: "sessionExpired"; readonly sessionId: bigint; readonly isLocal: boolean }
  /** A member stops using its files, and will wait for a leader to copy from. */
  | { readonly type: "damageFound"; readonly error: DamagedDataError };

/** The injected I/O of a server. Tests and the simulator replace its parts. */
export interface ServerEnvironment {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  /** Undefined if the client ports use `network`. The server closes the threads when it stops. */
  readonly ioThreads: IoThreads | undefined;
  /** The network for in-process clients, which need no handshake; undefined if there are none. */
  readonly inProcess: Network | undefined;
  /** The handshakes, such as TLS, that run on new connections. The server closes them when it stops. */
  readonly handshakes: Handshakes;
  readonly disk: Disk;
  /** True if no other program can write to `disk`, so that a starting server need not watch its log. */
  readonly isDiskPrivate?: boolean | undefined;
  /** Finds out why a file on `disk` cannot be replaced, without changing any. Undefined if only a write can show that. */
  readonly obstacleToReplacing: ((file: string) => Promise<string | undefined>) | undefined;
  readonly memory: MemoryGauge;
  /** Every buffer that a client or peer can grow is charged here. The server sets its limit from the configuration. */
  readonly budget: MemoryBudget;
  /** Called for every transaction after the tree has applied it, including during log replay. */
  readonly onApplied: ((txn: Txn, tree: DataTree) => void) | undefined;
  /** Called synchronously for every event. Only the simulator sets it. */
  readonly onEvent: ((event: ServerEvent) => void) | undefined;
  /** Observes individual requests. */
  readonly traffic: TrafficMonitor | undefined;
  /** For tests: replaces the longest time that a rate limit delays a request. */
  readonly maxRateWaitMs?: number | undefined;
}

/** Creates an environment, using the Node.js implementation for each part that is not given. */
export function createEnvironment(overrides: Partial<ServerEnvironment> = {}): ServerEnvironment {
  return {
    clock: overrides.clock ?? new NodeClock(),
    random: overrides.random ?? new NodeRandom(),
    network: overrides.network ?? new NodeNetwork(),
    ioThreads: overrides.ioThreads,
    inProcess: overrides.inProcess,
    handshakes: overrides.handshakes ?? plainHandshakes,
    disk: overrides.disk ?? new NodeDisk(),
    isDiskPrivate: overrides.isDiskPrivate,
    obstacleToReplacing: overrides.obstacleToReplacing ?? (overrides.disk ? undefined : obstacleToReplacing),
    memory: overrides.memory ?? new NodeMemoryGauge(),
    budget: overrides.budget ?? new MemoryBudget(),
    onApplied: overrides.onApplied,
    onEvent: overrides.onEvent,
    traffic: overrides.traffic,
    maxRateWaitMs: overrides.maxRateWaitMs,
  };
}
