import type { AuthContext, AuthId, AuthProvider, CertificateNames } from "../../plugin-api/index.ts";
import { isDistinguishedName } from "./distinguished-name.ts";

/** Selects the subject alternative name, and the part of it, to use as the ID. */
export interface AlternativeNameRule {
  /** The GeneralName type, such as 6 for a URI. */
  readonly kind: number;
  /** Selects the name. Authentication fails unless exactly one name matches. */
  readonly match: RegExp;
  readonly extract: RegExp;
  /** The capture group of `extract` that is the ID; 0 for the entire match. */
  readonly group: number;
}

export interface X509ProviderOptions {
  /** The superuser's ID (`zookeeper.X509AuthenticationProvider.superUser`). */
  readonly superUser: string | undefined;
  /** Null to use the subject name as the ID. */
  readonly alternativeName: AlternativeNameRule | null;
}

/**
 * The "x509" scheme: the ID is the subject of the TLS client certificate, such as "CN=bob,O=Example", or one of its
 * subject alternative names if so configured.
 *
 * @see X509AuthenticationProvider
 */
export class X509Provider implements AuthProvider {
  readonly scheme = "x509";
  readonly isAuthenticated = true;
  readonly #options: X509ProviderOptions;

  constructor(options: X509ProviderOptions) {
    this.#options = options;
  }

  authenticate(_auth: Uint8Array, { certificate }: AuthContext): AuthId[] | undefined {
    return certificate ? this.idsOf(certificate) : undefined;
  }

  /** Returns the identities of a trusted certificate, or undefined if it has no name that can serve as its ID. */
  idsOf(certificate: CertificateNames): AuthId[] | undefined {
    const { superUser, alternativeName } = this.#options;
    const id = alternativeName === null ? certificate.subject : idInNames(certificate, alternativeName);
    if (id === undefined) return undefined;
    const userId = { scheme: this.scheme, id };
    return id === superUser ? [{ scheme: "super", id }, userId] : [userId];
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
  const matchingNames = alternativeNames.filter((candidate) => candidate.kind === kind && match.test(candidate.name));
  return matchingNames.length === 1 ? extract.exec(matchingNames[0]?.name ?? "")?.[group] : undefined;
}
