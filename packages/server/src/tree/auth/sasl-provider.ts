/**
 * "sasl": who has logged in by SASL, a user of the JAAS file or a Kerberos principal. Auth packets prove none of its ids.
 * @see SASLAuthenticationProvider
 */
import type { AuthProvider } from "./auth-provider.ts";

export interface SaslProviderOptions {
  /** Whether text is a name as SASL makes them. */
  isName: (text: string) => boolean;
  /** An id that stands for every user: `zookeeper.letAnySaslUserDoX`. */
  anyUserId?: string | undefined;
}

/** Whoever has this id is meant by every ACL entry of the scheme. */
const SUPER = "super";

export class SaslProvider implements AuthProvider {
  readonly scheme = "sasl";
  readonly isAuthenticated = true;
  readonly #isName: (text: string) => boolean;
  readonly #anyUserId: string | undefined;

  constructor(options: SaslProviderOptions) {
    this.#isName = options.isName;
    this.#anyUserId = options.anyUserId;
  }

  authenticate(): undefined {
    return undefined;
  }

  isValid(expression: string): boolean {
    return this.#isName(expression);
  }

  matches(id: string, expression: string): boolean {
    return id === expression || id === SUPER || expression === this.#anyUserId;
  }

  userName(id: string): string {
    return id;
  }
}
