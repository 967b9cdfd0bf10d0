/** Commands that query servers with four-letter words, which do not need a session. */
import { fourLetterWord, parseConnectString } from "@vivarium/client";
import { formatHostAndPort } from "@vivarium/core/protocol";
import { type Cell, notice, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { TOLERANCES } from "./conf.ts";
import { idle, integer, on, one, optional, seconds, taking, text } from "./parameters.ts";

/** Returns "host:port" for each server in `hosts`, or for each of the shell's servers if `hosts` is undefined. */
export function serversOf(shell: Shell, hosts: string | undefined): string[] {
  return parseConnectString(hosts ?? shell.connection.hosts).hosts.map(formatHostAndPort);
}

/** Sends a four-letter word, over TLS if the shell's session uses TLS. */
export function askWord({ connection }: Shell, server: string, word: string): Promise<string> {
  return fourLetterWord(server, word, { tls: connection.client.tls });
}

const anyWord = command({
  name: "flwc",
  topic: "ensemble",
  does: "Sends a four-letter word to the servers.",
  args: { word: one(text), hosts: optional(text) },
  flags: {},
  example: "flwc ruok",
  async *run({ word, hosts }, shell) {
    for (const server of serversOf(shell, hosts)) {
      const response = await askWord(shell, server, word);
      yield value({ server, response }, response.trimEnd());
    }
  },
});

const word = (name: string, does: string): Command =>
  command({
    name,
    topic: "ensemble",
    does,
    args: { hosts: optional(text), match: optional(text) },
    flags: {},
    example: `${name} 127.0.0.1:2181`,
    async *run({ hosts, match = "" }, shell) {
      for (const server of serversOf(shell, hosts)) {
        const response = await askWord(shell, server, name);
        const lines = response.split("\n").filter((line) => line.includes(match));
        yield value({ server, response }, lines.join("\n").trimEnd());
      }
    },
  });

interface Look {
  readonly server: string;
  /** The values from `srvr`, and from `mntr` if requested, by name. Empty if the server did not respond. */
  readonly said: Readonly<Record<string, string>>;
  readonly problem: string;
}

async function look(shell: Shell, server: string, more?: "mntr"): Promise<Look> {
  try {
    const response = await askWord(shell, server, "srvr");
    // If `mntr` is not allowed, the server's error text does not match the pattern below and is ignored.
    const all = more === undefined ? response : `${response}\n${await askWord(shell, server, more)}`;
    const said = Object.fromEntries(
      [...all.matchAll(/^([^:\t\n]+)(?:: |\t)(.*)$/gm)].map(([, name = "", text = ""]) => [name, text]),
    );
    return { server, said, problem: said["Mode"] === undefined ? response.trim() : "" };
  } catch (error) {
    return { server, said: {}, problem: (error as Error).message };
  }
}

const number = (text: string | undefined): Cell => (text === undefined ? "" : Number(text));

const chkzk = command({
  name: "chkzk",
  topic: "ensemble",
  does: "Checks that all servers are serving, have one leader, and differ by no more than the conf limits. Exits with code 1 otherwise.",
  args: { hosts: optional(text) },
  flags: { verbose: on("v", "Show the status of each server"), reverseLookup: idle },
  switches: ["verbose", "reverseLookup"],
  example: "chkzk host-1:2181,host-2:2181 -v",
  async *run({ hosts, verbose }, shell) {
    const looks = await Promise.all(serversOf(shell, hosts).map((server) => look(shell, server, "mntr")));
    if (verbose) {
      const rows = looks.map(({ server, said }) => [
        server,
        said["Mode"] ?? "not serving",
        said["Zxid"] ?? "",
        number(said["Node count"]),
        number(said["Connections"]),
      ]);
      yield { kind: "table", columns: ["server", "mode", "zxid", "nodes", "connections"], rows };
    }
    const problems = looks
      .filter(({ problem }) => problem !== "")
      .map(({ server, problem }) => `${server}: ${problem}`);
    const modes = looks.map(({ said }) => said["Mode"]);
    const leaders = modes.filter((mode) => mode === "leader").length;
    if (leaders > 1) problems.push(`${leaders} servers claim to be the leader.`);
    if (leaders === 0 && modes.includes("follower") && looks.length > 2)
      problems.push("None of these servers is the leader.");
    problems.push(...differences(looks, shell.variables));
    for (const problem of problems) yield notice(problem);
    yield value({ passed: problems.length === 0 }, problems.length === 0 ? "passed" : "failed");
    if (problems.length > 0) shell.exitCode = 1;
  },
});

function differences(looks: readonly Look[], variables: Shell["variables"]): string[] {
  return TOLERANCES.flatMap(({ name, line, what, usual }) => {
    // Until the first write of an epoch, the leader reports a zxid with counter 0, which belongs to no transaction.
    const texts = looks.flatMap(({ said }) => said[line] ?? []).filter((text) => !/^0x\w+0{8}$/.test(text));
    const spread = Math.max(...texts.map(Number)) - Math.min(...texts.map(Number));
    if (spread <= (variables.get(name) ?? usual)) return [];
    return `The servers have different ${what}: ${[...new Set(texts)].join(", ")}. Under load, this can be temporary.`;
  });
}

const top = command({
  name: "top",
  topic: "ensemble",
  does: "Shows live statistics for each server until Ctrl-C.",
  args: { hosts: optional(text) },
  flags: {
    times: taking("n", integer("times", 1), "Exit after this many updates"),
    interval: taking("i", seconds, "Time between updates (default 2)"),
  },
  example: "top host-1:2181,host-2:2181",
  async *run({ hosts, times = Number.POSITIVE_INFINITY, interval = 2 }, shell) {
    const { setTimeout: wait } = await import("node:timers/promises");
    const servers = serversOf(shell, hosts);
    const before = new Map<string, { received: number; atMs: number }>();
    for (let time = 0; time < times; time++) {
      if (time > 0) await wait(interval * 1000, undefined, { signal: shell.signal });
      const looks = await Promise.all(servers.map((server) => look(shell, server)));
      const rows = looks.map(({ server, said, problem }): Cell[] => {
        const now = { received: Number(said["Received"] ?? 0), atMs: performance.now() };
        const last = before.get(server);
        before.set(server, now);
        const rate =
          last === undefined
            ? ""
            : Math.max(0, Math.round(((now.received - last.received) * 1000) / (now.atMs - last.atMs)));
        const [, average = "", longest = ""] = (said["Latency min/avg/max"] ?? "").split("/");
        const load = [number(said["Connections"]), number(said["Outstanding"]), number(said["Node count"])];
        return [
          server,
          said["Mode"] ?? (problem || "not serving"),
          rate,
          average,
          longest,
          ...load,
          said["Zxid"] ?? "",
        ];
      });
      const columns = [
        "server",
        "mode",
        "requests/s",
        "average ms",
        "max ms",
        "connections",
        "outstanding",
        "nodes",
        "zxid",
      ];
      yield { kind: "table", columns, rows, replaces: time > 0 };
    }
  },
});

export const servers: readonly Command[] = [
  chkzk,
  top,
  word("srvr", "Shows each server's version, mode and statistics."),
  word("mntr", "Shows each server's metrics."),
  word("cons", "Lists each server's client connections."),
  word("dump", "Lists sessions and their ephemeral nodes."),
  anyWord,
];
