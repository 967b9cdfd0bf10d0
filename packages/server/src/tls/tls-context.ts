/** From the settings of one kind of port to a TLS context: stores, revocation lists, versions and cipher suites. */
import { constants, type X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createSecureContext, type SecureContext, type SecureContextOptions, type SecureVersion } from "node:tls";
import { ConfigError, type TlsSettings } from "../config/index.ts";
import { DEFAULT_CIPHER_SUITES, opensslCiphers } from "./cipher-suites.ts";
import { readIdentities, readTrusted } from "./key-store.ts";
import { StoreError } from "./store-error.ts";

export interface TlsFiles {
  readonly settings: TlsSettings;
  /** "ssl." or "ssl.quorum.": how the settings are called in messages. */
  readonly prefix: string;
  /** The configuration file, for messages. */
  readonly file: string | undefined;
}

export interface TlsContext {
  readonly context: SecureContext;
  /** This server's own certificate. */
  readonly certificate: X509Certificate;
  /** Those of the trust store; none where every public authority is trusted. */
  readonly trusted: readonly X509Certificate[];
}

/** All files that a context is made of. */
export function filesOf({ settings }: TlsFiles): string[] {
  const { keyStore, keyStorePasswordPath, trustStore, trustStorePasswordPath, crl, crlLocation } = settings;
  const files = [keyStore, keyStorePasswordPath, trustStore, trustStorePasswordPath, crl ? crlLocation : undefined];
  return files.filter((file) => file !== undefined);
}

/** @throws ConfigError that names the setting, the file and what to do */
export async function loadContext(files: TlsFiles): Promise<TlsContext> {
  const { settings } = files;
  const { keyStore = "", trustStore, crl, crlLocation, cipherSuites } = settings;
  const identities = await naming(files, "keyStore.location", keyStore, async () =>
    readIdentities(await readFile(keyStore), await passwordOf(files, "keyStore")),
  );
  const options: SecureContextOptions = {
    key: identities.map(({ key }) => key.export({ format: "pem", type: "pkcs8" })),
    cert: identities.map(({ chain }) => chain.join("")),
    ...versionsOf(settings),
    // A renegotiation costs the server far more than who asks for it. Who comes back with a ticket shows no certificates, so one
    // that has expired since would pass, and OCSP would lack its chain; and connections live too long for tickets to pay.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET,
    // Without a name, OpenSSL refuses whoever comes back with a session and has a certificate.
    sessionIdContext: "vivarium",
    // Without parameters there would be no TLS_DHE suites, even where they are asked for.
    dhparam: "auto",
    ciphers: await naming(files, "ciphersuites", undefined, async () =>
      opensslCiphers(cipherSuites ?? DEFAULT_CIPHER_SUITES),
    ),
  };
  let trusted: readonly X509Certificate[] = [];
  if (trustStore !== undefined) {
    trusted = await naming(files, "trustStore.location", trustStore, async () =>
      readTrusted(await readFile(trustStore), await passwordOf(files, "trustStore")),
    );
    // As in Java, whatever stands in a trust store is trusted, not only authorities that nobody has signed.
    Object.assign(options, { ca: trusted.map(String), allowPartialTrustChain: true });
  }
  if (crl && crlLocation !== undefined) {
    options.crl = await naming(files, "crl.location", crlLocation, async () => readRevocationLists(crlLocation));
  }
  const context = await naming(files, "keyStore.location", keyStore, async () => createSecureContext(options));
  const [{ chain }] = identities as [(typeof identities)[0]];
  return { context, certificate: chain[0], trusted };
}

function versionsOf({ protocol, enabledProtocols }: TlsSettings): {
  minVersion: SecureVersion;
  maxVersion: SecureVersion;
} {
  const asked = enabledProtocols ?? (protocol === "TLSv1.2" ? ["TLSv1.2"] : ["TLSv1.2", "TLSv1.3"]);
  const allows = (version: string) => asked.includes(version) || asked.includes("TLS");
  return {
    minVersion: allows("TLSv1.2") ? "TLSv1.2" : "TLSv1.3",
    maxVersion: allows("TLSv1.3") ? "TLSv1.3" : "TLSv1.2",
  };
}

async function passwordOf(files: TlsFiles, store: "keyStore" | "trustStore"): Promise<string> {
  const path = files.settings[`${store}PasswordPath`];
  if (path === undefined) return files.settings[`${store}Password`] ?? "";
  // Editors end a file with a line break, which is no part of the password.
  return naming(files, `${store}.passwordPath`, path, async () =>
    (await readFile(path, "utf8")).replace(/[\r\n]+$/, ""),
  );
}

async function readRevocationLists(path: string): Promise<string[]> {
  const lists = (await readFile(path, "latin1")).match(/-----BEGIN X509 CRL-----.*?-----END X509 CRL-----/gs);
  if (lists === null)
    throw new StoreError("it holds no revocation list", "openssl crl -inform DER makes PEM of others.");
  return lists;
}

/** What goes wrong in `act` is the fault of this setting. */
async function naming<T>(
  { prefix, file }: TlsFiles,
  name: string,
  path: string | undefined,
  act: () => Promise<T>,
): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (!(error instanceof Error) || error instanceof ConfigError) throw error;
    const what = path === undefined ? "" : `${path} cannot be used: `;
    const hint = error instanceof StoreError ? error.hint : "";
    throw new ConfigError([
      { file, line: undefined, key: `${prefix}${name}`, message: `${what}${error.message}`, hint },
    ]);
  }
}
