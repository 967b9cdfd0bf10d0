import { utf8Read } from "@vivarium/core/jute";
import type { AuthContext, AuthId, AuthProvider } from "../../plugin-api/index.ts";

const KEY_PATH = "/key";
const MAX = 2 ** 31;

/**
 * The "key" scheme: Apache's sample of a provider that reads the tree, kept for compatibility. It offers no security.
 * The node /key holds a number, and a client that sends a multiple of it gets that number as its ID. While the node
 * does not exist, every client authenticates, so that it can be created.
 *
 * @see KeyAuthenticationProvider
 */
export class KeyProvider implements AuthProvider {
  readonly scheme = "key";
  readonly isAuthenticated = true;
  readonly isLiteral = true;

  authenticate(auth: Uint8Array, { dataOf }: AuthContext): AuthId[] | undefined {
    const data = dataOf?.(KEY_PATH);
    if (data === undefined || data === null) return [{ scheme: this.scheme, id: "" }];
    const id = utf8Read(data, 0, data.length);
    const [key, clientKey] = [readInt(id), readInt(utf8Read(auth, 0, auth.length))];
    if (key === undefined || clientKey === undefined || (key !== 0 && clientKey % key !== 0)) return undefined;
    return [{ scheme: this.scheme, id }];
  }

  isValid(): boolean {
    return true;
  }

  matches(id: string, expression: string): boolean {
    return id === expression;
  }

  userName(id: string): string {
    return id;
  }
}

/** Parses like Java's Integer.parseInt. */
function readInt(text: string): number | undefined {
  const value = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
  return value >= -MAX && value < MAX ? value : undefined;
}
