import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import { type ClientOptions, NoAuthError, type TlsOptions, ZooKeeper } from "@vivarium/client";
import { type CallerOrigin, type EvictionPolicy, FairPool, type InProcessNetwork } from "@vivarium/core/runtime";
import { type FeedPool, Feeds } from "./events/feeds.ts";
import { type Caller, originOf, UNKNOWN_ADDRESS } from "./http/callers.ts";
import type { OwnMembership } from "./known-membership.ts";
import { Problem } from "./problem.ts";

/** HTTP callers see an expired session in their responses. The listener keeps the client from printing a warning. */
const CLIENT_DEFAULTS: ClientOptions = { onSessionEvent: () => undefined };

export interface AccountsOptions {
  readonly connectString: string;
  readonly client: ClientOptions;
  /** The maximum number of identities with a session, not counting anonymous callers. */
  readonly maxIdentities: number;
  readonly feedPool: FeedPool;
  readonly inProcess: InProcessServer | undefined;
}

/**
 * The connection to a server in the same process. That server trusts the address and certificate that the gateway
 * reports for a caller.
 */
export interface InProcessServer {
  readonly network: InProcessNetwork;
  /**
   * If true, the server sees each caller's address, so each address is a separate identity with its own session. If
   * false, the server sees only the addresses 127.0.0.1 and ::1, and a placeholder for all others.
   */
  readonly passesAddresses: boolean;
  readonly ownMembership?: (() => OwnMembership) | undefined;
  /**
   * Returns the server's client address, and the TLS options with which it can connect to other members. The address is the
   * TLS port if the server has one, so that a caller's credentials are not sent in the clear.
   */
  readonly clientPort?: (() => Promise<{ hosts: string; tls?: TlsOptions }>) | undefined;
}

/** What it takes to open a session with a caller's identity. */
export type Access = Pick<AccountsOptions, "connectString" | "client" | "inProcess">;

/** The minimum time before credentials that failed are tried again. Each attempt creates a session on the servers. */
const RETRY_MS = 5000;
const LOOPBACK_ADDRESSES = ["127.0.0.1", "::1"];

/** The ZooKeeper session and event feeds of one identity. */
export class Account {
  readonly zk: ZooKeeper;
  readonly feeds: Feeds;
  /** The number of requests in flight. */
  activeRequests = 0;
  readonly #sinceMs: number;

  constructor(zk: ZooKeeper, feedPool: FeedPool) {
    this.zk = zk;
    this.#sinceMs = zk.environment.clock.monotonicMs();
    this.feeds = new Feeds(zk, feedPool);
  }

  /** Whether the session has failed permanently and the retry delay has passed. */
  get needsReplacement(): boolean {
    const { state, environment } = this.zk;
    return (state === "authFailed" || state === "closed") && environment.clock.monotonicMs() > this.#sinceMs + RETRY_MS;
  }
}

interface PooledAccount {
  readonly key: string;
  readonly account: Account;
}

/**
 * Chooses the account to evict when the pool is full. Any user name and password is a valid digest identity, so the
 * gateway cannot distinguish fake identities from real ones. During a flood of logins, the newest identities with open
 * streams are evicted first. This protects earlier users at the same address.
 */
const EVICTION: EvictionPolicy<PooledAccount> = {
  isIdle: ({ account }) => account.activeRequests === 0 && !account.feeds.hasReaders,
  surplus: (existing) => existing.findLast(({ account }) => account.feeds.hasReaders) ?? existing.at(-1),
  own: (existing) => existing.findLast(({ account }) => account.feeds.hasReaders),
};

/**
 * Keeps one ZooKeeper session per caller identity. Requests with the same credentials share a session, and so do
 * anonymous requests. The gateway makes no access decisions: the servers enforce the ACLs.
 */
export class Accounts {
  readonly #options: AccountsOptions;
  /**
   * The accounts of callers without credentials, keyed by loopback or placeholder address. They do not count against
   * the pool limit.
   */
  readonly #anonymous = new Map<string, Account>();
  /** The pooled accounts, keyed by a hash of the credentials and origin. */
  readonly #accountsByKey = new Map<string, PooledAccount>();
  readonly #pool = new FairPool<PooledAccount>();

  constructor(options: AccountsOptions) {
    this.#options = options;
    this.#anonymousAt(options.inProcess === undefined ? UNKNOWN_ADDRESS : "127.0.0.1");
  }

  /** The account of remote callers without credentials. */
  get anonymous(): Account {
    return this.#anonymousAt(UNKNOWN_ADDRESS);
  }

  /** How long a ZooKeeper request may take. */
  get requestTimeoutMs(): number | undefined {
    return this.#options.client.requestTimeoutMs;
  }

