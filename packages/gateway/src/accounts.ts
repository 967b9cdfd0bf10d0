/**
 * One session with ZooKeeper for each identity that asks: requests with the same credentials share it, those without any
 * share another. ZooKeeper itself judges what they may do.
 */

import { createHash } from "node:crypto";
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import type { Guest, InsideNetwork } from "@vivarium/runtime";
import { Feeds, type Seats } from "./events/feeds.ts";
import { Problem } from "./problem.ts";

export interface AccountsOptions {
  readonly connectString: string;
  readonly client: ClientOptions;
  /** Identities at a time, beside those who prove none. */
  readonly maxIdentities: number;
  /** For readers of live events. */
  readonly seats: Seats;
  readonly inside: Inside | undefined;
}

/** The way into a server of this process, which takes the gateway's word for a caller's certificate and address. */
export interface Inside {
  readonly network: InsideNetwork;
  /** True: each address is an identity, with a session of its own. False: all come from this machine. */
  readonly passesAddresses: boolean;
}

/** Each try costs the servers a session: who insists on a bad token is refused here meanwhile. */
const RETRY_MS = 5000;
const THIS_MACHINE: Guest = { address: "127.0.0.1", security: undefined };

/** Somebody's session. */
export class Account {
  readonly zk: ZooKeeper;
  readonly feeds: Feeds;
  /** Requests under way. */
  users = 0;
  readonly #sinceMs: number;

  constructor(zk: ZooKeeper, seats: Seats) {
    this.zk = zk;
    this.#sinceMs = zk.ports.clock.monotonicMs();
    this.feeds = new Feeds(zk, seats);
  }

  /** True: it will never have a session again, and it is time for another try. */
  get isOver(): boolean {
    const { state, ports } = this.zk;
    return (state === "authFailed" || state === "closed") && ports.clock.monotonicMs() > this.#sinceMs + RETRY_MS;
  }
}

export class Accounts {
  readonly #options: AccountsOptions;
  #anonymous: Account;
  /** By a hash of their credentials; the one that was used last is the last. */
  readonly #known = new Map<string, Account>();

  constructor(options: AccountsOptions) {
    this.#options = options;
    this.#anonymous = this.#connect(undefined, THIS_MACHINE);
  }

  /** The session of whoever sent this header; it stays while it has `users`. @throws Problem 401 or 503 */
  of(authorization: string | undefined, caller: Guest): Account {
    const identity = identityOf(authorization);
    const guest = this.#guestOf(caller);
    if (identity === undefined && guest === THIS_MACHINE) {
      if (this.#anonymous.isOver) this.#anonymous = this.#connect(undefined, guest);
      return this.#anonymous;
    }
    const key = createHash("sha256")
      .update(JSON.stringify([identity, guest]))
      .digest("base64");
    const known = this.#known.get(key);
    this.#known.delete(key);
    if (this.#known.size >= this.#options.maxIdentities) this.#dismissOne();
    const account = known === undefined || known.isOver ? this.#connect(identity, guest) : known;
    this.#known.set(key, account);
    return account;
  }

  /** A session that nobody shares. @throws Problem 401 */
  openOwn(authorization: string | undefined, caller: Guest, sessionTimeoutMs: number): Account {
    return this.#connect(identityOf(authorization), this.#guestOf(caller), { sessionTimeoutMs, renewSession: false });
  }

  /** As much of a caller as the server is told. */
  #guestOf({ address, security }: Guest): Guest {
    const { inside } = this.#options;
    if (inside?.passesAddresses === true) return { address, security };
    return inside !== undefined && security?.certificate ? { ...THIS_MACHINE, security } : THIS_MACHINE;
  }

  #dismissOne(): void {
    for (const [key, account] of this.#known) {
      if (account.users > 0 || account.feeds.isRead) continue;
      this.#known.delete(key);
      void account.zk.close();
      return;
    }
    throw new Problem(503, "Too many different users at a time (gateway.maxIdentities). Try again later.", {
      headers: { "retry-after": "5" },
    });
  }

  #connect(identity: Identity | undefined, guest: Guest, more: ClientOptions = {}): Account {
    const { connectString, client, seats, inside } = this.#options;
    const way = inside === undefined ? {} : { network: inside.network.from(guest) };
    const proven = identity === undefined ? {} : { auth: [identity] };
    return new Account(
      new ZooKeeper(connectString, { renewSession: true, ...client, ...way, ...proven, ...more }),
      seats,
    );
  }

  async close(): Promise<void> {
    const all = [this.#anonymous, ...this.#known.values()];
    this.#known.clear();
    await Promise.all(all.map(({ zk }) => zk.close()));
  }
}

/** What is proven to ZooKeeper, and by which of its schemes. */
export interface Identity {
  readonly scheme: "digest" | "token";
  readonly auth: string;
}

/** Undefined for who proves nothing. */
export function identityOf(authorization: string | undefined): Identity | undefined {
  if (authorization === undefined) return undefined;
  const token = /^bearer +([\w.~+/=-]+)$/i.exec(authorization)?.[1];
  if (token !== undefined) return { scheme: "token", auth: token };
  const credentials = /^basic +([a-z0-9+/=]+)$/i.exec(authorization)?.[1];
  const auth = Buffer.from(credentials ?? "", "base64").toString("utf8");
  if (auth.includes(":")) return { scheme: "digest", auth };
  const detail =
    "Only Basic credentials, user and password of ZooKeeper's scheme digest, and Bearer tokens of its scheme token are understood.";
  throw new Problem(401, detail);
}
