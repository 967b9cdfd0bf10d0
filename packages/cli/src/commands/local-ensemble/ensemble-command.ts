// `vivarium ensemble`: a whole ensemble on this machine, in one terminal, for people who want to try one. Each server is
// a process of its own with a directory of its own, so that killing one is the real thing; what they say is prefixed. From
// another terminal servers are added and removed while it runs.

import { resolve } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { type EnsembleMember, fourLetterWord } from "@vivarium/client";
import { formatHostAndPort, formatServerLine, Role, readWholeNumber } from "@vivarium/core/protocol";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { memberCommand } from "../members/member-command.ts";
import { readSettings } from "../server-command.ts";
import { EnsembleDirectory, firstPortOf } from "./ensemble-directory.ts";
import { EnsembleProcesses } from "./ensemble-processes.ts";

const DEFAULT_PORT = 2181;
const JOIN_WITHIN_S = 60;
const END_WITHIN_MS = 30_000;
const LOOK_AGAIN_MS = 100;

const options: readonly OptionSpec[] = [
  { name: "servers", value: "N", doc: "Servers that vote, 1 to 9 (default 3)" },
  { name: "observers", value: "N", doc: "Further servers that only observe (default 0)" },
  { name: "port", value: "P", doc: `Client port of the first server; the others follow (default ${DEFAULT_PORT})` },
  { name: "data-dir", value: "D", doc: "Where each server gets a directory (default ./data/ensemble)" },
  { name: "set", value: "name=value", multiple: true, doc: "Any setting, for all servers" },
  { name: "yes", doc: "With remove: also when fewer servers may fail after it" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Runs a whole ensemble on this machine, to try one.

  vivarium ensemble [--servers 3] [options]

And while it runs, in another terminal:

  vivarium ensemble add         one more server
  vivarium ensemble remove ID   one less; its data is deleted

${optionsHelp(options)}

Each server is a process of its own: kill one, and watch the others carry on. A server that ends is started again.
Ctrl-C stops them all, and so does the end of this process; the data stays, and the next start goes on with it and with the members
that there are then.
`;

export interface EnsembleCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  readonly version: string;
  /** The file that Node.js runs for `vivarium`. */
  readonly program: string;
}

interface Plan {
  readonly action: { readonly name: "run" | "add" } | { readonly name: "remove"; readonly id: number };
  /** Undefined where it was not said. */
  readonly voters: number | undefined;
  readonly observers: number | undefined;
  readonly port: number | undefined;
  readonly directory: EnsembleDirectory;
  readonly settings: readonly string[];
  readonly mayRisk: boolean;
}

/** Runs an ensemble until a signal ends it, or changes one that runs; returns the exit code of the process. */
export async function ensembleCommand(given: EnsembleCommandOptions): Promise<ExitCode> {
  const { words, terminal, version, program } = given;
  const plan = await planOf({ name: "ensemble", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const { action, directory, settings } = plan;
  if (action.name === "add") return add(directory, terminal);
  if (action.name === "remove") return remove({ ...plan, id: action.id }, terminal);
  const members = await membersToRun(plan);
  if (typeof members === "string") {
    terminal.complain(`vivarium ensemble: ${members}\n`);
    return ExitCode.invalidInvocation;
  }
  const files = await directory.files();
  const processes = new EnsembleProcesses({ files, look: () => directory.files(), settings, terminal, program });
  terminal.print(greeting(directory, version, members, processes.pids));
  return processes.ended;
}

function readPlan(line: CommandLine): Plan {
  const [name, operand, ...others] = line.operands;
  const id = readWholeNumber(operand);
  const number = (name: string, from: number, to: number) =>
    line.has(name) ? wholeNumber(line, { name, from, to, otherwise: from }) : undefined;
  if (name === "remove" && id === undefined)
    throw new UsageError("which server? Write its id: vivarium ensemble remove 3.");
  const left = name === "add" ? operand : name === "remove" ? others[0] : name;
  if (left !== undefined) throw new UsageError(`what is ${left}? Write --servers N for a number of servers.`);
  readSettings(line.values("set"));
  return {
    action: name === "remove" ? { name, id: id ?? 0 } : { name: name === "add" ? name : "run" },
    voters: number("servers", 1, 9),
    observers: number("observers", 0, 9),
    port: number("port", 1, 60_000),
    directory: new EnsembleDirectory(resolve(line.value("data-dir") ?? "data/ensemble")),
    settings: line.values("set"),
    mayRisk: line.has("yes"),
  };
}

/** Those of the last time, if there are any; a sentence instead when others were asked for. */
async function membersToRun(plan: Plan): Promise<readonly EnsembleMember[] | string> {
  const { directory, voters, observers, port } = plan;
  const members = await directory.members();
  if (members.length === 0) {
    return directory.begin({ voters: voters ?? 3, observers: observers ?? 0, port: port ?? DEFAULT_PORT });
  }
  const voting = members.filter(({ role }) => role === Role.participant).length;
  const there = { voters: voting, observers: members.length - voting, port: firstPortOf(members) };
  const isAsItWas =
    (voters ?? there.voters) === there.voters &&
    (observers ?? there.observers) === there.observers &&
    (port ?? there.port) === there.port;
  if (isAsItWas) return members;
  return `${directory.path} holds an ensemble with ${there.voters} voters and ${there.observers} observers, on ports from ${there.port}. Start it without --servers, --observers and --port and change it while it runs, or name another --data-dir.`;
}

async function add(directory: EnsembleDirectory, terminal: Terminal): Promise<ExitCode> {
  const members = await directory.members();
  if (!(await areRunning(members))) return complainOfSilence(directory, terminal);
  const joiner = await directory.join(members);
  const line = `${joiner.id}=${formatServerLine({ ...joiner, role: Role.participant })}`;
  const words = ["add", line, "--when-ready", "--within", String(JOIN_WITHIN_S), ...accessTo(directory, members)];
  const code = await memberCommand({ words, terminal });
  if (code !== ExitCode.ok) await takeAway(directory, joiner);
  return code;
}

async function remove(plan: Plan & { readonly id: number }, terminal: Terminal): Promise<ExitCode> {
  const { directory, id, mayRisk } = plan;
  const members = await directory.members();
  if (!(await areRunning(members))) return complainOfSilence(directory, terminal);
  const words = ["remove", String(id), ...(mayRisk ? ["--yes"] : []), ...accessTo(directory, members)];
  const code = await memberCommand({ words, terminal });
  const leaver = members.find((member) => member.id === id);
  if (code === ExitCode.ok && leaver !== undefined) await takeAway(directory, leaver);
  return code;
}

/** The process that runs the others ends this one when its directory has gone. */
async function takeAway(directory: EnsembleDirectory, member: EnsembleMember): Promise<void> {
  const deleteFiles = await directory.leave(member.id);
  const deadlineMs = performance.now() + END_WITHIN_MS;
  while ((await areRunning([member])) && performance.now() < deadlineMs) await wait(LOOK_AGAIN_MS);
  await deleteFiles();
}

async function areRunning(members: readonly EnsembleMember[]): Promise<boolean> {
  const asked = hostsOf(members).map((host) => fourLetterWord(host, "srvr"));
  return Promise.any(asked).then(
    () => true,
    () => false,
  );
}

function complainOfSilence({ path }: EnsembleDirectory, terminal: Terminal): ExitCode {
  terminal.complain(
    `vivarium ensemble: no ensemble runs with the data in ${path}. Start it first: vivarium ensemble --data-dir ${path}\n`,
  );
  return ExitCode.unexpected;
}

const hostsOf = (members: readonly EnsembleMember[]) =>
  members.flatMap(({ client }) => (client === undefined ? [] : formatHostAndPort(client)));

/** For `vivarium member`. */
const accessTo = ({ superUserFile }: EnsembleDirectory, members: readonly EnsembleMember[]) => [
  "--server",
  hostsOf(members).join(),
  "--auth-file",
  superUserFile,
];

function greeting(
  directory: EnsembleDirectory,
  version: string,
  members: readonly EnsembleMember[],
  pids: ReadonlyMap<number, number>,
): string {
  const hosts = hostsOf(members).join(",");
  const rows = [
    ...members.map((member) => [`server ${member.id}`, `${hostsOf([member])}  pid ${pids.get(member.id)}`]),
    ["data", `${directory.path}, a directory for each`],
    ["shell", `npx vivarium shell ${hosts}`],
    ["connect", `zkCli.sh -server ${hosts}`],
    ["from Node", `import { connect } from "@vivarium/client";  await connect("${hosts}")`],
    ["try", `kill -9 ${[...pids.values()].at(-1)}  # the others carry on, and it comes back`],
    ["members", `vivarium ensemble add --data-dir ${directory.path}  # in another terminal; or remove ID`],
    ["", `vivarium member list ${accessTo(directory, members).join(" ")}`],
    ["stop", "Ctrl-C"],
  ];
  const text = rows.map(([name = "", value]) => `  ${name.padEnd(9)}  ${value}`).join("\n");
  return `\nVivarium ${version}, a ZooKeeper ensemble\n\n${text}\n\n`;
}
