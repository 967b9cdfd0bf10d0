import { clientKeyOf } from "@vivarium/core/runtime";
import { isLoopback } from "./callers.ts";

/**
 * The limits per client address. For each limit, 0 means unlimited. The default is 1,000 for remote clients and
 * unlimited for loopback clients.
 */
export interface ClientLimitOptions {
  readonly maxRequestsPerSecond?: number | undefined;
  readonly maxConnectionsPerClient?: number | undefined;
}

const DEFAULT_REMOTE_LIMIT = 1000;
const SECOND_MS = 1000;

/** Per-client limits on the request rate and on concurrent connections. */
export class ClientLimits {
  readonly #limits: ClientLimitOptions;
  /** Request counts for the current second. Clearing the map every second bounds its size. */
  readonly #requests = new Map<string, number>();
  #secondEndsMs = 0;

  constructor(limits: ClientLimitOptions) {
    this.#limits = limits;
  }

  /** Counts a request. Returns false if the client has reached its limit for this second. */
  takeRequest(address: string, nowMs: number): boolean {
    if (nowMs >= this.#secondEndsMs) {
      this.#requests.clear();
      this.#secondEndsMs = nowMs + SECOND_MS;
    }
    return take(this.#requests, address, this.#limits.maxRequestsPerSecond);
  }

  /** The most connections that a client may hold; Infinity for no limit. */
  maxConnectionsOf(address: string): number {
    return limitOf(address, this.#limits.maxConnectionsPerClient) || Number.POSITIVE_INFINITY;
  }
}

const limitOf = (address: string, configured: number | undefined): number =>
  configured ?? (isLoopback(address) ? 0 : DEFAULT_REMOTE_LIMIT);

function take(counts: Map<string, number>, address: string, configured: number | undefined): boolean {
  const limit = limitOf(address, configured);
  if (limit === 0) return true;
  const client = clientKeyOf(address);
  const count = counts.get(client) ?? 0;
  if (count < limit) counts.set(client, count + 1);
  return count < limit;
}
