import type { Random } from "@vivarium/core/runtime";
import { formatHost, type Host } from "./connect-string.ts";

const PROBABILITY_STEPS = 0x1_0000_0000;

/**
 * The servers to try, shuffled per client to balance the load. A round is one attempt at each server.
 *
 * When the list changes, only as many clients move as are needed to keep the load even.
 *
 * @see StaticHostProvider, ZOOKEEPER-1355
 */
export class HostList {
  readonly #random: Random;
  #hosts: Host[] = [];
  #next = 0;
  #current: Host | undefined;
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
  get current(): Host | undefined {
    return this.#current;
  }

  /** The number of servers not yet tried in this round. */
  get untried(): number {
    return Math.max(0, this.#hosts.length - this.#tried);
  }

  /** True when every server has been tried in this round. */
  get isRoundComplete(): boolean {
    return this.untried === 0;
  }

  next(): Host | undefined {
    if (this.#hosts.length === 0) return undefined;
    if (this.isRoundComplete) this.#tried = 0;
    this.#tried++;
    const host = this.#hosts[this.#next % this.#hosts.length];
    this.#next = (this.#next + 1) % this.#hosts.length;
    this.#current = host;
    return host;
  }

  /** Returns a random server other than the current one, or undefined if there is none. */
  candidate(): Host | undefined {
    const others = this.#hosts.filter((host) => host !== this.#current);
    return others.length === 0 ? undefined : others[this.#random.int(others.length)];
  }

  /** Makes this server the target of the next attempt. */
  prefer(host: Host): void {
    const at = this.#hosts.indexOf(host);
    if (at !== -1) this.#next = at;
  }

  connected(): void {
    this.#tried = 0;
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

  #shuffle(hosts: readonly Host[]): Host[] {
    const shuffled = [...hosts];
    for (let i = shuffled.length - 1; i > 0; i--) {
      const j = this.#random.int(i + 1);
      const host = shuffled[i] as Host;
      shuffled[i] = shuffled[j] as Host;
      shuffled[j] = host;
    }
    return shuffled;
  }
}