  /**
   * Returns the account for these credentials. It is not evicted as idle while it has requests in flight.
   * @throws Problem 401 or 503
   */
  of(authorization: string | undefined, caller: Caller): Account {
    const identity = identityOf(authorization);
    const origin = this.#originOf(caller);
    const isShared = origin.address === UNKNOWN_ADDRESS || LOOPBACK_ADDRESSES.includes(origin.address);
    if (identity === undefined && origin.security === undefined && isShared) return this.#anonymousAt(origin.address);
    const key = createHash("sha256")
      .update(JSON.stringify([identity, origin]))
      .digest("base64");
    const existing = this.#accountsByKey.get(key);
    if (existing !== undefined && !existing.account.needsReplacement) {
      this.#pool.touch(existing);
      return existing.account;
    }
    if (existing !== undefined) this.#pool.delete(existing);
    if (this.#pool.size >= this.#options.maxIdentities) this.#evictFor(caller.address);
    const newEntry = { key, account: this.#connect(identity, origin) };
    this.#accountsByKey.set(key, newEntry);
    this.#pool.add(newEntry, caller.address);
    return newEntry.account;
  }

  #anonymousAt(address: string): Account {
    const existing = this.#anonymous.get(address);
    if (existing !== undefined && !existing.needsReplacement) return existing;
    const account = this.#connect(undefined, { address, security: undefined });
    this.#anonymous.set(address, account);
    return account;
  }

  /**
   * Opens a session that is not shared with other callers.
   * @throws Problem 401
   */
  openDedicated(authorization: string | undefined, caller: Caller, sessionTimeoutMs: number): Account {
    return this.#connect(identityOf(authorization), this.#originOf(caller), { sessionTimeoutMs, renewSession: false });
  }

  /** For sessions that the caller of this method opens and closes itself. @throws Problem 401 */
  accessOf(authorization: string | undefined, caller: Caller): Access {
    const { connectString, inProcess } = this.#options;
    const client = this.#clientOptionsOf(identityOf(authorization), this.#originOf(caller));
    return { connectString, client, inProcess };
  }

  /**
   * Returns the caller's origin as reported to the server. A remote caller never inherits another address, such as
   * 127.0.0.1.
   */
  #originOf(caller: Caller): CallerOrigin {
    const { inProcess } = this.#options;
    if (inProcess === undefined) return { address: UNKNOWN_ADDRESS, security: undefined };
    const { address, security } = originOf(caller);
    if (inProcess.passesAddresses) return { address, security };
    return {
      address: LOOPBACK_ADDRESSES.includes(address) ? address : UNKNOWN_ADDRESS,
      security: security?.certificate ? security : undefined,
    };
  }

  #evictFor(address: string): void {
    const victim = this.#pool.evictFor(address, EVICTION);
    if (victim === undefined) {
      throw new Problem(503, "Too many different users at a time. Try again later.", {
        headers: { "retry-after": "5" },
      });
    }
    this.#accountsByKey.delete(victim.key);
    void victim.account.zk.close();
  }

  #connect(identity: Identity | undefined, origin: CallerOrigin, overrides: ClientOptions = {}): Account {
    const { connectString, feedPool } = this.#options;
    const options = { ...this.#clientOptionsOf(identity, origin), ...overrides };
    return new Account(new ZooKeeper(connectString, options), feedPool);
  }

  #clientOptionsOf(identity: Identity | undefined, origin: CallerOrigin): ClientOptions {
    const { client, inProcess } = this.#options;
    const networkOption = inProcess === undefined ? {} : { network: inProcess.network.from(origin) };
    const authOption = identity === undefined ? {} : { auth: [identity] };
    return { ...CLIENT_DEFAULTS, ...client, ...networkOption, ...authOption };
  }

  async close(): Promise<void> {
    const accounts = [...this.#anonymous.values(), ...[...this.#accountsByKey.values()].map(({ account }) => account)];
    this.#accountsByKey.clear();
    await Promise.all(accounts.map(({ zk }) => zk.close()));
  }
}

/**
 * Checks that the servers accept a session's credentials. A server that requires authentication grants a session to any
 * client, and refuses only its first request.
 * @throws ZooKeeperError
 */
export async function checkAdmitted(zk: ZooKeeper): Promise<void> {
  await zk.exists("/").catch((error: unknown) => {
    if (!(error instanceof NoAuthError)) throw error;
  });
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
  const auth = Buffer.from(credentials ?? "", "base64");
  if (isUtf8(auth) && auth.includes(":")) return { scheme: "digest", auth: auth.toString("utf8") };
  const detail =
    "Unsupported Authorization header. Send Basic credentials in UTF-8 for ZooKeeper's digest scheme, or a Bearer token for its token scheme.";
  throw new Problem(401, detail);
}
