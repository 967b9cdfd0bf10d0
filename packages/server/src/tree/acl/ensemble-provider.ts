import { utf8Read } from "@vivarium/core/jute";
import type { AuthId, AuthProvider } from "../../plugin-api/index.ts";

export type NameCheck = "success" | "fail" | "skip";

/**
 * The "ensemble" scheme: a client names the ensemble that it expects, and is disconnected if this is a different one,
 * so that it tries its next address. It grants no identity and cannot appear in an ACL.
 *
 * @see EnsembleAuthenticationProvider
 */
export class EnsembleProvider implements AuthProvider {
  readonly scheme = "ensemble";
  readonly isAuthenticated = false;
  readonly #names: readonly string[];

  /** @param names the names of this ensemble (`zookeeper.ensembleAuthName`). If empty, every client is accepted. */
  constructor(names: Iterable<string>) {
    this.#names = [...names];
  }

  shouldDisconnect(auth: Uint8Array): boolean {
    return this.check(auth) === "fail";
  }

  /** Compares the client's name with this ensemble's. The check is skipped if either has none. */
  check(auth: Uint8Array): NameCheck {
    if (auth.length === 0 || this.#names.length === 0) return "skip";
    return this.#names.includes(utf8Read(auth, 0, auth.length)) ? "success" : "fail";
  }

  authenticate(): AuthId[] {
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
