import { RoundRobinQueue, TokenBucket, unreachable } from "@vivarium/core/base";
import { type Clock, clientKeyOf, type Timer } from "@vivarium/core/runtime";
import type { ClientConnection } from "../connections/index.ts";

/** The fixed cost of a packet, added to its size. */
const PACKET_BYTES = 1 << 10;
/**
 * A new identity is compared with the connection's existing ones. Comparing a byte is this many times cheaper than
 * hashing it.
 */
const IDENTITY_DISCOUNT = 8;
/** Each connection may use this much per period without waiting: enough for a login by any mechanism. */
const ALLOWANCE_BYTES = 24 << 10;
const ALLOWANCE_PERIOD_MS = 60_000;
/** How many seconds of the rate may be used at once. */
const BURST_SECONDS = 4;

export interface AuthThrottleOptions {
  /** The rate limit for all connections together; 0 means no limit. */
  readonly bytesPerSecond: number;
  readonly clock: Clock;
  /** Called when a waiting connection may proceed. It must call `admits` again. */
  wake(connection: ClientConnection): void;
  /** Called when a packet has to wait. */
  onDelayed(): void;
}

/**
 * Rate-limits `auth` and SASL packets across all connections. Packets beyond a connection's allowance share one token
 * bucket, which serves client addresses round-robin. No packet is refused, and an ordinary login never waits.
 */
export class AuthThrottle {
  readonly #options: AuthThrottleOptions;
  readonly #allowances = new WeakMap<ClientConnection, { leftBytes: number; untilMs: number }>();
  /** The waiting connections, by client address. */
  readonly #waiting = new RoundRobinQueue<ClientConnection>();
  /** The cost of each waiting connection's next packet. */
  readonly #costs = new WeakMap<ClientConnection, number>();
  /** Connections whose next packet has already been charged. */
  readonly #woken = new WeakSet<ClientConnection>();
  /** One token is one byte. */
  readonly #bucket: TokenBucket;
  #timer: Timer | null = null;

  constructor(options: AuthThrottleOptions) {
    this.#options = options;
    const { bytesPerSecond: perSecond, clock } = options;
    this.#bucket = new TokenBucket({ capacity: BURST_SECONDS * perSecond, perSecond }, clock.monotonicMs());
  }

  /** Whether a packet of this size may be processed now. If not, `wake` is called later. */
  admits(connection: ClientConnection, sizeBytes: number): boolean {
    if (this.#options.bytesPerSecond === 0 || this.#woken.delete(connection)) return true;
    const cost = PACKET_BYTES + sizeBytes + connection.identityBytes / IDENTITY_DISCOUNT;
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#takeAllowance(connection, cost, nowMs)) return true;
    this.#bucket.refill(nowMs);
    if (this.#bucket.tokens > 0 && this.#waiting.isEmpty) {
      this.#bucket.take(cost);
      return true;
    }
    this.#waiting.add(clientKeyOf(connection.socket.remoteAddress), connection);
    this.#costs.set(connection, cost);
    this.#options.onDelayed();
    this.#wakeLater();
    return false;
  }

  /** Removes a closed connection from the queue. */
  forget(connection: ClientConnection): void {
    this.#waiting.delete(clientKeyOf(connection.socket.remoteAddress), connection);
    if (!this.#waiting.isEmpty) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #takeAllowance(connection: ClientConnection, cost: number, nowMs: number): boolean {
    let allowance = this.#allowances.get(connection);
    if (allowance === undefined || nowMs >= allowance.untilMs) {
      allowance = { leftBytes: ALLOWANCE_BYTES, untilMs: nowMs + ALLOWANCE_PERIOD_MS };
      this.#allowances.set(connection, allowance);
    }
    if (cost > allowance.leftBytes) return false;
    allowance.leftBytes -= cost;
    return true;
  }

  #wakeLater(): void {
    if (this.#timer !== null || this.#waiting.isEmpty) return;
    const { clock, bytesPerSecond } = this.#options;
    const delayMs = Math.floor((Math.max(-this.#bucket.tokens, 0) * 1000) / bytesPerSecond) + 1;
    this.#timer = clock.setTimer(delayMs, () => {
      this.#timer = null;
      this.#bucket.refill(clock.monotonicMs());
      while (this.#bucket.tokens > 0) {
        const connection = this.#waiting.shift();
        if (connection === undefined) break;
        this.#bucket.take(this.#costs.get(connection) ?? unreachable("a waiting connection has a cost"));
        this.#woken.add(connection);
        this.#options.wake(connection);
      }
      this.#wakeLater();
    });
  }
}
