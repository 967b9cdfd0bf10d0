/**
 * The public keys of whoever issues tokens, from a file in the format JWKS. Looked at again for each token, so that keys that
 * are exchanged count at once; what cannot be read changes nothing but the log.
 */

import { readFile, stat } from "node:fs/promises";
import { errorMessage } from "@vivarium/core/base";
import { createLocalJWKSet, type JSONWebKeySet, type JWTVerifyGetKey } from "jose";

export interface TokenKeysOptions {
  readonly file: string;
  warn(message: string, fields: Record<string, unknown>): void;
}

export class TokenKeys {
  readonly #options: TokenKeysOptions;
  #keys: JWTVerifyGetKey;
  #seen: string;
  /** However many ask, one looks: a disk that hangs must not take the process's threads. */
  #look: Promise<void> | null = null;

  private constructor(options: TokenKeysOptions, keys: JWTVerifyGetKey, seen: string) {
    this.#options = options;
    this.#keys = keys;
    this.#seen = seen;
  }

  /** @throws Error that says what is wrong with the file */
  static async open(options: TokenKeysOptions): Promise<TokenKeys> {
    const seen = await signatureOf(options.file);
    return new TokenKeys(options, await readKeys(options.file), seen);
  }

  async current(): Promise<JWTVerifyGetKey> {
    this.#look ??= this.#lookAgain().finally(() => (this.#look = null));
    await this.#look;
    return this.#keys;
  }

  async #lookAgain(): Promise<void> {
    const { file, warn } = this.#options;
    const seen = await signatureOf(file);
    if (seen === this.#seen) return;
    this.#seen = seen;
    try {
      this.#keys = await readKeys(file);
    } catch (error) {
      const problem = errorMessage(error);
      warn("the keys for tokens have changed and cannot be used; the old ones stay in force", { file, problem });
    }
  }
}

async function readKeys(file: string): Promise<JWTVerifyGetKey> {
  try {
    const set: JSONWebKeySet = JSON.parse(await readFile(file, "utf8"));
    const keys = createLocalJWKSet(set);
    if (set.keys.some((key) => "d" in key)) throw new Error("it holds a private key");
    return keys;
  } catch (error) {
    // The parser quotes what it has read, and a file that was named by mistake may be a secret.
    throw error instanceof SyntaxError ? new Error("it is not JSON") : error;
  }
}

/** Changes whenever the file does. */
async function signatureOf(file: string): Promise<string> {
  const info = await stat(file).catch(() => null);
  return info === null ? "missing" : `${info.ino} ${info.mtimeMs} ${info.size}`;
}
