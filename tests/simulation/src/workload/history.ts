import type { Stat, Zxid } from "@vivarium/core/protocol";

export type OperationKind =
  "create" | "setData" | "delete" | "multi" | "getData" | "exists" | "getChildren" | "multiRead" | "sync";

/** One part of a multi. */
export interface Part {
  readonly kind: "create" | "setData" | "delete" | "check";
  readonly path: string;
  readonly data: string;
  readonly version: number;
}

/** The arguments of a call. */
export interface Request {
  readonly kind: OperationKind;
  readonly path: string;
  /** The data to write, unique within the run. */
  readonly data: string;
  /** Expected version, -1 for any. */
  readonly version: number;
  readonly sequential: boolean;
  readonly ephemeral: boolean;
  /** The parts of a multi. */
  readonly parts: readonly Part[];
  /** The paths of a multiRead. */
  readonly paths: readonly string[];
  /** The watch that a read sets. */
  readonly watch: WatchRecord | null;
}

export interface ReadResult {
  readonly data: string;
  readonly stat: Stat;
}

/** The outcome of a call: `unknown` may have been applied, `unsent` was not, and `refused` got an error reply. */
export type Outcome = "pending" | "ok" | "refused" | "unknown" | "unsent";

export interface Operation extends Request {
  /** The position among all calls of the run. */
  readonly index: number;
  readonly session: SessionRecord;
  readonly invokedMs: number;
  /** The highest zxid that any client had seen when the call started. */
  readonly maxSeenBefore: Zxid;
  outcome: Outcome;
  /** The protocol error code, if the call failed. */
  code: number;
  returnedMs: number;
  /** The position of this call's return among all returns and watch events of the run. */
  order: number;
  /** The session's connection count when the call returned. */
  connection: number;
  /** The highest zxid that the session had seen when the call returned. */
  lastSeenZxid: Zxid;
  /** The Stat that the call returned. Null if there is none, as for exists on a missing node. */
  stat: Stat | null;
  /** The data that getData returned. */
  returnedData: string;
  children: readonly string[];
  createdPath: string;
  /** The multiRead result for each of `paths`. Null for a missing node. */
  reads: readonly (ReadResult | null)[];
}

export interface WatchRecord {
  readonly kind: "data" | "child" | "exist";
  readonly path: string;
  /** The session's connection count when the watch was requested. */
  readonly connection: number;
  event: WatchEventRecord | null;
  /** The number of events received after the first. It must be 0 for a one-time watch. */
  extraEventCount: number;
}

export interface WatchEventRecord {
  readonly type: string;
  readonly zxid: Zxid | null;
  readonly order: number;
  readonly connection: number;
}

/** A persistent recursive watch, until its session's connection is replaced or the watch is closed. */
export interface SubtreeWatch {
  readonly path: string;
  /** The session's last zxid when it requested the watch. `setAt` is its last zxid when it got the reply. */
  readonly requestedAt: Zxid;
  setAt: Zxid;
  readonly connection: number;
  /** The position among all returns and events at which the watch ended. 0 while it is active. */
  closedOrder: number;
  readonly events: {
    readonly type: string;
    readonly path: string;
    readonly zxid: Zxid | null;
    readonly order: number;
  }[];
}

/** A protected or idempotent write, which the client retries automatically. */
export interface IdempotentWrite {
  readonly index: number;
  readonly kind: "protectedCreate" | "idempotentCreate" | "idempotentSetData";
  readonly session: SessionRecord;
  /** The data to write, unique within the run. */
  readonly data: string;
  /** The node that was written, when the call succeeded. */
  path: string | null;
}

/** One session of one client, from its first connect to its end. */
export interface SessionRecord {
  /** The session's name in traces. For example, "c2.1" is the first session of client c2. */
  readonly name: string;
  /** The session id, or 0n until a server has established the session. */
  id: bigint;
  connections: number;
  readonly operations: Operation[];
  readonly subtreeWatches: SubtreeWatch[];
  /**
   * The nodes created by the session's idempotent creates. `guaranteedDeletes` lists the nodes passed to its guaranteed
   * deletes.
   */
  readonly idempotentlyCreatedPaths: string[];
  readonly guaranteedDeletes: string[];
  /** True once the client has called close. */
  closing: boolean;
  /** False once its client's process has died. */
  alive: boolean;
  /** How much longer the client considers its session guaranteed to last. */
  remainingMs: () => number;
}

/** An interval of simulated time in which a client believed that it held a lock. */
export interface LockInterval {
  readonly session: string;
  readonly path: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** The requests and results of all clients. The checkers read it after the run. */
export class History {
  readonly operations: Operation[] = [];
  readonly idempotentWrites: IdempotentWrite[] = [];
  readonly sessions: SessionRecord[] = [];
  readonly lockIntervals: LockInterval[] = [];
  /** The highest zxid that any client has seen. */
  maxSeen: Zxid = 0;
  #order = 0;

  nextOrder(): number {
    return ++this.#order;
  }
}
