// Options that several commands accept. Commander changes Option objects, so each function returns new ones.

import { MAX_EPOCH } from "@vivarium/core/protocol";
import { InvalidArgumentError, Option } from "commander";
import { integerOption } from "../command-line.ts";

export const SERVER_FLAGS = "-s, --server <hosts>";

export const serverOption = () =>
  new Option(SERVER_FLAGS, "Servers to connect to: host:port,host:port").default("127.0.0.1:2181", "127.0.0.1:2181");

export const jsonOption = () => new Option("--json", "Print the result as JSON");

export const timeoutOption = (defaultMs: number, maxMs = 600_000) =>
  integerOption("--timeout <ms>", "Request timeout in milliseconds", 1, maxMs).default(defaultMs);

/** The `--ignore` option. It is the only way past a failed safety check: `--yes` confirms, and never overrides one. */
export const ignoreOption = (checks: readonly string[]) =>
  new Option("--ignore <check>", `Proceed although this check fails (repeatable): ${checks.join(", ")}`).argParser(
    (check, previous: string[] | undefined) => {
      if (!checks.includes(check)) throw new InvalidArgumentError(`Expected one of: ${checks.join(", ")}.`);
      return [...(previous ?? []), check];
    },
  );

/** The `--allow-partial` option of the commands that restore a subtree. */
export const partialOption = () =>
  new Option("--allow-partial", "Accept a point in the middle of a recursive delete, which lacks part of the subtree");

/** The `--no-preserve-root` option, for commands that run the shell's `apply`. */
export const rootOption = () => new Option("--no-preserve-root", "Allow / as the subtree");

/**
 * The `--auth-file` option.
 * @param user describes in the help text who must authenticate, such as "the superuser"
 */
export const authFileOption = (user: string) =>
  new Option("--auth-file <file>", `File with USER:PASSWORD of ${user} (default: $VIVARIUM_AUTH)`);

/** The `--auth-file` option of the commands that ignore VIVARIUM_AUTH. */
export const explicitAuthFileOption = () =>
  new Option("--auth-file <file>", "File with USER:PASSWORD for the digest scheme");

/** The TLS and authentication options of `vivarium shell`. They are repeated here to avoid loading the shell. */
export const identityOptions = () =>
  [
    new Option("--tls", "Connect to the secureClientPort with TLS; implied by --ca and --cert"),
    new Option("--ca <file>", "Trusted CA certificates in PEM format (default: those of Node.js)"),
    new Option("--cert <file>", "Client certificate in PEM format"),
    new Option("--key <file>", "Private key of the client certificate in PEM format"),
    new Option("--user <name>", "Authenticate as this user with SASL"),
    new Option("--password-file <file>", "File with the SASL password (default: $VIVARIUM_PASSWORD)"),
    new Option("--mechanism <name>", "SASL mechanism: DIGEST-MD5 (default), SCRAM-SHA-256 or GSSAPI"),
    new Option("--token-file <file>", "File with a bearer token; read again when the token expires"),
    new Option("--client-configuration <file>", "zkCli client properties file with TLS settings and timeouts"),
  ].map((option) => option.helpGroup("TLS and authentication options:"));

/** The same options for an admin server. Those that HTTP cannot carry are hidden, and the command explains its refusal. */
export const adminIdentityOptions = () =>
  identityOptions().map((option) => option.hideHelp(!["ca", "cert", "key", "token-file"].includes(option.name())));

/** The options of `recover` and `restore`, which both start a new transaction history. */
export const newHistoryOptions = () => [
  new Option("--keep-sessions", "Keep the old sessions and their ephemeral nodes instead of expiring them"),
  integerOption(
    "--epoch-increment <n>",
    "Amount to raise the leader epoch by, so that new zxids exceed all that the old ensemble used",
    1,
    MAX_EPOCH,
  ).default(1000),
];

/** The `--max-sequence-steps` option, for commands that run the shell's `apply`. */
export const sequenceOption = () =>
  integerOption(
    "--max-sequence-steps <n>",
    "Maximum number of temporary znodes to create when restoring a sequence counter (Apache ZooKeeper only)",
    0,
    2 ** 31,
  );
