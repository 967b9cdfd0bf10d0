/**
 * The handshakes under way on one kind of port, within limits: strangers who begin one and never end it cost little, and
 * do not keep others out. @see Handshake
 *
 * When the stage is full, a handshake that has taken too long yields, or else one of the address that holds more than its
 * share (see {@link FairPool}). Otherwise the new connection is refused, so that a burst of reconnects is served in order.
 */
import type { Clock, Timer } from "./clock.ts";
import { FairPool } from "./fair-pool.ts";
import type { Handshake } from "./handshake.ts";
import type { LogThrottle } from "./log/index.ts";
import type { Connection } from "./network.ts";

export interface HandshakeLimits {
  /** Accepted connections that may shake hands at a time; 0 or less: no limit. */
  readonly maxHandshakes: number;
  /** The same from one address; 0 or less: no limit. */
  readonly maxHandshakesPerAddress: number;
  /** How long one may take, on either side, in milliseconds. */
  readonly handshakeTimeoutMs: number;
  /** One that is younger keeps its place when others want it, in milliseconds: an honest one is through after so long. */
  readonly fairHandshakeMs: number;
  /** The settings behind the first two limits, for an operator whose own clients are refused. */
  readonly raisedBy?: { readonly all: string; readonly perAddress: string };
}

export const DEFAULT_HANDSHAKE_LIMITS: HandshakeLimits = {
  maxHandshakes: 1000,
  maxHandshakesPerAddress: 0,
  handshakeTimeoutMs: 10_000,
  // Even across the world.
  fairHandshakeMs: 1000,
};

/** What is counted of the handshakes of accepted connections. */
export interface HandshakeFigures {
  /** Ended before they were through, whoever was the reason. */
  handshakesFailed: number;
  /** Of those, the ones for which there was no room. */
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

export class HandshakeStage implements Handshake {
  readonly #options: HandshakeStageOptions;
  /** Accepted connections, the oldest first. */
  readonly #underWay = new Map<Connection, UnderWay>();
  readonly #perAddress = new Map<string, number>();
  readonly #pool = new FairPool<Connection>();

  constructor(options: HandshakeStageOptions) {
    this.#options = options;
  }

  /** How many accepted connections shake hands at present. */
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

  /** Ends the handshakes of accepted connections; who dials gives up by itself. */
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

  /** Why there is no room for another one; null when there is, or has been made. */
  #makeRoom(address: string): string | null {
    const { maxHandshakes, maxHandshakesPerAddress, fairHandshakeMs, raisedBy } = this.#options.limits;
    const advice = (setting?: string) => (setting === undefined ? "" : `; if they are yours, raise ${setting}`);
    const fromAddress = this.#perAddress.get(address) ?? 0;
    if (maxHandshakesPerAddress > 0 && fromAddress >= maxHandshakesPerAddress) {
      return `${fromAddress} connections from its address are still shaking hands${advice(raisedBy?.perAddress)}`;
    }
    if (maxHandshakes <= 0 || this.#underWay.size < maxHandshakes) return null;
    const nowMs = this.#options.clock.monotonicMs();
    const isSlow = (one: Connection) => nowMs - (this.#underWay.get(one)?.sinceMs ?? nowMs) >= fairHandshakeMs;
    const victim = this.#pool.evictFor(address, isSlow);
    if (victim === undefined)
      return `${this.#underWay.size} connections are still shaking hands${advice(raisedBy?.all)}`;
    const problem = isSlow(victim)
      ? "its handshake took long, and others need its place"
      : "the handshake limit is reached, and its address has the most handshakes in progress";
    victim.destroy(new Error(problem));
    this.#end(victim);
    return null;
  }

  /** @param problem null when it just went, as those do who only look whether a port is open */
  #failed({ remoteAddress: client }: Pick<Connection, "remoteAddress">, problem: string | null): void {
    const { log, figures } = this.#options;
    if (figures !== undefined) figures.handshakesFailed++;
    if (problem === null) return;
    log.warn("a connection ended before its handshake was through", { client, problem });
  }
}

/** OpenSSL's message buries its reason between addresses and lines of its source. */
function problemOf(error: Error): string {
  if (!("library" in error && "reason" in error)) return error.message;
  return `TLS failed (${error.reason}): compare versions, cipher suites and trust stores of both ends`;
}
