import type { Random } from "@vivarium/core/runtime";
import { formatHost, type Host } from "./connect-string.ts";

const PROBABILITY_STEPS = 0x1_0000_0000;

/** The server for one connection attempt. */
export interface Target extends Host {
  /**
   * Set once the name has been resolved: the address to try, and then one of the other IP family if there is one. With
   * that fallback, a name such as `localhost` connects at once even if only one family is reachable.
   */
  readonly addresses?: readonly string[];
}

/**
 * The servers to try, shuffled per client to balance the load. A round is one attempt at each address of each server.
 *
 * A name is resolved when its turn comes, in every round. Its other addresses are tried at the end of the round, because
 * they may all belong to one server that hangs.
 *
 * When the list changes, only as many clients move as are needed to keep the load even.
 *
 * @see StaticHostProvider, ZOOKEEPER-1355
 */
export class HostList {
  readonly #random: Random;
  #hosts: Host[] = [];
  #next = 0;
  #current: Target | undefined;
  /** The untried addresses of the names that were resolved in this round. */
  #otherAddresses: Target[] = [];
  /** Whether the current server's name has several addresses. */
  #hasSeveralAddresses = false;
  /** The address of the last connection or abandoned attempt. The client left it for a reason, so it is tried late. */
  #lastAddress: string | undefined;
  #preferredAddress: string | undefined;
  /** Attempts since the round began. */
  #tried = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get size(): number {
    return this.#hosts.length;
  }

  get hosts(): readonly Host[] {
    return this.#hosts;
  }

  /** The most recently tried server. */
  get current(): Target | undefined {
    return this.#current;
  }

  /** The number of servers not yet tried in this round. */
  get untried(): number {
    return Math.max(0, this.#hosts.length - this.#tried) + this.#otherAddresses.length;
  }

  /** True when every server has been tried in this round. */
  get isRoundComplete(): boolean {
    return this.untried === 0;
  }

  next(): Target | undefined {
    if (this.#hosts.length === 0) return undefined;
    if (this.isRoundComplete) this.#tried = 0;
    if (this.#tried >= this.#hosts.length) {
      this.#current = this.#otherAddresses.shift();
      this.#hasSeveralAddresses = true;
      return this.#current;
    }
    this.#tried++;
    this.#hasSeveralAddresses = false;
    const host = this.#hosts[this.#next % this.#hosts.length];
    this.#next = (this.#next + 1) % this.#hosts.length;
    this.#current = host;
    return host;
  }

  /** Takes the addresses of the name that `next` has returned. Returns the one to try now, and keeps the others. */
  expand(host: Host, addresses: readonly string[]): Target {
    const [first = host, ...others] = this.targetsOf(host, addresses);
    this.#current = first;
    this.#hasSeveralAddresses = others.length > 0;
    this.#preferredAddress = undefined;
    // The list may have been replaced during the lookup.
    if (this.#indexOf(host) !== -1) this.#otherAddresses.push(...others);
    return first;
  }

  /**
   * Orders the addresses of a name at random. The resolver's first IP family stays first, so that the client's own
   * address, which `ip` ACLs check, does not vary.
   */
  targetsOf(host: Host, addresses: readonly string[]): Target[] {
    if (addresses.length === 0) return [host];
    const rank = (address: string): number => {
      if (address === this.#preferredAddress) return -1;
      return (isSameFamily(address, addresses[0] ?? "") ? 0 : 2) + (address === this.#lastAddress ? 1 : 0);
    };
    const ordered = this.#shuffle([...new Set(addresses)]).sort((a, b) => rank(a) - rank(b));
    return ordered.map((address) => {
      const fallback = ordered.find((other) => !isSameFamily(address, other));
      return { ...host, addresses: fallback === undefined ? [address] : [address, fallback] };
    });
  }

  /** Returns a random entry that can lead to another server than the current one, or undefined if there is none. */
  candidate(): Host | undefined {
    const isName = this.#current?.addresses !== undefined;
    // A name with one address may have more by now, but other entries are more promising.
    const includesCurrent = this.#hasSeveralAddresses || (isName && this.#hosts.length === 1);
    const skipped = includesCurrent || this.#current === undefined ? -1 : this.#indexOf(this.#current);
    const others = this.#hosts.filter((_, index) => index !== skipped);
    return others.length === 0 ? undefined : others[this.#random.int(others.length)];
  }

  /** Whether the client knows another address than the current one. */
  get hasAlternative(): boolean {
    return this.#hosts.length > 1 || this.#hasSeveralAddresses;
  }

  /**
   * Returns an entry that has another address than the current one. Successive indexes cycle through these entries. The
   * current name comes last, because all of its addresses may belong to one server.
   */
  alternative(index: number): Host | undefined {
    const others = this.#hosts.filter((host) => !isSameHost(host, this.#current));
    if (this.#hasSeveralAddresses) others.push(...this.#hosts.filter((host) => isSameHost(host, this.#current)));
    return others[index % others.length];
  }

  /** Starts a new round, with `target` as the first server and the current server as the last. */
  prefer(target: Target): void {
    const rank = (host: Host): number => (isSameHost(host, target) ? -1 : Number(isSameHost(host, this.#current)));
    this.#hosts = this.#hosts.toSorted((a, b) => rank(a) - rank(b));
    this.#next = 0;
    this.#preferredAddress = target.addresses?.[0];
    this.#startRound();
  }

  #indexOf(host: Host): number {
    return this.#hosts.findIndex((entry) => isSameHost(entry, host));
  }

  connected(): void {
    this.#startRound();
  }

  #startRound(): void {
    this.#tried = 0;
    this.#otherAddresses = [];
    this.#lastAddress = this.#current?.addresses?.[0];
  }

  /** Replaces the list. Returns true if a client connected to `current` should move to another server. */
  update(hosts: readonly Host[]): boolean {
    const oldAddresses = new Set(this.#hosts.map(formatHost));
    const shuffled = this.#shuffle(hosts);
    const current = this.#current === undefined ? undefined : formatHost(this.#current);
    const isCurrentKept = current !== undefined && shuffled.some((host) => formatHost(host) === current);
    const keptHosts = shuffled.filter((host) => oldAddresses.has(formatHost(host)));
    const addedHosts = shuffled.filter((host) => !oldAddresses.has(formatHost(host)));
    this.#hosts = shuffled;
    this.#next = 0;
    this.#tried = 0;
    this.#otherAddresses = [];
    if (current === undefined || oldAddresses.size === 0) return false;
    if (isCurrentKept) {
      // The list grew. Move to a new server with the probability that equalizes the load.
      const shouldMove =
        addedHosts.length > 0 &&
        shuffled.length > oldAddresses.size &&
        this.#chance(1 - oldAddresses.size / shuffled.length);
      if (shouldMove) this.#hosts = [...addedHosts, ...keptHosts];
      return shouldMove;
    }
    const removedCount = oldAddresses.size - keptHosts.length;
    const keptHostProbability =
      (keptHosts.length * (oldAddresses.size - shuffled.length)) / (shuffled.length * removedCount);
    this.#hosts =
      addedHosts.length === 0 || this.#chance(keptHostProbability)
        ? [...keptHosts, ...addedHosts]
        : [...addedHosts, ...keptHosts];
    return true;
  }

  #chance(probability: number): boolean {
    return this.#random.int(PROBABILITY_STEPS) < probability * PROBABILITY_STEPS;
  }

  #shuffle<T>(items: readonly T[]): T[] {
    const shuffled = [...items];
    for (let i = shuffled.length - 1; i > 0; i--) {
      const j = this.#random.int(i + 1);
      const item = shuffled[i] as T;
      shuffled[i] = shuffled[j] as T;
      shuffled[j] = item;
    }
    return shuffled;
  }
}

function isSameHost(a: Host, b: Host | undefined): boolean {
  return a.host === b?.host && a.port === b.port;
}

/** Whether two targets are the same address of the same entry. */
export function isSameTarget(a: Target, b: Target | undefined): boolean {
  return isSameHost(a, b) && a.addresses?.[0] === b?.addresses?.[0];
}

function isSameFamily(a: string, b: string): boolean {
  return a.includes(":") === b.includes(":");
}
