import { Reader } from "@vivarium/core/jute";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { OwnedWrite } from "../extensions/index.ts";
import type { Committer } from "./committer.ts";

export type { OwnedWrite };

/** Returns a write that the server makes on its own initiative. */
export function internalWrite(sessionId: bigint, type: number, record: Uint8Array): OwnedWrite {
  return { sessionId, cxid: 0, type, owner: null, stream: null, authInfo: [], reader: new Reader(record) };
}

/**
 * Handles writes according to the server's role: a leader prepares and replicates them, a learner forwards them to the
 * leader.
 */
export interface WritePath {
  /** Submits a write. The committer replies later. `connection` and `request` are null for internal writes. */
  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void;
  /** Starts a sync. Returns true if it must wait for the leader, or false if it can be answered like a read. */
  sync(connection: ClientConnection, request: PendingRequest): boolean;
  /**
   * An internal sync: calls `done` once this server has applied everything the leader had committed. Absent without a
   * quorum.
   */
  catchUp?(done: () => void): void;
}

/** Decides whether a server may start writes now. Every source of writes asks it before it uses the write path. */
export interface WriteGate {
  isOpen(): boolean;
  /** Calls `action` now, or once when the gate opens. Waiting actions keep their order, and end with the term. */
  whenOpen(action: () => void): void;
}

export const OPEN_GATE: WriteGate = { isOpen: () => true, whenOpen: (action) => action() };

/** The parts of the server that a write path uses. */
export interface WriteHost {
  readonly committer: Committer;
  readonly dispatcher: {
    readonly admission: { orphanEnded(request: PendingRequest): void };
    /** Answers a pending request without a transaction, after all earlier requests. */
    answer(connection: ClientConnection, request: PendingRequest, err: number): void;
    /** Called when the leader has answered a sync. */
    synced(connection: ClientConnection, request: PendingRequest): void;
  };
  /** Ends a turn in which syncs were answered. */
  endOfTurn(): void;
}
