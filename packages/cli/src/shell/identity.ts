import type { ClientOptions, SaslOptions, TlsOptions } from "@vivarium/client";
import { booleanFlag, file, oneOf, text, valueFlag } from "./commands/parameters.ts";
import type { JavaClient } from "./java-client.ts";
import { ShellUsageError } from "./language/shell-usage-error.ts";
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
  authFile: valueFlag("", file, "File with USER:PASSWORD for the digest scheme"),
  tokenFile: valueFlag("", file, "File with a bearer token; read again when the token expires"),
  clientConfiguration: valueFlag("", file, "zkCli client properties file with TLS settings and timeouts"),
};

export interface IdentityOptions {
  readonly tls: boolean;
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly authFile: string | undefined;
  readonly tokenFile: string | undefined;
  readonly user: string | undefined;
  readonly passwordFile: string | undefined;
  readonly mechanism: "DIGEST-MD5" | "SCRAM-SHA-256" | "GSSAPI" | undefined;
  readonly clientConfiguration: string | undefined;
}

/**
 * Builds the client's TLS, SASL, token and digest options. Command-line flags override zkCli's client properties file, which overrides
 * the system properties in `java`.
 * Passwords come from a file or the environment, because other local users can read a process's command line.
 *
 * @throws ShellUsageError if a file cannot be read, or if options are missing or conflict
 */
export async function clientIdentity(
  options: IdentityOptions,
  environment: NodeJS.ProcessEnv = process.env,
  java: JavaClient = { systemProperties: [], onWarning: (message) => process.emitWarning(message) },
): Promise<ClientOptions> {
  const { clientConfiguration: file } = options;
  const tls = tlsOf(options);
  const sasl = await saslOf(options, environment);
  const auth = [...(await tokenOf(options)), ...(await digestOf(options))];
  // A bare --tls enables TLS with the stores of the properties.
  const overridden = {
    tls: tls !== undefined && Object.keys(tls).length > 0,
    trustStore: options.ca !== undefined,
    sasl: sasl !== undefined,
  };
  const configured =
    file === undefined && java.systemProperties.length === 0
      ? {}
      : await (await import("./java-client.ts")).javaClientOptions({
          ...java,
          file,
          overridden,
          requiresTls: tls !== undefined,
        });
  return {
    ...(tls === undefined ? {} : { tls }),
    ...(sasl === undefined ? {} : { sasl }),
    ...configured,
    ...(auth.length === 0 ? {} : { auth }),
  };
}

/**
 * Returns the credentials of `--token-file`. The file is read on every use, because systems such as Kubernetes
 * rotate a token by rewriting its file.
 */
async function tokenOf({ tokenFile }: IdentityOptions) {
  if (tokenFile === undefined) return [];
  const read = async () => (await readText(tokenFile)).trim();
  await read();
  return [{ scheme: "token", auth: read }];
}

async function digestOf({ authFile }: IdentityOptions) {
  if (authFile === undefined) return [];
  const text = await readText(authFile).catch((error: Error) => {
    throw new ShellUsageError(`--auth-file: ${error.message}`);
  });
  const auth = firstLine(text);
  if (auth === "") throw new ShellUsageError(`--auth-file: the first line of ${authFile} must be USER:PASSWORD.`);
  return [{ scheme: "digest", auth }];
}

/** Returns the secret in a password file or variable, without the line break that an editor adds. */
export const firstLine = (text: string): string => text.split(/\r?\n/, 1)[0] ?? "";

function tlsOf({ tls, ca, cert, key }: IdentityOptions): TlsOptions | undefined {
  if ((cert === undefined) !== (key === undefined))
    throw new ShellUsageError("--cert and --key must be used together.");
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
    throw new ShellUsageError("--password-file and --mechanism require --user.");
  }
  const text = passwordFile === undefined ? environment["VIVARIUM_PASSWORD"] : await readText(passwordFile);
  if (text === undefined)
    throw new ShellUsageError(`No password for ${user}. Set VIVARIUM_PASSWORD or use --password-file.`);
  return { user, password: firstLine(text), ...(mechanism === undefined ? {} : { mechanism }) };
}
