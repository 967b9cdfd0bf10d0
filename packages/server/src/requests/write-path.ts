/** The seam at which a write leaves its server's own rooms: decided here and agreed on, or forwarded to the leader. */

import type { Txn, Zxid } from "@vivarium/core/protocol";
import type { AuditTrail } from "../auth/index.ts";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { DataTree, WriteRequest } from "../tree/index.ts";
import type { TrafficWatch } from "./traffic-watch.ts";

/** A write on its way, and who speaks for its session. */
export interface OwnedWrite extends WriteRequest {
  /** Null: the server itself, which may act for any session. */
  readonly owner: object | null;
}

/** Where writes go. */
export interface WritePath {
  /** `WriteHost.applied` follows. `connection` and `request` are null for the server's own writes. */
  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void;
  /** A `sync` that must reach the leader before it is answered; false: it may be answered like a read. */
  sync(connection: ClientConnection, request: PendingRequest): boolean;
  /** The server's own `sync`: calls `done` once it has applied what the leader had committed. Absent without a quorum. */
  catchUp?(done: () => void): void;
}

/** What a path of writes needs of the server whose clients it serves. */
export interface WriteHost {
  readonly tree: DataTree;
  readonly stats: ServerStats;
  /** Null: nothing is audited. */
  readonly audit: AuditTrail | null;
  readonly dispatcher: {
    readonly traffic: TrafficWatch | undefined;
    readonly throttle: { orphanEnded(): void };
    readonly heavyWrites: { release(request: PendingRequest): void };
    /** Answers a pending request, without a transaction, once those before it are answered. */
    answer(connection: ClientConnection, request: PendingRequest, err: number): void;
    /** The leader has answered a sync. */
    synced(connection: ClientConnection, request: PendingRequest): void;
  };
  /** A transaction was applied, before any reply. `connection`: the client that has asked for it, if it is here. */
  applied(txn: Txn, connection: ClientConnection | null): void;
  /** The reply of a pending write is written. */
  answered(connection: ClientConnection, request: PendingRequest, zxid: Zxid): void;
  /** Ends a turn in which transactions were applied or syncs answered. */
  endOfTurn(): void;
}
