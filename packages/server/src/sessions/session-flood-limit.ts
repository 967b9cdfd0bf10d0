import { clientKeyOf } from "@vivarium/core/runtime";
import type { MemoryBudget } from "../memory/index.ts";

/** The memory that a session uses in the tree, the tracker and the expiry queue. */
const SESSION_BYTES = 512;
/** The per-address limit applies while sessions use more than this fraction of the memory budget. */
const MAX_BUDGET_SHARE = 1 / 4;
/** The number of sessions that one address may open per period while the limit applies. */
const SESSIONS_PER_ADDRESS = 100;

export interface SessionFloodLimitOptions {
  readonly budget: Pick<MemoryBudget, "floorBytes">;
  /** The longest time that a session outlives its connection. */
  readonly periodMs: number;
  /** Sessions that this server knows, with or without a connection. */
  sessionCount(): number;
}

/**
 * Limits the memory used by sessions that clients open and abandon. An existing session cannot be dropped, because its
 * client may be connected to another member. Instead, while sessions use too much memory, new sessions are rate-limited
 * per address.
 */
export class SessionFloodLimit {
  readonly #options: SessionFloodLimitOptions;
  /** Sessions opened in the current period, by address or IPv6 /64. Counted only while the limit applies. */
  readonly #opened = new Map<string, number>();
  #periodEndMs = 0;

  constructor(options: SessionFloodLimitOptions) {
    this.#options = options;
  }

  /** Whether a client at this address may open a new session. */
  admits(address: string, nowMs: number): boolean {
    const { budget, periodMs, sessionCount } = this.#options;
    if (nowMs >= this.#periodEndMs) {
      this.#opened.clear();
      this.#periodEndMs = nowMs + periodMs;
    }
    if (sessionCount() * SESSION_BYTES <= MAX_BUDGET_SHARE * budget.floorBytes) return true;
    const client = clientKeyOf(address);
    const opened = this.#opened.get(client) ?? 0;
    if (opened >= SESSIONS_PER_ADDRESS) return false;
    this.#opened.set(client, opened + 1);
    return true;
  }
}
