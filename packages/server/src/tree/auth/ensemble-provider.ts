/**
 * "ensemble": a client says which ensemble it looks for, and one that has come to another is turned away, to try the next
 * address. It proves nothing, and no ACL can name it. @see EnsembleAuthenticationProvider
 */
import { utf8Read } from "@vivarium/core/jute";
import type { Id } from "@vivarium/core/protocol";
import type { AuthProvider } from "./auth-provider.ts";

export class EnsembleProvider implements AuthProvider {
  readonly scheme = "ensemble";
  readonly isAuthenticated = false;
  readonly #names: ReadonlySet<string>;

  /** `names`: this ensemble's own, `zookeeper.ensembleAuthName`; with none, everybody is welcome. */
  constructor(names: Iterable<string>) {
    this.#names = new Set(names);
  }

  turnsAway(auth: Uint8Array): boolean {
    return auth.length > 0 && this.#names.size > 0 && !this.#names.has(utf8Read(auth, 0, auth.length));
  }

  authenticate(): Id[] {
    return [];
  }

  isValid(): boolean {
    return false;
  }

  matches(): boolean {
    return false;
  }

  userName(id: string): string {
    return id;
  }
}
