import { createHash } from "node:crypto";
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import { clientKeyOf, type Guest, type InsideNetwork } from "@vivarium/core/runtime";
import { type FeedPool, Feeds } from "./events/feeds.ts";
import { type EvictionPolicy, FairPool } from "./fair-pool.ts";
import { type Caller, guestOf, UNKNOWN_ADDRESS } from "./port/callers.ts";
import { Problem } from "./problem.ts";

export interface AccountsOptions {
  readonly connectString: string;
  readonly client: ClientOptions;
  /** The maximum number of identities with a session, not counting anonymous callers. */
  readonly maxIdentities: number;
  readonly feedPool: FeedPool;
  readonly inside: Inside | undefined;
}

/**
 * The connection to a server in the same process. That server trusts the address and certificate that the gateway
 * reports for a caller.
 */
export interface Inside {
  readonly network: InsideNetwork;
  /**
   * If true, each caller address is a separate identity with its own session. If false, only 127.0.0.1 and ::1 are
   * passed on.
   */
  readonly passesAddresses: boolean;
}

/** Each attempt creates a session on the servers, so credentials that failed are not tried again within this time. */
const RETRY_MS = 5000;
const THIS_MACHINE = ["127.0.0.1", "::1"];

/** The ZooKeeper session and event feeds of one identity. */
export class Account {
  readonly zk: ZooKeeper;
  readonly feeds: Feeds;
  /** The number of requests in flight. */
  users = 0;
  readonly #sinceMs: number;

  constructor(zk: ZooKeeper, feedPool: FeedPool) {
    this.zk = zk;
    this.#sinceMs = zk.ports.clock.monotonicMs();
    this.feeds = new Feeds(zk, feedPool);
  }

  /** Whether the session has failed permanently and the retry delay has passed. */
  get isOver(): boolean {
    const { state, ports } = this.zk;
    return (state === "authFailed" || state === "closed") && ports.clock.monotonicMs() > this.#sinceMs + RETRY_MS;
  }
}

interface Known {
  readonly key: string;
  readonly account: Account;
}

/**
 * Any user name and password is a valid digest identity, so made-up ones cannot be told from real ones. A flood of them
 * replaces its own newest streams, which spares earlier users at the same address.
 */
const EVICTION: EvictionPolicy<Known> = {
  idle: (known) => known.find(({ account }) => account.users === 0 && !account.feeds.isRead),
  surplus: (known) => known.findLast(({ account }) => account.feeds.isRead) ?? known.at(-1),
  own: (known) => known.findLast(({ account }) => account.feeds.isRead),
};

/**
 * Keeps one ZooKeeper session per caller identity. Requests with the same credentials share a session, and so do
 * anonymous requests. The gateway makes no access decisions: the servers enforce the ACLs.
 */
export class Accounts {
  readonly #options: AccountsOptions;
  /** For callers without credentials, by the few addresses that are shared. They are not in the pool. */
  readonly #anonymous = new Map<string, Account>();
  /** By a hash of their credentials. */
  readonly #known = new Map<string, Known>();
  readonly #pool: FairPool<Known>;

  constructor(options: AccountsOptions) {
    this.#options = options;
    this.#pool = new FairPool(options.maxIdentities);
    this.#anonymousAt(options.inside === undefined ? UNKNOWN_ADDRESS : "127.0.0.1");
  }

  /**
   * Returns the account for these credentials. It is not evicted as idle while it has requests in flight.
   * @throws Problem 401 or 503
   */
  of(authorization: string | undefined, caller: Caller): Account {
    const identity = identityOf(authorization);
    const guest = this.#guestOf(caller);
    const isShared = guest.address === UNKNOWN_ADDRESS || THIS_MACHINE.includes(guest.address);
    if (identity === undefined && guest.security === undefined && isShared) return this.#anonymousAt(guest.address);
    const key = createHash("sha256")
      .update(JSON.stringify([identity, guest]))
      .digest("base64");
    const known = this.#known.get(key);
    if (known !== undefined && !known.account.isOver) {
      this.#pool.touch(known);
      return known.account;
    }
    const client = clientKeyOf(caller.address);
    if (known !== undefined) this.#pool.delete(known);
    if (this.#pool.isFull) this.#evictFor(client);
    const added = { key, account: this.#connect(identity, guest) };
    this.#known.set(key, added);
    this.#pool.add(client, added);
    return added.account;
  }

  #anonymousAt(address: string): Account {
    const known = this.#anonymous.get(address);
    if (known !== undefined && !known.isOver) return known;
    const account = this.#connect(undefined, { address, security: undefined });
    this.#anonymous.set(address, account);
    return account;
  }

  /**
   * Opens a session that is not shared with other callers.
   * @throws Problem 401
   */
  openOwn(authorization: string | undefined, caller: Caller, sessionTimeoutMs: number): Account {
    return this.#connect(identityOf(authorization), this.#guestOf(caller), { sessionTimeoutMs, renewSession: false });
  }

  /**
   * Returns the caller's origin as reported to the server. A remote caller never inherits another address, such as
   * 127.0.0.1.
   */
  #guestOf(caller: Caller): Guest {
    const { inside } = this.#options;
    if (inside === undefined) return { address: UNKNOWN_ADDRESS, security: undefined };
    const { address, security } = guestOf(caller);
    if (inside.passesAddresses) return { address, security };
    return {
      address: THIS_MACHINE.includes(address) ? address : UNKNOWN_ADDRESS,
      security: security?.certificate ? security : undefined,
    };
  }

  #evictFor(client: string): void {
    const victim = this.#pool.evictFor(client, EVICTION);
    if (victim === undefined) {
      throw new Problem(503, "Too many different users at a time (gateway.maxIdentities). Try again later.", {
        headers: { "retry-after": "5" },
      });
    }
    this.#known.delete(victim.key);
    void victim.account.zk.close();
  }

  #connect(identity: Identity | undefined, guest: Guest, more: ClientOptions = {}): Account {
    const { connectString, client, feedPool, inside } = this.#options;
    const way = inside === undefined ? {} : { network: inside.network.from(guest) };
    const proven = identity === undefined ? {} : { auth: [identity] };
    return new Account(
      new ZooKeeper(connectString, { renewSession: true, ...client, ...way, ...proven, ...more }),
      feedPool,
    );
  }

  async close(): Promise<void> {
    const all = [...this.#anonymous.values(), ...[...this.#known.values()].map(({ account }) => account)];
    this.#known.clear();
    await Promise.all(all.map(({ zk }) => zk.close()));
  }
}

/** Credentials for a ZooKeeper authentication scheme. */
export interface Identity {
  readonly scheme: "digest" | "token";
  readonly auth: string;
}

/**
 * Parses an `Authorization` header. Returns undefined if there is none.
 * @throws Problem 401 if the header is malformed or unsupported
 */
export function identityOf(authorization: string | undefined): Identity | undefined {
  if (authorization === undefined) return undefined;
  const token = /^bearer +([\w.~+/=-]+)$/i.exec(authorization)?.[1];
  if (token !== undefined) return { scheme: "token", auth: token };
  const credentials = /^basic +([a-z0-9+/=]+)$/i.exec(authorization)?.[1];
  const auth = Buffer.from(credentials ?? "", "base64").toString("utf8");
  if (auth.includes(":")) return { scheme: "digest", auth };
  const detail =
    "Unsupported Authorization header. Send Basic credentials for ZooKeeper's digest scheme, or a Bearer token for its token scheme.";
  throw new Problem(401, detail);
}
