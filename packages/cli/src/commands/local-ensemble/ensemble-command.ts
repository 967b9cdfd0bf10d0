// `vivarium ensemble`: runs a local ensemble in one terminal, for development and testing. Each server has its own
// process and directory, so killing one is a real crash. `ensemble add` and `remove` change it from another terminal.

import { resolve } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { type EnsembleMember, fourLetterWord } from "@vivarium/client";
import { formatHostAndPort, formatServerLine, parseNonNegativeInteger, Role } from "@vivarium/core/protocol";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { surviveSignals } from "../../server-signals.ts";
import type { Terminal } from "../../terminal.ts";
import { readSettings } from "../server/server-command.ts";
import { runOnAnyServer } from "./admin-channel.ts";
import { openEnsembleConsole } from "./ensemble-console.ts";
import { EnsembleDirectory, firstPortOf } from "./ensemble-directory.ts";
import { EnsembleProcesses } from "./ensemble-processes.ts";
import { EnsembleSettings } from "./ensemble-settings.ts";

const JOIN_TIMEOUT_S = 60;
const START_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 100;

interface Plan {
  readonly action: { readonly name: "run" | "add" } | { readonly name: "remove"; readonly id: number };
  readonly directory: EnsembleDirectory;
  readonly settings: readonly string[];
  readonly isForced: boolean;
}

/** Runs an ensemble until SIGTERM or SIGINT, or adds or removes a server. Returns the exit code. */
export async function ensembleCommand(invocation: Invocation): Promise<number> {
  const { line, terminal, version, program } = invocation;
  const plan = readPlan(line);
  const { action, directory } = plan;
  if (action.name === "add") return add(directory, invocation);
  if (action.name === "remove") return remove({ ...plan, id: action.id }, invocation);
  surviveSignals(terminal);
  const members = await membersToRun(directory, line);
  if (typeof members === "string") {
    terminal.printError(`vivarium ensemble: ${members}\n`);
    return ExitCode.invalidInvocation;
  }
  const running = await findRunning(members);
  if (running !== undefined) {
    terminal.printError(
      `vivarium ensemble: a server is already running on ${running.host}. Stop it first, or use another --port and --data-dir.\n`,
    );
    return ExitCode.unexpected;
  }
  await directory.finishRemovals();
  const settings = new EnsembleSettings(firstPortOf(members), plan.settings);
  const files = await directory.files();
  let processes: EnsembleProcesses | undefined;
  const web = await openEnsembleConsole({
    directory,
    hosts: async () => hostsOf(await directory.members()).join(),
    settings: settings.ofGateway,
    admin: (request) => runOnAnyServer(processes?.adminCommands ?? [], request),
    terminal,
  });
  try {
    const settingsOf = (id: number) => settings.ofServer(id);
    processes = new EnsembleProcesses({ files, readFiles: () => directory.files(), settingsOf, terminal, program });
    const webRows =
      web === undefined
        ? []
        : [web.row, ["sign in", `to change members: user and password in ${directory.superUserFile}`]];
    const rows = [...webRows, ...settings.adminRows(members.map(({ id }) => id))];
    terminal.print(startupBanner({ directory, version, members, pids: processes.pids, httpRows: rows }));
    return await processes.ended;
  } finally {
    await web?.gateway.close();
  }
}

function readPlan(line: CommandLine): Plan {
  const [, name] = line.command;
  const id = parseNonNegativeInteger(line.operands[0]);
  if (name === "remove" && id === undefined)
    throw new UsageError(`expected a numeric server ID, but got "${line.operands[0]}".`);
  readSettings(line.values("set"));
  return {
    action: name === "remove" ? { name, id: id ?? 0 } : { name: name === "add" ? name : "run" },
    directory: new EnsembleDirectory(resolve(line.value("data-dir") ?? "")),
    settings: [...line.values("set"), ...line.values("http").map((port) => `gateway.port=${port}`)],
    isForced: line.has("yes"),
  };
}

/**
 * Returns the members of the previous run, or creates new ones. Returns an error message if the options conflict with
 * the existing ensemble.
 */
