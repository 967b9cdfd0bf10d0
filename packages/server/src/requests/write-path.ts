import type { Txn, Zxid } from "@vivarium/core/protocol";
import type { AuditTrail } from "../auth/index.ts";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/receive-buffer.ts";
import type { Extensions, StreamPosition } from "../extensions/index.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { DataTree, WriteRequest } from "../tree/index.ts";
import type { PipelineMeter } from "./pipeline-meter.ts";
import type { TrafficMonitor } from "./traffic-monitor.ts";

/** A write request with the owner of its session. */
export interface OwnedWrite extends WriteRequest {
  /** The server that the client is connected to. Null for internal writes, which may act for any session. */
  readonly owner: object | null;
  /** Null unless the write belongs to a write stream. Borrowed for the call to which the write is passed. */
  readonly stream: StreamPosition | null;
}

/**
 * Handles writes according to the server's role: a leader prepares and replicates them, a learner forwards them to the
 * leader.
 */
export interface WritePath {
  /** Submits a write. `WriteHost.applied` is called later. `connection` and `request` are null for internal writes. */
  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void;
  /** Starts a sync. Returns true if it must wait for the leader, or false if it can be answered like a read. */
  sync(connection: ClientConnection, request: PendingRequest): boolean;
  /**
   * An internal sync: calls `done` once this server has applied everything the leader had committed. Absent without a
   * quorum.
   */
  catchUp?(done: () => void): void;
  /** Applies the next slice of the committed transactions that were left for a later turn. Returns false if there is none. */
  applyDeferred?(): boolean;
}

/** The parts of the server that a write path uses. */
export interface WriteHost {
  readonly tree: DataTree;
  readonly stats: ServerStats;
  readonly meter: PipelineMeter;
  /** Null if auditing is disabled. */
  readonly audit: AuditTrail | null;
  /** Null if the protocol extensions are disabled. */
  readonly extensions: Extensions | null;
  readonly dispatcher: {
    readonly traffic: TrafficMonitor | undefined;
    readonly admission: { orphanEnded(request: PendingRequest): void };
    /** Answers a pending request without a transaction, after all earlier requests. */
    answer(connection: ClientConnection, request: PendingRequest, err: number): void;
    /** Called when the leader has answered a sync. */
    synced(connection: ClientConnection, request: PendingRequest): void;
  };
  /**
   * Called after a transaction is applied and before any reply. `connection` is the requesting client, if it is
   * connected to this server.
   */
  applied(txn: Txn, connection: ClientConnection | null): void;
  /** Called after the reply to a pending write is written. */
  answered(connection: ClientConnection, request: PendingRequest, zxid: Zxid): void;
  /** Ends a turn in which transactions were applied or syncs answered. */
  endOfTurn(): void;
}
