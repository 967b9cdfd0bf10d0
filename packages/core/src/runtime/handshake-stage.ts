import type { Clock, Timer } from "./clock.ts";
import { reportHandshakeException, runConfinedHandshake } from "./confined-handshake.ts";
import { FairPool, find } from "./fair-pool.ts";
import type { Handshake } from "./handshake.ts";
import { HandshakeProgress } from "./handshake-progress.ts";
import { clientKeyOf } from "./http-client-key.ts";
import type { LogThrottle } from "./log/index.ts";
import type { Connection } from "./network.ts";
import { NewestFirstQueue } from "./newest-first-queue.ts";

export interface HandshakeLimits {
  /** The maximum number of concurrent handshakes on accepted connections. 0 or less means no limit. */
  readonly maxHandshakes: number;
  /** The maximum number of handshakes from one address, including those that wait. 0 or less means no limit. */
  readonly maxHandshakesPerAddress: number;
  /**
   * The maximum number of connections that wait while `maxHandshakes` is reached. If it is 0, none waits, and the
   * time that a handshake is queued in this server counts as the peer's.
   */
  readonly maxWaiting: number;
  /** The timeout of a handshake, for both accepted and outgoing connections. */
  readonly handshakeTimeoutMs: number;
  /**
   * How long a peer may take for its first message before its handshake may be evicted for being slow. Once the server
   * has answered, the peer has half of the timeout, unless its address has several slots and another address gets none.
   */
  readonly fairHandshakeMs: number;
  /** The names of the settings behind the first two limits, for the log message when clients are refused. */
  readonly settingNames?: { readonly all: string; readonly perAddress: string };
}

export const DEFAULT_HANDSHAKE_LIMITS: HandshakeLimits = {
  maxHandshakes: 1000,
  maxHandshakesPerAddress: 0,
  maxWaiting: 0,
  handshakeTimeoutMs: 10_000,
  // One second is enough for a handshake even over a long-distance link.
  fairHandshakeMs: 1000,
};

/** Counters for the handshakes of accepted connections. */
export interface HandshakeMetrics {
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
  readonly metrics?: HandshakeMetrics;
}

/** The share of the slots that is kept for addresses without a handshake in progress, if the others can wait. */
const RESERVED_SHARE = 1 / 10;
/** A connection waits for a slot for at most this many times the timeout of a handshake. */
const WAIT_TIMEOUTS = 3;
/** While connections wait, slow handshakes are looked for at this interval. */
const EVICTION_INTERVAL_MS = 100;

const SLOW = "the handshake limit is reached, and this handshake was slow";
const LARGEST_ADDRESS = "the handshake limit is reached, and its address has the most handshakes in progress";

/** An accepted connection that waits for a slot, or whose handshake is in progress. */
interface Accepted {
  readonly connection: Connection;
  readonly address: string;
  readonly progress: HandshakeProgress;
  /** Null if the connection has not had to wait. */
  readonly slot: PromiseWithResolvers<void> | null;
  timer: Timer | null;
}

/**
 * Runs the handshakes of one kind of port within limits, so that clients that start a handshake and never finish it use
 * few resources and cannot lock out other clients.
 *
 * At the limit, a new connection takes the slot of a handshake whose peer is slow, or else waits, so that a burst
 * of reconnects closes no handshake that the server has paid for. On a port where none may wait, it evicts a handshake from
 * an address that holds more than its share (see {@link FairPool}), or is refused.
 *
 * An exception in a handshake closes only its connection; see {@link runConfinedHandshake}.
 */
export class HandshakeStage implements Handshake {
  readonly #options: HandshakeStageOptions;
  readonly #accepted = new Set<Accepted>();
  readonly #perAddress = new Map<string, number>();
  readonly #running = new FairPool<Accepted>();
  readonly #waiting: NewestFirstQueue<Accepted>;
  #evictionTimer: Timer | null = null;

  constructor(options: HandshakeStageOptions) {
    this.#options = options;
    this.#waiting = new NewestFirstQueue(options.clock);
  }

  /** The number of accepted connections with a handshake in progress, or that wait for one. */
  get size(): number {
    return this.#accepted.size;
  }