async function membersToRun(
  directory: EnsembleDirectory,
  line: CommandLine,
): Promise<readonly EnsembleMember[] | string> {
  const members = await directory.members();
  if (members.length === 0) {
    return directory.create({
      voters: line.number("servers"),
      observers: line.number("observers"),
      port: line.number("port"),
    });
  }
  const voting = members.filter(({ role }) => role === Role.participant).length;
  const existing = { voters: voting, observers: members.length - voting, port: firstPortOf(members) };
  const matches = (name: string, value: number) => !line.has(name) || line.number(name) === value;
  if (matches("servers", existing.voters) && matches("observers", existing.observers) && matches("port", existing.port))
    return members;
  return `${directory.path} holds an ensemble with ${existing.voters} voters and ${existing.observers} observers, on ports from ${existing.port}. Start it without --servers, --observers and --port and change it while it runs, or use another --data-dir.`;
}

async function add(directory: EnsembleDirectory, { terminal, run }: Invocation): Promise<number> {
  const members = await directory.members();
  if ((await findRunning(members)) === undefined) return reportNotRunning(directory, terminal);
  const newMember = await directory.join(members);
  terminal.printError(`Starting server ${newMember.id} ...\n`);
  // Until the server serves, `member add` would tell the user how to set it up.
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  while (!(await findRunning([newMember]))?.isServing && performance.now() < deadlineMs) await wait(POLL_INTERVAL_MS);
  const line = `${newMember.id}=${formatServerLine({ ...newMember, role: Role.participant })}`;
  const args = ["add", line, "--when-ready", "--within", String(JOIN_TIMEOUT_S), ...connectionArgs(directory, members)];
  const code = await run(["member", ...args]);
  if (code !== ExitCode.ok) await directory.leave(newMember.id);
  return code;
}

async function remove(plan: Plan & { readonly id: number }, { terminal, run }: Invocation): Promise<number> {
  const { directory, id, isForced } = plan;
  const members = await directory.members();
  if ((await findRunning(members)) === undefined) return reportNotRunning(directory, terminal);
  const args = ["remove", String(id), ...(isForced ? ["--yes"] : []), ...connectionArgs(directory, members)];
  const code = await run(["member", ...args]);
  if (code === ExitCode.ok) await directory.leave(id);
  return code;
}

/** Returns the first of these members whose client port answers, if any. */
async function findRunning(
  members: readonly EnsembleMember[],
): Promise<{ host: string; isServing: boolean } | undefined> {
  const probes = hostsOf(members).map(async (host) => ({
    host,
    isServing: /^Mode: /m.test(await fourLetterWord(host, "srvr")),
  }));
  return Promise.any(probes).catch(() => undefined);
}

function reportNotRunning({ path }: EnsembleDirectory, terminal: Terminal): ExitCode {
  terminal.printError(
    `vivarium ensemble: no ensemble is running with the data in ${path}. Start it first: vivarium ensemble --data-dir ${path}\n`,
  );
  return ExitCode.unexpected;
}

const hostsOf = (members: readonly EnsembleMember[]) =>
  members.flatMap(({ client }) => (client === undefined ? [] : formatHostAndPort(client)));

/** The connection arguments for `vivarium member`. */
const connectionArgs = ({ superUserFile }: EnsembleDirectory, members: readonly EnsembleMember[]) => [
  "--server",
  hostsOf(members).join(),
  "--auth-file",
  superUserFile,
];

interface BannerOptions {
  readonly directory: EnsembleDirectory;
  readonly version: string;
  readonly members: readonly EnsembleMember[];
  readonly pids: ReadonlyMap<number, number>;
  /** The rows about the console and the admin servers. */
  readonly httpRows: readonly (readonly string[])[];
}

function startupBanner({ directory, version, members, pids, httpRows }: BannerOptions): string {
  const hosts = hostsOf(members).join(",");
  const rows = [
    ...members.map((member) => [`server ${member.id}`, `${hostsOf([member])}  pid ${pids.get(member.id)}`]),
    ...httpRows,
    ["data", `${directory.path}, one directory per server`],
    ["shell", `npx vivarium shell ${hosts}`],
    ["connect", `zkCli.sh -server ${hosts}`],
    ["from Node", `import { connect } from "@vivarium/client";  await connect("${hosts}")`],
    ["try", `kill -9 ${[...pids.values()].at(-1)}  # the others keep serving, and it is restarted`],
    ["members", `npx vivarium ensemble add --data-dir ${directory.path}  # in another terminal; or remove ID`],
    ["", `npx vivarium member list ${connectionArgs(directory, members).join(" ")}`],
    ["stop", "Ctrl-C"],
  ];
  const text = rows.map(([name = "", value]) => `  ${name.padEnd(9)}  ${value}`).join("\n");
  return `\nVivarium ${version}, a ZooKeeper ensemble\n\n${text}\n\n`;
}
