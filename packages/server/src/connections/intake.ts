/**
 * What one client has sent: the bytes that are not yet cut into requests, and the requests that are not yet answered, in
 * their order. Whoever takes from here also decides, by `reading`, whether more may come.
 */

import { Fifo } from "@vivarium/core/base";
import { FrameBuffer, SpareMemory } from "@vivarium/core/jute";
import { ErrorCode } from "@vivarium/core/protocol";
import { type Connection, freeMemory } from "@vivarium/core/runtime";
import type { AuditedRequest } from "../auth/index.ts";
import { PendingLoad } from "./pending-load.ts";
import { Reading } from "./reading.ts";

/** A request that has arrived and is not yet answered. */
export interface PendingRequest {
  xid: number;
  type: number;
  receivedMs: number;
  /** For a write that is prepared: nothing more is needed. For a request that waits: its record. */
  frame: RequestFrame | null;
  /** Bytes of the whole request. */
  size: number;
  /** What it counts for among the heavy writes; 0 for nearly all. */
  heavyBytes: number;
  /** The error to answer without doing anything: the throttles have refused it. OK for nearly all. */
  refusal: number;
  /** A sync whose answer from the leader is still to come. */
  isSyncing: boolean;
  /** A write that waits for a sync before it, and is not decided yet. */
  isHeld: boolean;
  /** What the audit log is to say of a write; null for nearly all. */
  audited: AuditedRequest | null;
}

export function newRequest(): PendingRequest {
  return {
    xid: 0,
    type: 0,
    receivedMs: 0,
    frame: null,
    size: 0,
    heavyBytes: 0,
    refusal: ErrorCode.OK,
    isSyncing: false,
    isHeld: false,
    audited: null,
  };
}

/** Where a request's record lies. */
export interface RequestFrame {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** For requests that come in pieces, of all connections. */
const frameMemory = new SpareMemory(16 << 20, freeMemory);

export class Intake {
  readonly reading: Reading;
  readonly frames: FrameBuffer;
  readonly pending = new Fifo<PendingRequest>();
  /** Of the pending requests: syncs that are not answered, and writes that wait for them. */
  syncs = 0;
  heldWrites = 0;
  readonly load = new PendingLoad();
  /** Requests with an xid above 0 that are not yet answered. */
  outstanding = 0;
  /** When the last bytes came, by the monotonic clock: what is read of them later has waited since then. */
  arrivedMs: number;
  /** Set while the connection stands in the list of those whose requests wait for a later turn. */
  isLate = false;
  #hasEnded = false;
  #excusedMs = 0;

  constructor({ socket, maxFrameBytes, nowMs }: { socket: Connection; maxFrameBytes: number; nowMs: number }) {
    this.reading = new Reading(socket);
    this.frames = new FrameBuffer(maxFrameBytes, undefined, frameMemory);
    this.arrivedMs = nowMs;
  }

  /** That nothing was heard of the client until then was the server's doing. */
  excuseUntil(nowMs: number): void {
    this.#excusedMs = nowMs;
  }

  get silentSinceMs(): number {
    return Math.max(this.arrivedMs, this.#excusedMs);
  }

  /** The client will send no more. */
  end(): void {
    this.#hasEnded = true;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }
}
