/** What the words after `vivarium shell` ask for. They are read as those of any command, zkCli's own options included. */

import type { ClientOptions } from "@vivarium/client";
import { type Command, command } from "./commands/command.ts";
import { integer, on, seconds, taking, text, verbatim } from "./commands/parameters.ts";
import { type IdentityOptions, identityFlags } from "./identity.ts";
import { readInput } from "./language/read-input.ts";
import { helpOf } from "./language/usage.ts";
import { wordsOf } from "./language/words.ts";

export interface Invocation {
  readonly hosts: string;
  /** Empty: commands are read from standard input. */
  readonly command: readonly string[];
  /** True: they are read so at a terminal, too, without a prompt. */
  readonly isScript: boolean;
  /** The machine through which ssh reaches the servers. */
  readonly tunnel: string | undefined;
  readonly client: ClientOptions;
  readonly identity: IdentityOptions;
  readonly json: boolean;
  readonly yes: boolean;
  readonly readOnly: boolean;
  readonly stopAtFailure: boolean;
  readonly help: boolean;
}

const DEFAULT_HOSTS = "127.0.0.1:2181";
/** As zkCli's. */
const DEFAULT_TIMEOUT_MS = 30_000;

const invocation = command({
  name: "vivarium shell",
  topic: "shell",
  does: "Commands for any ZooKeeper, typed one by one, given here, or read from standard input.",
  args: { hosts: verbatim("command") },
  flags: {
    server: taking(
      "",
      { ...text, label: "hosts" },
      `"host:port,host:port/chroot"; so does the first word (default ${DEFAULT_HOSTS})`,
    ),
    timeout: taking("", integer("ms", 1), "Of the session, and how long a command waits for an answer (default 30000)"),
    json: on("", "Results as JSON, one value a line"),
    yes: on("", "Every question is answered with yes"),
    readOnly: on("", "Nothing that changes nodes is run"),
    stopAtFailure: on("", "A script ends with its first command that fails"),
    anyServer: on("r", "A server without a quorum will do, for reads"),
    waitforconnection: on("", "For zkCli's scripts: here commands always wait for the session"),
    tunnel: taking("", { ...text, label: "user@host" }, "Reach the servers through this machine, by ssh with a key"),
    runOnce: taking("", { ...text, label: "line" }, "As in zk-shell: the command, as one word"),
    runFromStdin: on("", "As in zk-shell: no prompt, even at a terminal"),
    connectTimeout: taking("", seconds, "As in zk-shell: --timeout, in seconds"),
    readonly: on("", "As in zk-shell: --read-only and -r"),
    syncConnect: on("", "For zk-shell's scripts: here commands always wait for the session"),
    ...identityFlags,
    help: on("h", "This text"),
  },
  example: "vivarium shell 127.0.0.1:2181 get /app/config",
  async run() {},
});

export const shellHelp = `${helpOf(invocation).replace(/^.*$/m, "vivarium shell [options] [hosts] [command ...]")}

help lists the commands. Without one, and at a terminal, there are a prompt, completion with Tab and a history.
`;

/** @throws UsageError */
export function readInvocation(words: readonly string[], commands: readonly Command[]): Invocation {
  const names = new Set(commands.flatMap(({ name, aliases = [] }) => [name, ...aliases]));
  const place = { resolve: (word: string) => word };
  const first = readInput(invocation, words, place).values;
  const [hosts, ...rest] = first["hosts"] as string[];
  const isHosts = hosts !== undefined && !names.has(hosts) && looksLikeHosts(hosts, rest);
  // Options may also stand between the hosts and the command.
  const second = isHosts ? readInput(invocation, rest, place).values : first;
  const has = (name: string): boolean => first[name] === true || second[name] === true;
  const given = <T>(name: string): T | undefined => (second[name] ?? first[name]) as T | undefined;
  const timeoutMs =
    given<number>("timeout") ?? (Math.ceil((given<number>("connectTimeout") ?? 0) * 1000) || DEFAULT_TIMEOUT_MS);
  return {
    hosts: given<string>("server") ?? (isHosts ? hosts : DEFAULT_HOSTS),
    command: [...wordsOf(given("runOnce") ?? "").map(({ text }) => text), ...(second["hosts"] as string[])],
    isScript: has("runFromStdin"),
    tunnel: given("tunnel"),
    client: { sessionTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs, readOnly: has("anyServer") || has("readonly") },
    identity: {
      tls: has("tls"),
      ca: given("ca"),
      cert: given("cert"),
      key: given("key"),
      tokenFile: given("tokenFile"),
      user: given("user"),
      passwordFile: given("passwordFile"),
      mechanism: given("mechanism"),
      clientConfiguration: given("clientConfiguration"),
    },
    json: has("json"),
    yes: has("yes"),
    readOnly: has("readOnly") || has("readonly"),
    stopAtFailure: has("stopAtFailure"),
    help: has("help"),
  };
}

/** `host`, `host ls /` and `host:port/chroot` are; `lss /app` is a misspelt command. */
function looksLikeHosts(word: string, [next]: readonly string[]): boolean {
  return /[:,.]/.test(word) || next === undefined || !next.startsWith("/");
}
