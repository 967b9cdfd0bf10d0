import type { ClientOptions } from "@vivarium/client";
import { type Command, command } from "./commands/command.ts";
import { booleanFlag, integer, seconds, text, valueFlag, verbatim } from "./commands/parameters.ts";
import { type IdentityOptions, identityFlags } from "./identity.ts";
import { readInput } from "./language/read-input.ts";
import { ShellUsageError } from "./language/shell-usage-error.ts";
import { splitLine } from "./language/tokens.ts";
import { helpOf } from "./language/usage.ts";

/**
 * The parsed arguments of `vivarium shell`. They use the same grammar as shell commands, and include zkCli's options.
 */
export interface Invocation {
  readonly hosts: string;
  /** The command to run. If it is empty, commands are read from standard input. */
  readonly command: readonly string[];
  /** Whether to read commands without a prompt, even from a terminal. */
  readonly isScript: boolean;
  readonly client: ClientOptions;
  readonly identity: IdentityOptions;
  readonly json: boolean;
  readonly yes: boolean;
  readonly readOnly: boolean;
  readonly stopAtFailure: boolean;
  readonly waitsForConnection: boolean;
  readonly help: boolean;
}

const DEFAULT_HOSTS = "127.0.0.1:2181";
/** The same default as in zkCli. */
const DEFAULT_TIMEOUT_MS = 30_000;

const invocation = command({
  name: "vivarium shell",
  topic: "shell",
  description:
    "A shell for any ZooKeeper server. Runs commands interactively, from the command line, or from standard input.",
  args: { hosts: verbatim },
  flags: {
    server: {
      ...valueFlag(
        "",
        { ...text, label: "hosts" },
        `Servers to connect to: host:port,host:port/chroot; can also be the first argument (default ${DEFAULT_HOSTS})`,
      ),
      isRepeatable: true,
    },
    timeout: {
      ...valueFlag("", integer("ms", 1), "Session timeout and request timeout (default 30000)"),
      isRepeatable: true,
    },
    json: booleanFlag("", "Print results as JSON, one value per line"),
    yes: booleanFlag("", "Answer yes to all confirmation prompts"),
    readOnly: booleanFlag("", "Reject commands that modify nodes"),
    stopAtFailure: booleanFlag("", "Stop a script at the first failed command"),
    anyServer: booleanFlag("r", "Allow connecting to a read-only server that has no quorum"),
    waitforconnection: booleanFlag(
      "",
      "Wait for a server that refuses connections, instead of failing a single command at once",
    ),
    runOnce: valueFlag("", { ...text, label: "line" }, "Run this command line and exit (as in zk-shell)"),
    runFromStdin: booleanFlag("", "Read commands without a prompt, even from a terminal (as in zk-shell)"),
    connectTimeout: valueFlag("", seconds, "Like --timeout, but in seconds (as in zk-shell)"),
    readonly: booleanFlag("", "Same as --read-only -r (as in zk-shell)"),
    syncConnect: booleanFlag("", "Ignored; accepted for compatibility with zk-shell"),
    ...identityFlags,
    help: booleanFlag("h", "Show this help"),
  },
  example: "vivarium shell --server 127.0.0.1:2181 get /app/config",
  async run() {},
});

export const shellHelp = `${helpOf(invocation).replace(/^.*?(?=\n\n)/s, "vivarium shell [options] [hosts] [command ...]")}

Run "vivarium shell help" to list the commands. If no command is given and
standard input is a terminal, the shell starts an interactive prompt with Tab
completion and history.
`;

/**
 * Parses the arguments of `vivarium shell`.
 *
 * @throws ShellUsageError if they are invalid
 */
export function readInvocation(args: readonly string[], commands: readonly Command[]): Invocation {
  const names = new Set(commands.flatMap(({ name, aliases = [] }) => [name, ...aliases]));
  const resolver = { resolve: (arg: string) => arg };
  const first = readInput(invocation, args, resolver).values;
  const [hosts, ...rest] = first["hosts"] as string[];
  const isHosts =
    first["server"] === undefined && hosts !== undefined && !names.has(hosts) && looksLikeHosts(hosts, rest);
  // Options can also appear between the hosts and the command.
  const second = isHosts ? readInput(invocation, rest, resolver).values : first;
  const has = (name: string): boolean => first[name] === true || second[name] === true;
  const optionValue = <T>(name: string): T | undefined => (second[name] ?? first[name]) as T | undefined;
  const timeoutMs =
    optionValue<number>("timeout") ??
    (Math.ceil((optionValue<number>("connectTimeout") ?? 0) * 1000) || DEFAULT_TIMEOUT_MS);
  const line = optionValue<string>("runOnce");
  const runOnce = splitLine(line ?? "");
  if (line !== undefined && runOnce.length === 0) throw new ShellUsageError("--run-once needs a command.");
  return {
    hosts: optionValue<string>("server") ?? (isHosts ? hosts : DEFAULT_HOSTS),
    command: [...runOnce, ...(second["hosts"] as string[])],
    isScript: has("runFromStdin"),
    client: { sessionTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs, readOnly: has("anyServer") || has("readonly") },
    identity: {
      tls: has("tls"),
      ca: optionValue("ca"),
      cert: optionValue("cert"),
      key: optionValue("key"),
      authFile: optionValue("authFile"),
      tokenFile: optionValue("tokenFile"),
      user: optionValue("user"),
      passwordFile: optionValue("passwordFile"),
      mechanism: optionValue("mechanism"),
      clientConfiguration: optionValue("clientConfiguration"),
    },
    json: has("json"),
    yes: has("yes"),
    readOnly: has("readOnly") || has("readonly"),
    stopAtFailure: has("stopAtFailure"),
    waitsForConnection: has("waitforconnection"),
    help: has("help"),
  };
}

/**
 * Whether the first argument is a list of hosts, as in `host`, `host ls /` and `host:port/chroot`. A plain name
 * followed by a path, as in `lss /app`, is treated as a misspelled command.
 */
function looksLikeHosts(arg: string, [next]: readonly string[]): boolean {
  return /[:,.]/.test(arg) || next === undefined || !next.startsWith("/");
}
