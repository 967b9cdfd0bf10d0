/**
 * How the shell proves who it is and whom it trusts: TLS, SASL and tokens, by its own options or by zkCli's file of client
 * properties. Passwords come from a file or the environment, because everybody on a machine can read command lines.
 */
import type { ClientOptions, SaslOptions, TlsOptions } from "@vivarium/client";
import { file, on, oneOf, taking, text } from "./commands/parameters.ts";
import { UsageError } from "./language/usage-error.ts";
import { readText } from "./read-text.ts";

/** How it is said, to the shell and to every other command that speaks with servers. */
export const identityFlags = {
  tls: on("", "Connect by TLS, to the servers' secureClientPort; so do --ca and --cert"),
  ca: taking("", file, "Whom to trust: certificates in a PEM file (default: those that Node.js trusts)"),
  cert: taking("", file, "Who we are: our certificate, PEM"),
  key: taking("", file, "Its key, PEM"),
  user: taking("", { ...text, label: "name" }, "Log in by SASL; the password is in VIVARIUM_PASSWORD or a file"),
  passwordFile: taking("", file, "A file with the password on its first line"),
  mechanism: taking(
    "",
    { ...oneOf(["DIGEST-MD5", "SCRAM-SHA-256", "GSSAPI"]), label: "name" },
    "Of SASL: DIGEST-MD5 (default), SCRAM-SHA-256 or GSSAPI",
  ),
  tokenFile: taking("", file, "A file with a bearer token (scheme token), which is read again when the token ends"),
  clientConfiguration: taking("", file, "zkCli's file of client properties: TLS with PEM files, and time limits"),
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

/** @throws UsageError for files that cannot be read, and for what is missing or does not go together */
export async function clientIdentity(
  options: IdentityOptions,
  environment: NodeJS.ProcessEnv = process.env,
): Promise<ClientOptions> {
  const { clientConfiguration } = options;
  const configured = clientConfiguration === undefined ? {} : await configuredIn(clientConfiguration);
  const tls = tlsOf(options);
  const sasl = await saslOf(options, environment);
  return {
    ...configured,
    ...(tls === undefined ? {} : { tls }),
    ...(sasl === undefined ? {} : { sasl }),
    ...(await tokenOf(options)),
  };
}

/** Who renews a token writes it into the same file, as Kubernetes does. */
async function tokenOf({ tokenFile }: IdentityOptions): Promise<ClientOptions> {
  if (tokenFile === undefined) return {};
  const read = async () => (await readText(tokenFile)).trim();
  await read();
  return { auth: [{ scheme: "token", auth: read }] };
}

function tlsOf({ tls, ca, cert, key }: IdentityOptions): TlsOptions | undefined {
  if ((cert === undefined) !== (key === undefined)) throw new UsageError("--cert and --key go together.");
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
    throw new UsageError("--user is missing: whose password is it?");
  }
  const text = passwordFile === undefined ? environment["VIVARIUM_PASSWORD"] : await readText(passwordFile);
  if (text === undefined)
    throw new UsageError(`The password of ${user} is missing: VIVARIUM_PASSWORD or --password-file.`);
  const password = text.split(/\r?\n/, 1)[0] ?? "";
  return { user, password, ...(mechanism === undefined ? {} : { mechanism }) };
}

/** The properties of Apache's clients that have a meaning here. */
async function configuredIn(file: string): Promise<ClientOptions> {
  const { parseProperties } = await import("@vivarium/server/internal/config");
  const entries = new Map(parseProperties(await readText(file)).map(({ key, value }) => [key, value]));
  const timeoutMs = Number(entries.get("zookeeper.request.timeout") ?? 0);
  const limits = timeoutMs > 0 ? { requestTimeoutMs: timeoutMs } : {};
  if (entries.get("zookeeper.client.secure") !== "true") return limits;
  const trusted = pemFile(entries, "trustStore", file);
  const own = pemFile(entries, "keyStore", file);
  const passphrase = entries.get("zookeeper.ssl.keyStore.password");
  const tls: TlsOptions = {
    ...(trusted === undefined ? {} : { caFile: trusted }),
    // Key and certificates are in one file.
    ...(own === undefined ? {} : { certFile: own, keyFile: own }),
    ...(passphrase === undefined || passphrase === "" ? {} : { passphrase }),
  };
  return { ...limits, tls };
}

/** @throws UsageError for the kinds of stores that only Java reads */
function pemFile(entries: ReadonlyMap<string, string>, store: string, file: string): string | undefined {
  const location = entries.get(`zookeeper.ssl.${store}.location`);
  if (location === undefined) return undefined;
  const type = entries.get(`zookeeper.ssl.${store}.type`) ?? location.slice(location.lastIndexOf(".") + 1);
  if (/^pem$/i.test(type)) return location;
  throw new UsageError(`${file}: the ${store} ${location} is not PEM. keytool and openssl pkcs12 make PEM of it.`);
}
