/**
 * "x509": who has shown a certificate on a port with TLS is its subject, "CN=bob,O=Example", or one of its alternative
 * names, where the configuration says so. @see X509AuthenticationProvider
 */
import type { Id } from "@vivarium/core/protocol";
import type { AuthContext, AuthProvider, CertificateNames } from "./auth-provider.ts";
import { isDistinguishedName } from "./distinguished-name.ts";

/** Which alternative name is the id, and which part of it. */
export interface AlternativeNameRule {
  /** The number of its kind, 6 for URIs. */
  readonly kind: number;
  /** Exactly one name must match. */
  readonly match: RegExp;
  readonly extract: RegExp;
  /** The group of `extract` that is the id; 0 for all that it finds. */
  readonly group: number;
}

export interface X509ProviderOptions {
  /** The id of whoever may do everything: `zookeeper.X509AuthenticationProvider.superUser`. */
  readonly superUser: string | undefined;
  /** Null: the subject's name is the id. */
  readonly alternativeName: AlternativeNameRule | null;
}

export class X509Provider implements AuthProvider {
  readonly scheme = "x509";
  readonly isAuthenticated = true;
  readonly #options: X509ProviderOptions;

  constructor(options: X509ProviderOptions) {
    this.#options = options;
  }

  authenticate(_auth: Uint8Array, { certificate }: AuthContext): Id[] | undefined {
    if (!certificate) return undefined;
    const { superUser, alternativeName } = this.#options;
    const id = alternativeName === null ? certificate.subject : idInNames(certificate, alternativeName);
    if (id === undefined) return undefined;
    const own = { scheme: this.scheme, id };
    return id === superUser ? [{ scheme: "super", id }, own] : [own];
  }

  isValid(expression: string): boolean {
    return this.#options.alternativeName === null ? isDistinguishedName(expression) : expression !== "";
  }

  matches(id: string, expression: string): boolean {
    return id === expression || id === this.#options.superUser;
  }

  userName(id: string): string {
    return id;
  }
}

function idInNames(
  { alternativeNames }: CertificateNames,
  { kind, match, extract, group }: AlternativeNameRule,
): string | undefined {
  const found = alternativeNames.filter((one) => one.kind === kind && match.test(one.name));
  return found.length === 1 ? extract.exec(found[0]?.name ?? "")?.[group] : undefined;
}
