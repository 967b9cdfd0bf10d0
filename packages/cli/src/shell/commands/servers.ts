/** Commands that query servers with four-letter words, which do not need a session. */
import { fourLetterWord } from "@vivarium/client";
import { parseConnectString } from "@vivarium/client/internal";
import { formatHostAndPort } from "@vivarium/core/protocol";
import { type Cell, notice, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { booleanFlag, ignoredFlag, integer, optional, required, seconds, text, valueFlag } from "./parameters.ts";

/** Returns "host:port" for each server in `hosts`, or for each of the shell's servers if `hosts` is undefined. */
export function serversOf(shell: Shell, hosts: string | undefined): string[] {
  return parseConnectString(hosts ?? shell.connection.hosts).hosts.map(formatHostAndPort);
}

/** Sends a four-letter word, over TLS if the shell's session uses TLS. */
export function sendFourLetterWord({ connection }: Shell, server: string, word: string): Promise<string> {
  return fourLetterWord(server, word, { tls: connection.client.tls });
}

const flwc = command({
  name: "flwc",
  topic: "ensemble",
  description: "Sends a four-letter word to the servers.",
  args: { word: required(text), hosts: optional(text) },
  flags: {},
  example: "flwc ruok",
  async *run({ word, hosts }, shell) {
    for (const server of serversOf(shell, hosts)) {
      const response = await sendFourLetterWord(shell, server, word);
      yield value({ server, response }, response.trimEnd());
    }
  },
});

const word = (name: string, description: string): Command =>
  command({
    name,
    topic: "ensemble",
    description,
    args: { hosts: optional(text), match: optional(text) },
    flags: {},
    example: `${name} 127.0.0.1:2181`,
    async *run({ hosts, match = "" }, shell) {
      for (const server of serversOf(shell, hosts)) {
        const response = await sendFourLetterWord(shell, server, name);
        const lines = response.split("\n").filter((line) => line.includes(match));
        yield value({ server, response }, lines.join("\n").trimEnd());
      }
    },
  });

interface ServerStatus {
  readonly server: string;
  /** The values from `srvr`, and from `mntr` if requested, by name. Empty if the server did not respond. */
  readonly fields: Readonly<Record<string, string>>;
  readonly problem: string;
}

async function fetchStatus(shell: Shell, server: string, extraWord?: "mntr"): Promise<ServerStatus> {
  try {
    const response = await sendFourLetterWord(shell, server, "srvr");
    // If `mntr` is not allowed, the server's error text does not match the pattern below and is ignored.
    const all =
      extraWord === undefined ? response : `${response}\n${await sendFourLetterWord(shell, server, extraWord)}`;
    const fields = Object.fromEntries(
      [...all.matchAll(/^([^:\t\n\r\u2028\u2029]+)(?:: |\t)(.*)$/gm)].map(([, name = "", text = ""]) => [name, text]),
    );
    return { server, fields, problem: fields["Mode"] === undefined ? response.trim() : "" };
  } catch (error) {
    return { server, fields: {}, problem: (error as Error).message };
  }
}

const number = (text: string | undefined): Cell => (text === undefined ? "" : Number(text));

/** The thresholds that `chkzk` uses to compare servers. `metric` is the name in the output of `srvr` or `mntr`. */
const TOLERANCES = [
  { metric: "Node count", label: "node counts", maxDifference: 0 },
  { metric: "zk_ephemerals_count", label: "ephemeral node counts", maxDifference: 50 },
  { metric: "zk_approximate_data_size", label: "data sizes", maxDifference: 1000 },
  { metric: "zk_global_sessions", label: "session counts", maxDifference: 150 },
  { metric: "Zxid", label: "zxids", maxDifference: 200 },
] as const;

const chkzk = command({
  name: "chkzk",
  topic: "ensemble",
  description:
    "Checks that all servers are serving, that there is one leader, and that their statistics are nearly equal. Exits with code 1 otherwise.",
  args: { hosts: optional(text) },
  flags: { verbose: booleanFlag("v", "Show the status of each server"), reverseLookup: ignoredFlag },
  switches: ["verbose", "reverseLookup"],
  example: "chkzk host-1:2181,host-2:2181 -v",
  async *run({ hosts, verbose }, shell) {
    const statuses = await Promise.all(serversOf(shell, hosts).map((server) => fetchStatus(shell, server, "mntr")));
    if (verbose) {
      const rows = statuses.map(({ server, fields }) => [
        server,
        fields["Mode"] ?? "not serving",
        fields["Zxid"] ?? "",
        number(fields["Node count"]),
        number(fields["Connections"]),
      ]);
      yield { kind: "table", columns: ["server", "mode", "zxid", "nodes", "connections"], rows };
    }
    const problems = statuses
      .filter(({ problem }) => problem !== "")
      .map(({ server, problem }) => `${server}: ${problem}`);
    const modes = statuses.map(({ fields }) => fields["Mode"]);
    const leaders = modes.filter((mode) => mode === "leader").length;
    if (leaders > 1) problems.push(`${leaders} servers claim to be the leader.`);
    if (leaders === 0 && modes.includes("follower") && statuses.length > 2)
      problems.push("None of these servers is the leader.");
    problems.push(...differences(statuses));
    for (const problem of problems) yield notice(problem);
    yield value({ passed: problems.length === 0 }, problems.length === 0 ? "passed" : "failed");
    if (problems.length > 0) shell.exitCode = 1;
  },
});

function differences(statuses: readonly ServerStatus[]): string[] {
  return TOLERANCES.flatMap(({ metric, label, maxDifference }) => {
    // Until the first write of an epoch, the leader reports a zxid with counter 0, which belongs to no transaction.
    const texts = statuses.flatMap(({ fields }) => fields[metric] ?? []).filter((text) => !/^0x\w+0{8}$/.test(text));
    const spread = Math.max(...texts.map(Number)) - Math.min(...texts.map(Number));
    if (spread <= maxDifference) return [];
    return `The servers have different ${label}: ${[...new Set(texts)].join(", ")}. Under load, this can be temporary.`;
  });
}

const top = command({
  name: "top",
  topic: "ensemble",
  description: "Shows live statistics for each server until Ctrl-C.",
  args: { hosts: optional(text) },
  flags: {
    times: valueFlag("n", integer("times", 1), "Exit after this many updates"),
    interval: valueFlag("i", seconds, "Time between updates (default 2)"),
  },
  example: "top host-1:2181,host-2:2181",
  stopsWithoutReader: true,
  async *run({ hosts, times = Number.POSITIVE_INFINITY, interval = 2 }, shell) {
    const { setTimeout: wait } = await import("node:timers/promises");
    const servers = serversOf(shell, hosts);
    const before = new Map<string, { received: number; atMs: number }>();
    for (let time = 0; time < times; time++) {
      if (time > 0) await wait(interval * 1000, undefined, { signal: shell.signal });
      const statuses = await Promise.all(servers.map((server) => fetchStatus(shell, server)));
      const rows = statuses.map(({ server, fields, problem }): Cell[] => {
        const now = { received: Number(fields["Received"] ?? 0), atMs: performance.now() };
        const last = before.get(server);
        before.set(server, now);
        const rate =
          last === undefined
            ? ""
            : Math.max(0, Math.round(((now.received - last.received) * 1000) / (now.atMs - last.atMs)));
        const [, average = "", max = ""] = (fields["Latency min/avg/max"] ?? "").split("/");
        const load = [number(fields["Connections"]), number(fields["Outstanding"]), number(fields["Node count"])];
        return [
          server,
          fields["Mode"] ?? (problem || "not serving"),
          rate,
          average,
          max,
          ...load,
          fields["Zxid"] ?? "",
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
  flwc,
];
