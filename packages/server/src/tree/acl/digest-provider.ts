import { utf8Length, utf8Read, utf8Write } from "@vivarium/core/jute";
import type { AuthId, AuthProvider } from "../../plugin-api/index.ts";

export interface DigestProviderOptions {
  /** Returns a hash in Base64: SHA-1, or the algorithm in `zookeeper.DigestAuthenticationProvider.digestAlg`. */
  hash: (bytes: Uint8Array) => string;
  /** The superuser's ID, "user:hash" (`zookeeper.DigestAuthenticationProvider.superDigest`). */
  superDigest?: string | undefined;
}

/**
 * The "digest" scheme: a client that sends "user:password" gets the ID "user:base64(SHA1(user:password))". There is no
 * user database. Any pair authenticates, and ACLs name the IDs that have access.
 *
 * @see DigestAuthenticationProvider
 */
export class DigestProvider implements AuthProvider {
  readonly scheme = "digest";
  readonly isAuthenticated = true;
  readonly isLiteral = true;
  readonly #hash: (bytes: Uint8Array) => string;
  readonly #superDigest: string | undefined;

  constructor(options: DigestProviderOptions) {
    this.#hash = options.hash;
    this.#superDigest = options.superDigest;
  }

  authenticate(auth: Uint8Array): AuthId[] {
    const id = this.digest(utf8Read(auth, 0, auth.length));
    const userId = { scheme: this.scheme, id };
    return timingSafeEquals(id, this.#superDigest ?? "") ? [{ scheme: "super", id: "" }, userId] : [userId];
  }

  /** The id of "user:password". */
  digest(userAndPassword: string): string {
    const bytes = new Uint8Array(utf8Length(userAndPassword));
    utf8Write(userAndPassword, bytes, 0);
    return `${this.userName(userAndPassword)}:${this.#hash(bytes)}`;
  }

  /** Requires exactly two parts. Trailing colons are ignored, as in Java's String.split. */
  isValid(expression: string): boolean {
    return /^[^:]*:[^:]+:*$/.test(expression);
  }

  matches(id: string, expression: string): boolean {
    return timingSafeEquals(id, expression);
  }

  userName(id: string): string {
    const colon = id.indexOf(":");
    return colon === -1 ? id : id.slice(0, colon);
  }
}

/** Compares in constant time, so that an attacker cannot recover a hash through a timing attack. */
function timingSafeEquals(id: string, expected: string): boolean {
  if (id.length !== expected.length) return false;
  let difference = 0;
  for (let i = 0; i < id.length; i++) difference |= id.charCodeAt(i) ^ expected.charCodeAt(i);
  return difference === 0;
}
