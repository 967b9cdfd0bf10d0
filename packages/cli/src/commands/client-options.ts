// Reads the options of commands that connect to servers. They are declared in definitions/shared-options.ts.

import { readFileSync } from "node:fs";
import type { ClientOptions } from "@vivarium/client";
import { parseConnectString } from "@vivarium/client/internal";
import type { AdminClientOptions } from "@vivarium/server/internal/backup";
import { type CommandLine, UsageError } from "../command-line.ts";
import {
  clientIdentity,
  firstLine,
  flagName,
  type IdentityOptions,
  identityFlags,
  type JavaClient,
} from "../shell/index.ts";

const flags = Object.entries(identityFlags);

/** Returns the connection string of a command that accepts it as an argument or as `--server`. @throws UsageError */
export function readConnectString(line: CommandLine): string {
  const [hosts] = line.operands;
  if (hosts !== undefined && line.has("server")) {
    throw new UsageError("pass the servers either as an argument or with --server, not both.");
  }
  return hosts ?? line.value("server") ?? "";
}

/** Validates `--server` for a command that takes its paths from data files. @throws UsageError, ClientOptionError */
export function rejectChroot(hosts: string): void {
  const { chroot } = parseConnectString(hosts);
  if (chroot === "") return;
  throw new UsageError(
    `--server cannot have a chroot, because logs and backups hold full paths. Remove ${chroot} from it, and pass the znode's full path.`,
  );
}

/** Reads the TLS and authentication options in the same way as `vivarium shell`. @throws the shell's UsageError */
export function readIdentity(line: CommandLine, java?: JavaClient): Promise<ClientOptions> {
  // None of these options is a znode path, so there is nothing to resolve.
  const resolver = { resolve: (text: string): string => text };
  const values = flags.map(([name, { kind }]) => {
    const text = line.value(flagName(name));
    return [name, kind === undefined ? line.has(flagName(name)) : text && kind.read(text, resolver)];
  });
  return clientIdentity(Object.fromEntries(values) as IdentityOptions, process.env, java);
}

/**
 * Like {@link readIdentity}, but VIVARIUM_AUTH stands in for `--auth-file`. That variable usually holds the superuser's
 * password, so the shell, the gateway, `migrate` and `log undo`, which seldom need it, do not send it unasked.
 */
export async function readIdentityWithDigest(line: CommandLine): Promise<ClientOptions> {
  const identity = await readIdentity(line);
  const auth = firstLine(process.env["VIVARIUM_AUTH"] ?? "");
  if (line.has("auth-file") || auth === "") return identity;
  return { ...identity, auth: [...(identity.auth ?? []), { scheme: "digest", auth }] };
}

/**
 * Reads the credentials for admin servers. An HTTP request carries one identity: the token or the digest password, or else
 * the client certificate.
 *
 * @throws UsageError for credentials that the URLs cannot carry
 */
export async function readAdminIdentity(line: CommandLine, urls: readonly string[]): Promise<AdminClientOptions> {
  const unsupported = ["user", "password-file", "mechanism", "client-configuration"].find((name) => line.has(name));
  if (unsupported !== undefined) {
    throw new UsageError(
      `--${unsupported} does not apply to an admin server, which is reached over HTTP, without SASL or zkCli's properties. Pass --auth-file, --token-file, or --cert and --key.`,
    );
  }
  if (line.has("auth-file") && line.has("token-file"))
    throw new UsageError("an admin server accepts one identity. Pass either --auth-file or --token-file.");
  const { tls, auth: [credentials] = [] } = await readIdentityWithDigest(line);
  if (tls !== undefined && !urls.every((url) => url.startsWith("https://")))
    throw new UsageError("--tls, --ca, --cert and --key apply only to https URLs of admin servers.");
  const pem: Record<string, Buffer> = {};
  for (const option of ["ca", "cert", "key"]) {
    try {
      for (const file of line.values(option)) pem[option] = readFileSync(file);
    } catch (error) {
      throw new UsageError(`--${option}: ${(error as Error).message}.`);
    }
  }
  const authorization = async () => {
    if (credentials === undefined) return line.has("cert") ? "x509" : undefined;
    const { scheme, auth } = credentials;
    return `${scheme} ${typeof auth === "function" ? await auth() : auth}`;
  };
  return { tls: pem, authorization };
}

/** Returns `--max-sequence-steps` and `--no-preserve-root`, if they were passed, as arguments for the shell's `apply`. */
export const applyArguments = (line: CommandLine): string[] => [
  ...line.values("max-sequence-steps").flatMap((steps) => ["--max-sequence-steps", steps]),
  ...(line.has("no-preserve-root") ? ["--no-preserve-root"] : []),
];
