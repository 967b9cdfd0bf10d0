import type { ClientOptions, SaslOptions, TlsOptions } from "@vivarium/client";
import { booleanFlag, file, oneOf, text, valueFlag } from "./commands/parameters.ts";
import { UsageError } from "./language/usage-error.ts";
import { readText } from "./read-text.ts";

/** The TLS and authentication flags of the shell. */
export const identityFlags = {
  tls: booleanFlag("", "Connect to the secureClientPort with TLS; implied by --ca and --cert"),
  ca: valueFlag("", file, "Trusted CA certificates in PEM format (default: those of Node.js)"),
  cert: valueFlag("", file, "Client certificate in PEM format"),
  key: valueFlag("", file, "Private key of the client certificate in PEM format"),
  user: valueFlag("", { ...text, label: "name" }, "Authenticate as this user with SASL"),
  passwordFile: valueFlag("", file, "File with the SASL password (default: $VIVARIUM_PASSWORD)"),
  mechanism: valueFlag(
    "",
    { ...oneOf(["DIGEST-MD5", "SCRAM-SHA-256", "GSSAPI"]), label: "name" },
    "SASL mechanism: DIGEST-MD5 (default), SCRAM-SHA-256 or GSSAPI",
  ),
  tokenFile: valueFlag("", file, "File with a bearer token; read again when the token expires"),
  clientConfiguration: valueFlag("", file, "zkCli client properties file with TLS settings and timeouts"),
};

export interface IdentityOptions {
  readonly tls: boolean;
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly tokenFile: string | undefined;
  readonly user: string | undefined;
  readonly passwordFile: string | undefined;
  readonly mechanism: "DIGEST-MD5" | "SCRAM-SHA-256" | "GSSAPI" | undefined;
  readonly clientConfiguration: string | undefined;
}

/**
 * Builds the client's TLS, SASL and token options from command-line flags or from zkCli's client properties file.
 * Passwords come from a file or the environment, because other local users can read a process's command line.
 *
 * @throws UsageError if a file cannot be read, or if options are missing or conflict
 */
export async function clientIdentity(
  options: IdentityOptions,
  environment: NodeJS.ProcessEnv = process.env,
): Promise<ClientOptions> {
  const { clientConfiguration } = options;
  const configured = clientConfiguration === undefined ? {} : await readClientProperties(clientConfiguration);
  const tls = tlsOf(options);
  const sasl = await saslOf(options, environment);
  return {
    ...configured,
    ...(tls === undefined ? {} : { tls }),
    ...(sasl === undefined ? {} : { sasl }),
    ...(await tokenOf(options)),
  };
}

/**
 * Returns the client options for `--token-file`. The file is read on every use, because systems such as Kubernetes
 * rotate a token by rewriting its file.
 */
async function tokenOf({ tokenFile }: IdentityOptions): Promise<ClientOptions> {
  if (tokenFile === undefined) return {};
  const read = async () => (await readText(tokenFile)).trim();
  await read();
  return { auth: [{ scheme: "token", auth: read }] };
}

function tlsOf({ tls, ca, cert, key }: IdentityOptions): TlsOptions | undefined {
  if ((cert === undefined) !== (key === undefined)) throw new UsageError("--cert and --key must be used together.");
  if (!tls && ca === undefined && cert === undefined) return undefined;
  return {
    ...(ca === undefined ? {} : { caFile: ca }),
    ...(cert === undefined || key === undefined ? {} : { certFile: cert, keyFile: key }),
  };
}

async function saslOf(
  { user, passwordFile, mechanism }: IdentityOptions,
  environment: NodeJS.ProcessEnv,
): Promise<SaslOptions | undefined> {
  if (mechanism === "GSSAPI") return { mechanism, ...(user === undefined ? {} : { user }) };
  if (user === undefined) {
    if (passwordFile === undefined && mechanism === undefined) return undefined;
    throw new UsageError("--password-file and --mechanism require --user.");
  }
  const text = passwordFile === undefined ? environment["VIVARIUM_PASSWORD"] : await readText(passwordFile);
  if (text === undefined)
    throw new UsageError(`No password for ${user}. Set VIVARIUM_PASSWORD or use --password-file.`);
  const password = text.split(/\r?\n/, 1)[0] ?? "";
  return { user, password, ...(mechanism === undefined ? {} : { mechanism }) };
}

/** Reads the supported settings from an Apache ZooKeeper client properties file. */
async function readClientProperties(file: string): Promise<ClientOptions> {
  const { parseProperties } = await import("@vivarium/server/internal/config");
  const entries = new Map(parseProperties(await readText(file)).map(({ key, value }) => [key, value]));
  const timeoutMs = Number(entries.get("zookeeper.request.timeout") ?? 0);
  const limits = timeoutMs > 0 ? { requestTimeoutMs: timeoutMs } : {};
  if (entries.get("zookeeper.client.secure") !== "true") return limits;
  const trustStore = pemFile(entries, "trustStore", file);
  const keyStore = pemFile(entries, "keyStore", file);
  const passphrase = entries.get("zookeeper.ssl.keyStore.password");
  const tls: TlsOptions = {
    ...(trustStore === undefined ? {} : { caFile: trustStore }),
    // A PEM key store contains both the key and the certificates.
    ...(keyStore === undefined ? {} : { certFile: keyStore, keyFile: keyStore }),
    ...(passphrase === undefined || passphrase === "" ? {} : { passphrase }),
  };
  return { ...limits, tls };
}

/**
 * Returns the location of a key store or trust store.
 *
 * @throws UsageError if the store is not in PEM format
 */
function pemFile(entries: ReadonlyMap<string, string>, store: string, file: string): string | undefined {
  const location = entries.get(`zookeeper.ssl.${store}.location`);
  if (location === undefined) return undefined;
  const type = entries.get(`zookeeper.ssl.${store}.type`) ?? location.slice(location.lastIndexOf(".") + 1);
  if (/^pem$/i.test(type)) return location;
  throw new UsageError(`${file}: the ${store} ${location} is not PEM. Convert it with keytool and openssl pkcs12.`);
}
