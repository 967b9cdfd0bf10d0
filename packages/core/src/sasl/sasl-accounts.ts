import type { Random } from "../runtime/index.ts";
import { createVerifier, readVerifier, type ScramVerifier, saltOf } from "./scram-verifier.ts";

const SALT_BYTES = 16;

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
  readonly #accounts = new Map<string, Account>();
  readonly #dummyPassword: string;
  readonly #dummySaltKey: Uint8Array;
  readonly #dummyVerifier: ScramVerifier;

  /** @param secrets the password or verifier of each user. Hashing a password takes about a millisecond. */
  constructor(secrets: Iterable<readonly [user: string, secret: string]>, random: Pick<Random, "bytes">) {
    this.#dummyPassword = Buffer.from(random.bytes(18)).toString("base64");
    this.#dummySaltKey = random.bytes(32);
    this.#dummyVerifier = createVerifier(this.#dummyPassword, random.bytes(SALT_BYTES));
    for (const [user, secret] of secrets) {
      const verifier = readVerifier(secret);
      this.#accounts.set(user, {
        password: verifier === undefined ? secret : this.#dummyPassword,
        scram: verifier ?? createVerifier(secret, random.bytes(SALT_BYTES)),
      });
    }
  }

  /**
   * Returns a user's account. An unknown user gets the same dummy account on each attempt, and no password matches it.
   */
  of(user: string): Account {
    const account = this.#accounts.get(user);
    if (account !== undefined) return account;
    const salt = saltOf(this.#dummySaltKey, user);
    return { password: this.#dummyPassword, scram: { ...this.#dummyVerifier, salt } };
  }
}
