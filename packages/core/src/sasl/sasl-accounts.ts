import type { Random } from "../runtime/index.ts";
import { createVerifier, readVerifier, type ScramVerifier, saltOf } from "./scram-verifier.ts";

const SALT_BYTES = 16;

/** Passwords or SCRAM verifiers by user. */
export type Secrets = Iterable<readonly [user: string, secret: string]>;

export interface Account {
  /**
   * The plain password. If only a SCRAM verifier is stored, this is a random dummy value, so that DIGEST-MD5 always
   * fails.
   */
  readonly password: string;
  readonly scram: ScramVerifier;
}

/**
 * The users that can authenticate with a password. A secret is either the plain password or a SCRAM verifier, which
 * does not let an attacker who reads it log in. A verifier has the format of RFC 5803 and PostgreSQL:
 * `SCRAM-SHA-256$4096:salt$StoredKey:ServerKey`.
 *
 * An unknown user gets a dummy account with a random secret, so that neither responses nor timing reveal which users
 * exist.
 */
export class SaslAccounts {
  readonly #currentSecrets: () => Secrets;
  #secrets: Secrets | undefined;
  #accounts = new Map<string, Account & { readonly secret: string }>();
  /** The secrets that have no account yet. */
  #pending = new Map<string, string>();
  readonly #dummyPassword: string;
  readonly #saltKey: Uint8Array;
  readonly #dummyVerifier: ScramVerifier;

  /** @param currentSecrets returns the password or verifier of each user, in a new object after each change */
  constructor(currentSecrets: () => Secrets, random: Pick<Random, "bytes">) {
    this.#currentSecrets = currentSecrets;
    this.#dummyPassword = Buffer.from(random.bytes(18)).toString("base64");
    this.#saltKey = random.bytes(32);
    this.#dummyVerifier = createVerifier(this.#dummyPassword, random.bytes(SALT_BYTES));
    this.#refresh();
    for (const [user, secret] of this.#pending) this.#create(user, secret);
  }

  /**
   * Returns a user's account. An unknown user gets the same dummy account on each attempt, and no password matches it.
   */
  of(user: string): Account {
    this.#refresh();
    // Hashing a password takes about a millisecond. After a change, each attempt hashes one, whether or not its user
    // exists, so that the server does not pause and the time reveals nothing.
    const secret = this.#pending.get(user);
    const next = secret === undefined ? this.#pending.entries().next().value : ([user, secret] as const);
    if (next !== undefined) this.#create(next[0], next[1]);
    const account = this.#accounts.get(user);
    if (account !== undefined) return account;
    const salt = saltOf(this.#saltKey, user);
    return { password: this.#dummyPassword, scram: { ...this.#dummyVerifier, salt } };
  }

  /** Drops the accounts whose secret has changed or was removed. */
  #refresh(): void {
    const secrets = this.#currentSecrets();
    if (secrets === this.#secrets) return;
    const previous = this.#accounts;
    this.#secrets = secrets;
    this.#accounts = new Map();
    this.#pending = new Map();
    for (const [user, secret] of new Map(secrets)) {
      const account = previous.get(user);
      if (account?.secret === secret) this.#accounts.set(user, account);
      else if (readVerifier(secret) === undefined) this.#pending.set(user, secret);
      else this.#create(user, secret);
    }
  }

  #create(user: string, secret: string): void {
    const verifier = readVerifier(secret);
    this.#pending.delete(user);
    this.#accounts.set(user, {
      secret,
      password: verifier === undefined ? secret : this.#dummyPassword,
      // This is also the salt of an unknown user, so adding or removing a user does not show.
      scram: verifier ?? createVerifier(secret, saltOf(this.#saltKey, user)),
    });
  }
}
