export interface ConnectionPoolOptions {
  readonly maxConnections: number;
  /**
   * If true, a new connection is always admitted, even if a busy one must be closed. This is for ports with health
   * checks, which may share an address with an attacker. If false, a client whose connections are all busy is refused
   * instead.
   */
  readonly alwaysAdmits: boolean;
}

/** The connections of one client. Each set is ordered by the time at which its connections became idle or busy. */
interface Client<Connection> {
  readonly key: string;
  readonly idle: Set<Connection>;
  readonly busy: Set<Connection>;
}

const sizeOf = ({ idle, busy }: Client<unknown>): number => idle.size + busy.size;
const oldest = <T>(set: ReadonlySet<T>): T | undefined => set.values().next().value;

/**
 * Decides which connections of an HTTP port stay open when a limit is reached. It does no I/O.
 *
 * A connection is busy from the end of a request to the end of its response, and idle otherwise. A TLS handshake and a
 * request that arrives slowly are idle, so they cannot hold a slot against other connections.
 */
export class ConnectionPool<Connection> {
  readonly #options: ConnectionPoolOptions;
  readonly #clients = new Map<string, Client<Connection>>();
  readonly #owners = new Map<Connection, Client<Connection>>();

  constructor(options: ConnectionPoolOptions) {
    this.#options = options;
  }

  /**
   * Adds an idle connection. A client at its limit loses one of its connections. In a full pool, the client with the
   * most connections loses one.
   *
   * @returns the connection to close, which is no longer in the pool: an older one, or the new one if it is refused
   */
  add(connection: Connection, key: string, maxPerClient: number): Connection | undefined {
    const client = this.#clients.get(key) ?? { key, idle: new Set(), busy: new Set() };
    const isAtLimit = sizeOf(client) >= maxPerClient;
    let victim: Connection | undefined;
    if (isAtLimit || this.#owners.size >= this.#options.maxConnections) {
      victim = isAtLimit ? this.#victimOf(client) : this.#victimFor(client);
      if (victim === undefined) return connection;
      this.remove(victim);
    }
    client.idle.add(connection);
    this.#clients.set(key, client);
    this.#owners.set(connection, client);
    return victim;
  }

  /** Removes and returns a connection as if the pool were full, for when file descriptors run out first. */
  evictFor(key: string): Connection | undefined {
    const victim = this.#victimFor(this.#clients.get(key));
    if (victim !== undefined) this.remove(victim);
    return victim;
  }

  /** Sets a connection's state and makes it the newest in that state. Ignores a connection that is not in the pool. */
  mark(connection: Connection, state: "idle" | "busy"): void {
    const client = this.#owners.get(connection);
    if (client === undefined) return;
    client.idle.delete(connection);
    client.busy.delete(connection);
    client[state].add(connection);
  }

  remove(connection: Connection): void {
    const client = this.#owners.get(connection);
    if (client === undefined) return;
    this.#owners.delete(connection);
    client.idle.delete(connection);
    client.busy.delete(connection);
    if (sizeOf(client) === 0) this.#clients.delete(client.key);
  }

  /**
   * Chooses which of a client's connections to close. With `alwaysAdmits`, it comes from the larger of the idle and
   * busy sets. Otherwise an attacker could keep all but one connection busy, and evict a health check from the same
   * address before its request arrives.
   */
  #victimOf({ idle, busy }: Client<Connection>): Connection | undefined {
    return oldest(this.#options.alwaysAdmits && busy.size > idle.size ? busy : idle);
  }

  #victimFor(requester: Client<Connection> | undefined): Connection | undefined {
    let largest: Client<Connection> | undefined;
    let largestWithIdle: Client<Connection> | undefined;
    for (const client of this.#clients.values()) {
      const size = sizeOf(client);
      if (largest === undefined || size > sizeOf(largest)) largest = client;
      if (client.idle.size > 0 && (largestWithIdle === undefined || size > sizeOf(largestWithIdle))) {
        largestWithIdle = client;
      }
    }
    if (largest === undefined) return undefined;
    if (this.#options.alwaysAdmits) return this.#victimOf(largest);
    const ownSize = requester === undefined ? 0 : sizeOf(requester);
    if (sizeOf(largest) > ownSize + 1) return oldest(largest.idle) ?? oldest(largest.busy);
    // A client never takes a connection from one that has fewer.
    const donor = largestWithIdle !== undefined && sizeOf(largestWithIdle) >= ownSize ? largestWithIdle : undefined;
    return donor && oldest(donor.idle);
  }
}
