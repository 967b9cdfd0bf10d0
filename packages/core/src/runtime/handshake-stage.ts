import type { Clock, Timer } from "./clock.ts";
import { FairPool } from "./fair-pool.ts";
import type { Handshake } from "./handshake.ts";
import type { LogThrottle } from "./log/index.ts";
import type { Connection } from "./network.ts";

export interface HandshakeLimits {
  /** The maximum number of concurrent handshakes on accepted connections. 0 or less means no limit. */
  readonly maxHandshakes: number;
  /** The maximum number of concurrent handshakes from one address. 0 or less means no limit. */
  readonly maxHandshakesPerAddress: number;
  /** The timeout of a handshake, for both accepted and outgoing connections. */
  readonly handshakeTimeoutMs: number;
  /** A handshake younger than this is not evicted for being slow. A legitimate client finishes within this time. */
  readonly fairHandshakeMs: number;
  /** The names of the settings behind the first two limits, for the log message when clients are refused. */
  readonly raisedBy?: { readonly all: string; readonly perAddress: string };
}

export const DEFAULT_HANDSHAKE_LIMITS: HandshakeLimits = {
  maxHandshakes: 1000,
  maxHandshakesPerAddress: 0,
  handshakeTimeoutMs: 10_000,
  // Enough even over a long-distance link.
  fairHandshakeMs: 1000,
};

/** Counters for the handshakes of accepted connections. */
export interface HandshakeFigures {
  /** Handshakes that did not complete, for any reason. */
  handshakesFailed: number;
  /** The failed handshakes that were refused because of a limit. */
  handshakesRefused: number;
}

export interface HandshakeStageOptions {
  readonly handshake: Handshake;
  readonly limits: HandshakeLimits;
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly figures?: HandshakeFigures;
}

interface UnderWay {
  readonly address: string;
  readonly sinceMs: number;
  readonly timer: Timer;
}

/**
 * Runs the handshakes of one kind of port within limits, so that clients that start a handshake and never finish it use
 * few resources and cannot lock out other clients.
 *
 * At the limit, it evicts a handshake that has taken too long, or else one from an address that holds more than its
 * share (see {@link FairPool}). Otherwise it refuses the new connection, so that a burst of reconnects is served in
 * order.
 */
export class HandshakeStage implements Handshake {
  readonly #options: HandshakeStageOptions;
  /** Accepted connections with a handshake in progress, oldest first. */
  readonly #underWay = new Map<Connection, UnderWay>();
  readonly #perAddress = new Map<string, number>();
  readonly #pool = new FairPool<Connection>();

  constructor(options: HandshakeStageOptions) {
    this.#options = options;
  }

  /** The number of accepted connections with a handshake in progress. */
  get size(): number {
    return this.#underWay.size;
  }

  accept(connection: Connection, onReady: () => void): void {
    const { handshake, figures } = this.#options;
    const problem = this.#makeRoom(connection.remoteAddress);
    if (problem !== null) {
      if (figures !== undefined) figures.handshakesRefused++;
      this.#failed(connection, problem);
      return connection.destroy();
    }
    let isOver = false;
    const peer = connection.remoteAddress;
    connection.onClose = (error) => {
      isOver = true;
      this.#end(connection);
      this.#failed({ remoteAddress: peer }, error && problemOf(error));
    };
    handshake.accept(connection, () => {
      isOver = true;
      this.#end(connection);
      onReady();
    });
    if (!isOver) this.#begin(connection);
  }

  dial(connection: Connection, host: string, onReady: () => void): void {
    const { handshake } = this.#options;
    let timer: Timer | null = null;
    let isReady = false;
    handshake.dial(connection, host, () => {
      isReady = true;
      timer?.cancel();
      onReady();
    });
    if (!isReady) timer = this.#limitTime(connection);
  }

  /** Aborts the handshakes of accepted connections. Outgoing connections are closed by their owners. */
  close(): void {
    for (const [connection, { timer }] of this.#underWay) {
      timer.cancel();
      this.#pool.delete(connection);
      connection.onClose = () => {};
      connection.destroy();
    }
    this.#underWay.clear();
    this.#perAddress.clear();
  }

  #limitTime(connection: Connection): Timer {
    const { clock, limits } = this.#options;
    const { handshakeTimeoutMs } = limits;
    const expire = () => connection.destroy(new Error(`no handshake within ${handshakeTimeoutMs} ms`));
    return clock.setTimer(handshakeTimeoutMs, expire, { background: true });
  }

  #begin(connection: Connection): void {
    const { remoteAddress: address } = connection;
    const sinceMs = this.#options.clock.monotonicMs();
    this.#underWay.set(connection, { address, sinceMs, timer: this.#limitTime(connection) });
    this.#pool.add(connection, address);
    this.#perAddress.set(address, (this.#perAddress.get(address) ?? 0) + 1);
  }

  #end(connection: Connection): void {
    const entry = this.#underWay.get(connection);
    if (entry === undefined) return;
    entry.timer.cancel();
    this.#underWay.delete(connection);
    this.#pool.delete(connection);
    const left = (this.#perAddress.get(entry.address) ?? 1) - 1;
    if (left === 0) this.#perAddress.delete(entry.address);
    else this.#perAddress.set(entry.address, left);
  }

  /**
   * Finds a slot for a new handshake, evicting another if necessary. Returns null on success, or the reason for
   * refusing it.
   */
  #makeRoom(address: string): string | null {
    const { maxHandshakes, maxHandshakesPerAddress, fairHandshakeMs, raisedBy } = this.#options.limits;
    const advice = (setting?: string) =>
      setting === undefined ? "" : `; if these clients are legitimate, raise ${setting}`;
    const fromAddress = this.#perAddress.get(address) ?? 0;
    if (maxHandshakesPerAddress > 0 && fromAddress >= maxHandshakesPerAddress) {
      return `${fromAddress} handshakes from this address are already in progress${advice(raisedBy?.perAddress)}`;
    }
    if (maxHandshakes <= 0 || this.#underWay.size < maxHandshakes) return null;
    const nowMs = this.#options.clock.monotonicMs();
    const isSlow = (one: Connection) => nowMs - (this.#underWay.get(one)?.sinceMs ?? nowMs) >= fairHandshakeMs;
    const victim = this.#pool.evictFor(address, isSlow);
    if (victim === undefined)
      return `${this.#underWay.size} handshakes are already in progress${advice(raisedBy?.all)}`;
    const problem = isSlow(victim)
      ? "the handshake limit is reached, and this handshake was slow"
      : "the handshake limit is reached, and its address has the most handshakes in progress";
    victim.destroy(new Error(problem));
    this.#end(victim);
    return null;
  }

  /** @param problem null if the client simply disconnected, as TCP health checks do */
  #failed({ remoteAddress: client }: Pick<Connection, "remoteAddress">, problem: string | null): void {
    const { log, figures } = this.#options;
    if (figures !== undefined) figures.handshakesFailed++;
    if (problem === null) return;
    log.warn("a connection closed before its handshake completed", { client, problem });
  }
}

/**
 * Describes a handshake error. For OpenSSL errors it extracts the reason, which the message hides among addresses and
 * source locations.
 */
function problemOf(error: Error): string {
  if (!("library" in error && "reason" in error)) return error.message;
  return `TLS failed (${error.reason}): compare versions, cipher suites and trust stores of both ends`;
}
