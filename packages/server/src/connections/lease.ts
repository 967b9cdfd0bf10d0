import type { LogThrottle } from "@vivarium/core/runtime";
import type { ClientConnection } from "./client-connection.ts";
import { PauseReason } from "./read-control.ts";

export interface LeaseOptions {
  readonly log: LogThrottle;
  /** Processes the connection's input in a later turn. */
  resume(connection: ClientConnection): void;
}

/**
 * The time until which a member with `fastFailover` may take requests from its clients. Every response tells a client
 * that its session will last for another timeout, and the member can keep that promise only under a lease. Without one,
 * the connections that have input wait until it is renewed. See docs/internals/fast-failover.md.
 */
export class Lease {
  readonly #options: LeaseOptions;
  readonly #held = new Set<ClientConnection>();
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaseOptions) {
    this.#options = options;
  }

  /** When the lease ends, in monotonic milliseconds. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /**
   * Pauses the connection if the lease has ended, and returns whether it did.
   * @param nowMs a time after the arrival of the connection's input
   */
  holdsBack(connection: ClientConnection, nowMs: number): boolean {
    if (nowMs < this.#untilMs) return false;
    connection.receiveBuffer.readControl.pause(PauseReason.lease);
    this.#held.add(connection);
    return true;
  }

  /** Extends the lease, and resumes the connections that wait for it. A lease is never shortened. */
  extend(untilMs: number, nowMs: number): void {
    if (untilMs <= Math.max(this.#untilMs, nowMs)) return;
    if (this.#held.size > 0 && Number.isFinite(this.#untilMs)) {
      this.#options.log.warn("clients had to wait because this server's lease had ended (fastFailover)", {
        connections: this.#held.size,
        withoutLeaseMs: Math.round(nowMs - this.#untilMs),
        advice:
          "look for a long transaction, a paused process, a slow network between the servers, or a slow disk on this one",
      });
    }
    this.#untilMs = untilMs;
    for (const connection of this.#held) {
      const { readControl } = connection.receiveBuffer;
      readControl.clear(PauseReason.lease);
      this.#options.resume(connection);
      readControl.resumeIfClear();
    }
    this.#held.clear();
  }

  /** Removes a closed connection. */
  forget(connection: ClientConnection): void {
    this.#held.delete(connection);
  }
}