  accept(connection: Connection, onReady: () => void): void {
    const { handshake, clock, limits } = this.#options;
    const { remoteAddress: address } = connection;
    const problem = this.#makeSpace(address);
    const progress = new HandshakeProgress(clock.monotonicMs());
    const slot = this.#hasSlotFor(address) ? null : Promise.withResolvers<void>();
    const accepted: Accepted = { connection, address, progress, slot, timer: null };
    if (problem !== null) return this.#refuse(accepted, problem);
    this.#accepted.add(accepted);
    this.#perAddress.set(address, (this.#perAddress.get(address) ?? 0) + 1);
    connection.onClose = (error) => {
      this.#recordFailure(address, error && problemOf(error));
      this.#release(accepted);
    };
    if (limits.maxWaiting > 0) connection.onHandshakeState = (state) => progress.update(state, clock.monotonicMs());
    const start = (confined: Connection, onDone: () => void) => handshake.accept(confined, onDone, slot?.promise);
    this.#run(connection, start, () => {
      // The owner may refuse the connection without installing callbacks, which is not a failed handshake.
      connection.onClose = ignore;
      connection.onHandshakeState = undefined;
      this.#release(accepted);
      onReady();
    });
    if (!this.#accepted.has(accepted)) return;
    if (slot === null) this.#giveSlot(accepted);
    else this.#wait(accepted);
  }

  dial(connection: Connection, host: string, onReady: () => void): void {
    const { handshake } = this.#options;
    let timer: Timer | null = null;
    let isReady = false;
    const start = (confined: Connection, onDone: () => void) => handshake.dial(confined, host, onDone);
    this.#run(connection, start, () => {
      isReady = true;
      timer?.cancel();
      onReady();
    });
    if (!isReady) timer = this.#setTimer(this.#options.limits.handshakeTimeoutMs, () => this.#expire(connection));
  }

  /** Aborts the handshakes of accepted connections. Outgoing connections are closed by their owners. */
  close(): void {
    this.#evictionTimer?.cancel();
    this.#evictionTimer = null;
    for (const accepted of this.#accepted) this.#abort(accepted);
  }

  #run(connection: Connection, start: Handshake["accept"], onReady: () => void): void {
    const { clock, log } = this.#options;
    const onException = (error: Error) => reportHandshakeException(log, connection.remoteAddress, error);
    runConfinedHandshake(connection, { clock, start, onReady, onException });
  }

  #setTimer(delayMs: number, callback: () => void): Timer {
    return this.#options.clock.setTimer(delayMs, callback, { background: true });
  }

  #expire(connection: Connection): void {
    connection.destroy(new Error(`no handshake within ${this.#options.limits.handshakeTimeoutMs} ms`));
  }

  #giveSlot(accepted: Accepted): void {
    const { clock, limits } = this.#options;
    const { connection, progress } = accepted;
    progress.restart(clock.monotonicMs());
    accepted.slot?.resolve();
    accepted.timer?.cancel();
    this.#running.add(accepted, accepted.address);
    accepted.timer = this.#setTimer(limits.handshakeTimeoutMs, () => {
      // The timeout is extended only once, because a peer can keep its input queued.
      const queuedMs = progress.queuedMs(clock.monotonicMs());
      if (queuedMs === 0) this.#expire(connection);
      else accepted.timer = this.#setTimer(queuedMs, () => this.#expire(connection));
    });
  }

  #wait(accepted: Accepted): void {
    const { handshakeTimeoutMs, maxWaiting, settingNames } = this.#options.limits;
    const waitMs = WAIT_TIMEOUTS * handshakeTimeoutMs;
    accepted.timer = this.#setTimer(waitMs, () =>
      this.#refuse(accepted, `its handshake could not start within ${waitMs} ms${advice(settingNames?.all)}`),
    );
    this.#waiting.add(clientKeyOf(accepted.address), accepted);
    this.#startWaiting();
    const surplus = this.#waiting.size > maxWaiting ? this.#waiting.oldestOfLargestAddress() : undefined;
    if (surplus === undefined) return;
    this.#refuse(surplus, `${maxWaiting} connections already wait for their handshakes${advice(settingNames?.all)}`);
  }

  /** Gives free slots, and those of slow handshakes, to waiting connections. */
  #startWaiting(): void {
    while (this.#waiting.size > 0) {
      const next = this.#waiting.shift((address) => this.#hasSlotFor(address));
      if (next !== undefined) this.#giveSlot(next);
      else if (!this.#evict() && !this.#reassignSlot()) {
        this.#evictionTimer ??= this.#setTimer(EVICTION_INTERVAL_MS, () => {
          this.#evictionTimer = null;
          this.#startWaiting();
        });
        return;
      }
    }
  }

  /**
   * Gives an address without a slot one of an address that has several, if that peer has had its fair time.
   * Returns whether it did.
   */
  #reassignSlot(): boolean {
    const { clock, limits } = this.#options;
    const nowMs = clock.monotonicMs();
    const allowed = { unansweredMs: limits.fairHandshakeMs, answeredMs: limits.fairHandshakeMs };
    const isSlow = ({ progress }: Accepted) => progress.isSlow(nowMs, allowed);
    const largest = this.#running.largestClient(isSlow);
    const victim = largest.size > 1 ? find(largest, isSlow) : undefined;
    if (victim === undefined) return false;
    const next = this.#waiting.shift((address) => this.#running.countOf(address) === 0);
    if (next === undefined) return false;
    this.#remove(victim);
    this.#giveSlot(next);
    victim.connection.destroy(new Error(LARGEST_ADDRESS));
    return true;
  }

  #hasSlotFor(address: string): boolean {
    const { maxHandshakes, maxWaiting } = this.#options.limits;
    const freeCount = maxHandshakes - this.#running.size;
    const reservedCount = maxWaiting > 0 ? Math.floor(RESERVED_SHARE * maxHandshakes) : 0;
    return maxHandshakes <= 0 || freeCount > reservedCount || (freeCount > 0 && this.#running.countOf(address) === 0);
  }

  /** Makes space for a new connection to start or to wait. Returns null on success, or the reason for refusing it. */
  #makeSpace(address: string): string | null {
    const { maxHandshakesPerAddress, maxWaiting, settingNames } = this.#options.limits;
    const fromAddress = this.#perAddress.get(address) ?? 0;
    if (maxHandshakesPerAddress > 0 && fromAddress >= maxHandshakesPerAddress) {
      return `${fromAddress} handshakes from this address are already in progress${advice(settingNames?.perAddress)}`;
    }
    if (maxWaiting > 0 || this.#hasSlotFor(address) || this.#evict(address)) return null;
    return `${this.#running.size} handshakes are already in progress${advice(settingNames?.all)}`;
  }

  /** Closes a slow handshake, or else one of an address that has more than `address`, if given. Returns whether there was one. */
  #evict(address?: string): boolean {
    const { clock, limits } = this.#options;
    const nowMs = clock.monotonicMs();
    const allowed = { unansweredMs: limits.fairHandshakeMs, answeredMs: limits.handshakeTimeoutMs / 2 };
    const isSlow = ({ progress }: Accepted) => progress.isSlow(nowMs, allowed);
    const victim =
      address === undefined
        ? find(this.#running.largestClient(isSlow), isSlow)
        : this.#running.evictFor(address, { isIdle: isSlow });
    if (victim === undefined) return false;
    this.#remove(victim);
    victim.connection.destroy(new Error(isSlow(victim) ? SLOW : LARGEST_ADDRESS));
    return true;
  }

  #refuse(accepted: Accepted, problem: string): void {
    const { metrics } = this.#options;
    if (metrics !== undefined) metrics.handshakesRefused++;
    this.#recordFailure(accepted.address, problem);
    this.#abort(accepted);
  }

  #abort(accepted: Accepted): void {
    this.#remove(accepted);
    accepted.connection.onClose = ignore;
    accepted.connection.destroy();
  }

  /** Removes a connection, and passes on its slot if it has one. */
  #release(accepted: Accepted): void {
    const hadSlot = this.#running.has(accepted);
    this.#remove(accepted);
    if (hadSlot) this.#startWaiting();
  }

  #remove(accepted: Accepted): void {
    if (!this.#accepted.delete(accepted)) return;
    const { address, timer } = accepted;
    timer?.cancel();
    this.#running.delete(accepted);
    if (accepted.slot !== null) this.#waiting.delete(clientKeyOf(address), accepted);
    const remainingCount = (this.#perAddress.get(address) ?? 1) - 1;
    if (remainingCount === 0) this.#perAddress.delete(address);
    else this.#perAddress.set(address, remainingCount);
  }

  /**
   * Counts a failed handshake and logs the reason.
   *
   * @param problem null if the client simply disconnected, as TCP health checks do; nothing is logged then
   */
  #recordFailure(client: string, problem: string | null): void {
    const { log, metrics } = this.#options;
    if (metrics !== undefined) metrics.handshakesFailed++;
    if (problem === null) return;
    log.warn("a connection closed before its handshake completed", { client, problem });
  }
}

function ignore(): void {}

function advice(setting: string | undefined): string {
  return setting === undefined ? "" : `; if these clients are legitimate, raise ${setting}`;
}

/**
 * Describes a handshake error. For OpenSSL errors it extracts the reason, which the message hides among addresses and
 * source locations.
 */
function problemOf(error: Error): string {
  if (!("library" in error && "reason" in error)) return error.message;
  return `TLS failed (${error.reason}): compare versions, cipher suites and trust stores of both ends`;
}
