/**
 * Who may log in by password. A password is written down as it is, or as a SCRAM verifier, from which nobody can log in
 * who finds it: `SCRAM-SHA-256$4096:salt$StoredKey:ServerKey`, the form of RFC 5803 and of PostgreSQL.
 *
 * Strangers get an account too, with a secret that nobody has, so that neither answers nor times tell who exists.
 */
import type { Random } from "../runtime/index.ts";
import { makeVerifier, readVerifier, type ScramVerifier, saltOf } from "./scram-verifier.ts";

const SALT_BYTES = 16;

export interface Account {
  /** Nobody's, where the real one is not known: then DIGEST-MD5 refuses whatever comes. */
  readonly password: string;
  readonly scram: ScramVerifier;
}

export class Accounts {
  readonly #accounts = new Map<string, Account>();
  readonly #nobodysPassword: string;
  readonly #nobodysKey: Uint8Array;
  readonly #nobodysVerifier: ScramVerifier;

  /** `secrets`: passwords or verifiers by user. One password takes about a millisecond. */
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

  /** A stranger's account is the same at each try, and nothing opens it. */
  of(user: string): Account {
    const account = this.#accounts.get(user);
    if (account !== undefined) return account;
    const salt = saltOf(this.#nobodysKey, user);
    return { password: this.#nobodysPassword, scram: { ...this.#nobodysVerifier, salt } };
  }
}
