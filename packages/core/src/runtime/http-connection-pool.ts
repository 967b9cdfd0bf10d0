import { FairPool, find } from "./fair-pool.ts";

export interface ConnectionPoolOptions {
  readonly maxConnections: number;
  /**
   * If true, a new connection is always admitted, even if a busy one must be closed. This is for ports with health
   * checks, which may share an address with an attacker. If false, a client whose connections are all busy is refused
   * instead.
   */
  readonly alwaysAdmits: boolean;
}

/**
 * Decides which connections of an HTTP port stay open when a limit is reached. It does no I/O.
 *
 * A connection is busy from the end of a request to the end of its response, and idle otherwise. A TLS handshake and a
 * request that arrives slowly are idle, so they cannot hold a slot against other connections.
 *
 * It does not use {@link FairPool.evictFor}, which prefers any idle entry. A connection here is idle from its first
 * moment, so an attacker could then evict every other client before its request arrives.
 */
export class ConnectionPool<Connection> {
  readonly #options: ConnectionPoolOptions;
  /** Each client's connections are ordered by the time at which they became idle or busy. */
  readonly #pool = new FairPool<Connection>();
  readonly #busy = new Set<Connection>();
  readonly #isIdle = (connection: Connection): boolean => !this.#busy.has(connection);

  constructor(options: ConnectionPoolOptions) {
    this.#options = options;
  }

  /**
   * Adds an idle connection. A client at its limit loses one of its connections. In a full pool, the client with the
   * most connections loses one.
   *
   * @returns the connection to close, which is no longer in the pool: an older one, or the new one if it is refused
   */
  add(connection: Connection, address: string, maxPerClient: number): Connection | undefined {
    const isAtLimit = this.#pool.countOf(address) >= maxPerClient;
    let victim: Connection | undefined;
    if (isAtLimit || this.#pool.size >= this.#options.maxConnections) {
      victim = isAtLimit ? this.#victimOf(this.#pool.entriesOf(address)) : this.#victimFor(address);
      if (victim === undefined) return connection;
      this.remove(victim);
    }
    this.#pool.add(connection, address);
    return victim;
  }

  /** Removes and returns a connection as if the pool were full, for when file descriptors run out first. */
  evictFor(address: string): Connection | undefined {
    const victim = this.#victimFor(address);
    if (victim !== undefined) this.remove(victim);
    return victim;
  }

  /** Sets a connection's state and makes it the newest in that state. Ignores a connection that is not in the pool. */
  mark(connection: Connection, state: "idle" | "busy"): void {
    if (!this.#pool.has(connection)) return;
    this.#pool.touch(connection);
    if (state === "busy") this.#busy.add(connection);
    else this.#busy.delete(connection);
  }

  remove(connection: Connection): void {
    this.#pool.delete(connection);
    this.#busy.delete(connection);
  }

  /**
   * Chooses which of a client's connections to close. With `alwaysAdmits`, it comes from the larger of the idle and
   * busy sets. Otherwise an attacker could keep all but one connection busy, and evict a health check from the same
   * address before its request arrives.
   */
  #victimOf(connections: readonly Connection[]): Connection | undefined {
    const idle = connections.filter(this.#isIdle);
    const takesBusy = this.#options.alwaysAdmits && connections.length > 2 * idle.length;
    return takesBusy ? connections.find((connection) => this.#busy.has(connection)) : idle[0];
  }

  #victimFor(address: string): Connection | undefined {
    const largest = this.#pool.largestClient();
    if (this.#options.alwaysAdmits) return this.#victimOf([...largest]);
    const ownCount = this.#pool.countOf(address);
    if (largest.size > ownCount + 1) return find(largest, this.#isIdle) ?? largest.values().next().value;
    // A client never takes a connection from one that has fewer.
    const donor = this.#pool.largestClient(this.#isIdle);
    return donor.size >= ownCount ? find(donor, this.#isIdle) : undefined;
  }
}
