import { readFile } from "node:fs/promises";
import { decodeText, errorMessage } from "@vivarium/core/base";
import { filesVersion } from "@vivarium/core/runtime";
import { createLocalJWKSet, type JSONWebKeySet, type JWTVerifyGetKey } from "jose";

export interface TokenKeysOptions {
  readonly file: string;
  warn(message: string, fields: Record<string, unknown>): void;
}

/**
 * The token issuer's public keys, read from a JWKS file. The file is checked for changes on every token, so key
 * rotation takes effect immediately. If the new file is invalid, a warning is logged and the previous keys stay active.
 */
export class TokenKeys {
  readonly #options: TokenKeysOptions;
  #keys: JWTVerifyGetKey;
  #fileVersion: string;
  /** The file check in progress. Concurrent callers share it, so that a hung disk cannot exhaust the thread pool. */
  #pendingCheck: Promise<void> | null = null;

  private constructor(options: TokenKeysOptions, keys: JWTVerifyGetKey, fileVersion: string) {
    this.#options = options;
    this.#keys = keys;
    this.#fileVersion = fileVersion;
  }

  /** @throws Error if the file is unreadable or invalid */
  static async open(options: TokenKeysOptions): Promise<TokenKeys> {
    const fileVersion = await filesVersion([options.file]);
    return new TokenKeys(options, await readKeys(options.file), fileVersion);
  }

  async current(): Promise<JWTVerifyGetKey> {
    this.#pendingCheck ??= this.#reloadIfChanged().finally(() => (this.#pendingCheck = null));
    await this.#pendingCheck;
    return this.#keys;
  }

  async #reloadIfChanged(): Promise<void> {
    const { file, warn } = this.#options;
    const fileVersion = await filesVersion([file]);
    if (fileVersion === this.#fileVersion) return;
    this.#fileVersion = fileVersion;
    try {
      this.#keys = await readKeys(file);
    } catch (error) {
      const problem = errorMessage(error);
      warn("the token key file changed but cannot be used; keeping the previous keys", { file, problem });
    }
  }
}

async function readKeys(file: string): Promise<JWTVerifyGetKey> {
  try {
    const set: JSONWebKeySet = JSON.parse(decodeText(await readFile(file)));
    const keys = createLocalJWKSet(set);
    if (set.keys.some((key) => "d" in key)) throw new Error("it contains a private key");
    return keys;
  } catch (error) {
    // A SyntaxError quotes its input, and a file configured by mistake may contain a secret.
    throw error instanceof SyntaxError ? new Error("it is not JSON") : error;
  }
}
