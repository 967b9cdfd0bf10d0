import type { AuthProvider } from "../../plugin-api/index.ts";

export interface SaslProviderOptions {
  /** Whether `text` is a valid SASL user name. */
  isName: (text: string) => boolean;
  /** An ACL ID that matches every SASL user (`zookeeper.letAnySaslUserDoX`). */
  anyUserId?: string | undefined;
}

/** This ID matches every ACL entry of the scheme. */
const SUPER = "super";

/**
 * The "sasl" scheme: the ID is the JAAS user or Kerberos principal that authenticated through SASL. Auth packets cannot
 * establish these IDs.
 *
 * @see SASLAuthenticationProvider
 */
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
