/** What one client may take of the gateway: requests in a second, and connections at a time. */
import { isLoopback } from "./callers.ts";

/** 0: no limit. Undefined: 1 000 for other machines, and no limit for this one. */
export interface ShareLimits {
  readonly maxRequestsPerSecond?: number | undefined;
  readonly maxConnectionsPerClient?: number | undefined;
}

const FOR_OTHER_MACHINES = 1000;
const SECOND_MS = 1000;

export class Shares {
  readonly #limits: ShareLimits;
  readonly #connections = new Map<string, number>();
  /** Of this second alone, so that it never knows more clients than can ask in one. */
  readonly #requests = new Map<string, number>();
  #secondEndsMs = 0;

  constructor(limits: ShareLimits) {
    this.#limits = limits;
  }

  /** Counts a request. False: this client has had its share of this second. */
  takeRequest(address: string, nowMs: number): boolean {
    if (nowMs >= this.#secondEndsMs) {
      this.#requests.clear();
      this.#secondEndsMs = nowMs + SECOND_MS;
    }
    return take(this.#requests, address, this.#limits.maxRequestsPerSecond);
  }

  /** Counts a connection until `giveConnection`. False: it is one too many, and is not counted. */
  takeConnection(address: string): boolean {
    return take(this.#connections, address, this.#limits.maxConnectionsPerClient);
  }

  giveConnection(address: string): void {
    const client = clientOf(address);
    const left = (this.#connections.get(client) ?? 0) - 1;
    if (left > 0) this.#connections.set(client, left);
    else this.#connections.delete(client);
  }
}

function take(counts: Map<string, number>, address: string, given: number | undefined): boolean {
  const limit = given ?? (isLoopback(address) ? 0 : FOR_OTHER_MACHINES);
  if (limit === 0) return true;
  const client = clientOf(address);
  const taken = counts.get(client) ?? 0;
  if (taken < limit) counts.set(client, taken + 1);
  return taken < limit;
}

/** One machine may choose the last 64 bits of its IPv6 address as it likes. */
export function clientOf(address: string): string {
  if (!address.includes(":")) return address;
  const [before = [], after = []] = address.split("::").map((half) => half.match(/[^:]+/g) ?? []);
  const zeros = new Array<string>(8 - before.length - after.length).fill("0");
  const network = [...before, ...zeros, ...after].slice(0, 4);
  return network.map((group) => Number.parseInt(group, 16)).join(":");
}
