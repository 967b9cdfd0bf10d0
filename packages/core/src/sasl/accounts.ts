import type { Random } from "../runtime/index.ts";
import { makeVerifier, readVerifier, type ScramVerifier, saltOf } from "./scram-verifier.ts";

const SALT_BYTES = 16;

export interface Account {
  /** A random dummy value if the plain password is unknown, so that DIGEST-MD5 always fails. */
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
export class Accounts {
  readonly #accounts = new Map<string, Account>();
  readonly #nobodysPassword: string;
  readonly #nobodysKey: Uint8Array;
  readonly #nobodysVerifier: ScramVerifier;

  /** @param secrets the password or verifier of each user. Hashing a password takes about a millisecond. */
  constructor(secrets: Iterable<readonly [user: string, secret: string]>, random: Pick<Random, "bytes">) {
    this.#nobodysPassword = Buffer.from(random.bytes(18)).toString("base64");
    this.#nobodysKey = random.bytes(32);
    this.#nobodysVerifier = makeVerifier(this.#nobodysPassword, random.bytes(SALT_BYTES));
    for (const [user, secret] of secrets) {
      const verifier = readVerifier(secret);
      this.#accounts.set(user, {
        password: verifier === undefined ? secret : this.#nobodysPassword,
        scram: verifier ?? makeVerifier(secret, random.bytes(SALT_BYTES)),
      });
    }
  }

  /**
   * Returns a user's account. An unknown user gets the same dummy account on each attempt, and no password matches it.
   */
  of(user: string): Account {
    const account = this.#accounts.get(user);
    if (account !== undefined) return account;
    const salt = saltOf(this.#nobodysKey, user);
    return { password: this.#nobodysPassword, scram: { ...this.#nobodysVerifier, salt } };
  }
}
