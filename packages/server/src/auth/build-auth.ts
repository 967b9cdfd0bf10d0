import { createHash } from "node:crypto";
import type { Clock, Logger, Random } from "@vivarium/core/runtime";
import { KerberosMissingError, SaslError } from "@vivarium/core/sasl";
import { ConfigError, readPrincipal, type SaslLogin, type ServerConfig } from "../config/index.ts";
import {
  type AlternativeNameRule,
  type AuthProvider,
  AuthRegistry,
  DigestProvider,
  EnsembleProvider,
  KeyProvider,
  SaslProvider,
  X509Provider,
} from "../tree/index.ts";
import { IpProvider } from "./ip-provider.ts";
import { loadAuthProviders } from "./load-auth-providers.ts";
import { SaslLogins, warnAboutDigestMd5 } from "./sasl-logins.ts";
import { SessionPasswords } from "./session-passwords.ts";

/** A server's client authentication: the built-in and configured ACL schemes, SASL, and session passwords. */
export interface ServerAuth {
  readonly registry: AuthRegistry;
  /** Undefined if SASL is not configured. */
  readonly sasl: SaslLogins | undefined;
  readonly sessionPasswords: SessionPasswords;
}

export interface BuildAuthOptions {
  readonly config: ServerConfig;
  readonly environment: { readonly clock: Clock; readonly random: Random };
  readonly logger: Logger;
}

export async function buildAuth({ config, environment, logger }: BuildAuthOptions): Promise<ServerAuth> {
  const providers: AuthProvider[] = [new IpProvider()];
  if (config.digestAuthEnabled) {
    const hash = (bytes: Uint8Array) => createHash(config.digestAlgorithm).update(bytes).digest("base64");
    providers.push(new DigestProvider({ hash, superDigest: config.superDigest }));
  }
  if (config.hasSaslScheme) {
    const isName = (text: string) => readPrincipal(text) !== undefined;
    providers.push(new SaslProvider({ isName, anyUserId: config.saslAnyUserId }));
  }
  if (config.hasEnsembleScheme) providers.push(new EnsembleProvider(config.ensembleNames ?? []));
  if (config.hasKeyScheme) providers.push(new KeyProvider());
  if (config.x509AuthEnabled) providers.push(x509ProviderOf(config));
  if (config.tokens.keys !== undefined) {
    const { TokenProvider } = await import("./token-provider.ts");
    providers.push(await TokenProvider.open(config, { clock: environment.clock, logger }));
  }
  providers.push(...(await loadAuthProviders(config, logger)));
  const registry = new AuthRegistry(providers, { skipAcl: config.skipAcl, wallMs: () => environment.clock.wallMs() });
  const sessionPasswords = await SessionPasswords.open(config);
  const login = config.clientLogin;
  if (login === undefined) return { registry, sasl: undefined, sessionPasswords };
  warnAboutDigestMd5(login, logger);
  return { registry, sasl: await openLogins(login, { config, random: environment.random }), sessionPasswords };
}

/** @throws ConfigError if Kerberos is not installed, or the keytab has no key for the principal */
async function openLogins(login: SaslLogin, options: { config: ServerConfig; random: Random }): Promise<SaslLogins> {
  try {
    return await SaslLogins.open(login, options);
  } catch (error) {
    if (!(error instanceof KerberosMissingError || error instanceof SaslError)) throw error;
    const { jaasFile: file, saslServerSection } = options.config;
    const hint = error instanceof SaslError ? "Check principal and keyTab against the output of klist -k." : "";
    const key = `section ${saslServerSection}`;
    throw new ConfigError([{ file, line: undefined, key, message: error.message, hint }]);
  }
}

/** The provider that maps a client certificate to its identities under these settings. */
export function x509ProviderOf(config: ServerConfig): X509Provider {
  return new X509Provider({ superUser: config.x509SuperUser, alternativeName: alternativeNameRule(config) });
}

function alternativeNameRule(config: ServerConfig): AlternativeNameRule | null {
  if (config.certIdType === "subject") return null;
  return {
    kind: config.certIdSanMatchType,
    match: config.certIdSanMatchRegex,
    extract: config.certIdSanExtractRegex,
    group: config.certIdSanExtractGroup,
  };
}
