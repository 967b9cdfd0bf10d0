/** `vivarium migrate`: a member of an ensemble of Apache's goes on as one of ours, on the same directory, or the other way. */
import { resolve } from "node:path";
import type { ClientOptions, ServerView } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { isServerProperty, type ServerConfig } from "@vivarium/server/internal/config";
import { DataDirectories } from "@vivarium/server/internal/storage";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { hasSessionSecret } from "../doctor/session-passwords.ts";
import { systemPropertiesIn } from "../environment/jvm-flags.ts";
import { loadServerConfig } from "../environment/load-server-config.ts";
import { identityOptions, readIdentity } from "../identity-options.ts";
import { readSettings } from "../server-command.ts";
import { describeFailure } from "../start-failure.ts";
import { type Owner, ownerToRunAs, rootOwnedFiles } from "./data-owner.ts";
import { doubtsAboutCommand, lostProperties, propertiesOfRunningServer } from "./lost-properties.ts";
import type { ProvenData } from "./proven-data.ts";
import { runCommand } from "./run-command.ts";
import { commandService, ownService, type Service, ServiceError } from "./service.ts";
import { type Survey, survey } from "./survey.ts";
import { takeOver, WentBack } from "./take-over.ts";

const options: readonly OptionSpec[] = [
  { name: "apache", value: "COMMAND", doc: "What stops and starts Apache's server; {} is the place of stop and start" },
  { name: "vivarium", value: "COMMAND", doc: "The same for ours (default: it is started as a process of its own)" },
  { name: "back", doc: "From Vivarium to Apache ZooKeeper" },
  { name: "check", doc: "Only tells whether it can be done" },
  { name: "yes", doc: "Also when something speaks against it" },
  {
    name: "set",
    value: "name=value",
    multiple: true,
    doc: "A setting that Apache's server has from its start command",
  },
  { name: "within", value: "S", doc: "How long the new server may take until it is in step (default 600)" },
  ...identityOptions,
  { name: "timeout", value: "MS", doc: "How long to wait for an answer (default 5000)" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Takes over a server of Apache ZooKeeper's on this machine, while its ensemble serves.

  vivarium migrate zoo.cfg --check
  vivarium migrate zoo.cfg --apache 'bin/zkServer.sh {}'
  vivarium migrate zoo.cfg --apache 'systemctl {} zookeeper' --vivarium 'systemctl {} vivarium'

${optionsHelp(options)}

First it looks at the configuration, the data and the other members, and changes nothing when something is amiss. Then it
stops the old server and starts the new one on the same files. If that is not in step in time, or its data is not what the
leader has, the old one is started again. Ctrl-C and SIGTERM go back to the old server too; after a hangup it carries on.

It ends with 0 when the new server serves, or --check found nothing; with 1 when all is as before, with 2 for words that
make no sense. docs/migrate.md tells the rest.
`;

export interface MigrateCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  /** The file that Node.js runs for `vivarium`. */
  readonly program: string;
}

interface Plan {
  readonly file: string;
  /** Undefined where it is only checked. */
  readonly apache: string | undefined;
  readonly vivarium: string | undefined;
  readonly isBack: boolean;
  readonly isCheck: boolean;
  readonly mayRisk: boolean;
  readonly settings: readonly string[];
  readonly identity: ClientOptions;
  readonly withinMs: number;
  readonly timeoutMs: number;
}

export async function migrateCommand({ words, terminal, program }: MigrateCommandOptions): Promise<ExitCode> {
  const plan = await planOf({ name: "migrate", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const complain = (line: string) => terminal.complain(`vivarium migrate: ${line}\n`);
  try {
    return await migrate(plan, program, terminal, complain);
  } catch (error) {
    if (error instanceof WentBack) {
      complain(`${error.message}. The server runs as before.`);
      return ExitCode.unexpected;
    }
    if (error instanceof ServiceError) {
      complain(`${error.message.replace(/\.$/, "")}. Check whether a server runs here, and start one by hand.`);
      return ExitCode.unexpected;
    }
    const { exitCode, lines, expected } = describeFailure(error);
    if (!expected) throw error;
    for (const line of lines) complain(line);
    return exitCode;
  }
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const [file, ...others] = line.operands;
  if (file === undefined) throw new UsageError("which server? Write the name of its zoo.cfg.");
  if (others.length > 0) throw new UsageError(`one configuration file is enough: what is ${others.join(" ")}?`);
  const apache = line.value("apache");
  if (apache === undefined && !line.has("check")) {
    throw new UsageError(
      "how does Apache's server stop and start? Write --apache 'bin/zkServer.sh {}', or --apache 'systemctl {} zookeeper'. With --check nothing is stopped.",
    );
  }
  readSettings(line.values("set"));
  return {
    file: resolve(file),
    apache,
    vivarium: line.value("vivarium"),
    isBack: line.has("back"),
    isCheck: line.has("check"),
    mayRisk: line.has("yes"),
    settings: line.values("set"),
    identity: await readIdentity(line),
    withinMs: wholeNumber(line, { name: "within", from: 1, to: 1_000_000, otherwise: 600 }) * 1000,
    timeoutMs: wholeNumber(line, { name: "timeout", from: 1, to: 600_000, otherwise: 5000 }),
  };
}

async function migrate(
  plan: Plan,
  program: string,
  terminal: Terminal,
  complain: (line: string) => void,
): Promise<ExitCode> {
  const { file, isBack, settings } = plan;
  const overrides = readSettings(settings);
  const loaded = await loadServerConfig({ file, overrides });
  const { config, warnings, environmentFiles } = loaded;
  if (environmentFiles.length > 0) terminal.print(`The settings in ${environmentFiles.join(" and ")} apply.\n`);
  const running = isBack ? [] : await propertiesOfRunningServer(file);
  const lost = await lostProperties(running ?? [], { file, overrides, systemProperties: loaded.systemProperties });
  if (lost.some(({ isAboutSecurity }) => isAboutSecurity)) {
    for (const { message } of lost) complain(message);
    complain("A security setting would be lost, which --yes does not allow. Nothing was changed.");
    return ExitCode.unexpected;
  }
  const before = await survey({ config, warnings, ...plan });
  const { data } = before.files;
  if (data === null) {
    for (const doubt of before.doubts) complain(doubt);
    complain("The data cannot be loaded. Nothing was changed.");
    return ExitCode.unexpected;
  }
  terminal.print(`${describe(before, data)}\n`);
  const [old, next] = isBack
    ? (["Vivarium", "Apache ZooKeeper"] as const)
    : (["Apache ZooKeeper", "Vivarium"] as const);
  const { self } = before;
  if (self.version !== null && kindOf(self) === next) {
    complain(`Server ${self.id} runs ${next} already.${isBack ? "" : " --back takes it to Apache ZooKeeper."}`);
    return ExitCode.unexpected;
  }
  const owner = await ownerToRunAs(config);
  const startsOwnProcess = !isBack && plan.vivarium === undefined;
  if (running === undefined) {
    terminal.print(
      `No Apache process with ${file} is visible, so its -D options were not compared. Check them yourself.\n`,
    );
  }
  const doubts = [
    ...lost.map(({ message }) => message),
    ...(plan.vivarium === undefined ? [] : doubtsAboutCommand(plan.vivarium, overrides)),
    ...before.doubts,
    ...(startsOwnProcess ? await doubtsAboutOwner(program, owner) : []),
  ];
  if (isBack) doubts.push(...(await doubtsAboutSessions(config)));
  else doubts.push(...(await doubtsAboutCertificates(config, plan.timeoutMs)));
  for (const doubt of doubts) complain(doubt);
  if (doubts.length > 0 && !plan.mayRisk) complain("Nothing was changed; add --yes if it is to be done all the same.");
  if (doubts.length > 0 && !plan.mayRisk) return ExitCode.unexpected;
  if (plan.apache === undefined || plan.isCheck) {
    terminal.print(`It can go on as ${next}. Nothing was changed.\n`);
    return ExitCode.ok;
  }

  const { dataDir } = config;
  const byCommand = (template: string, pidFile: string) =>
    commandService({ template, pidFile, owner, show: (output) => terminal.complain(output) });
  const apache = byCommand(plan.apache, `${dataDir}/zookeeper_server.pid`);
  const own = { program, configFile: file, settings, dataDir, owner };
  const vivarium = plan.vivarium === undefined ? ownService(own) : byCommand(plan.vivarium, "");
  const services = isBack ? { from: vivarium, to: apache } : { from: apache, to: vivarium };
  const rootOwnedBefore = owner === undefined ? [] : await rootOwnedFiles(config);
  try {
    const tell = (progress: string) => terminal.complain(`${progress}\n`);
    await survivingSignals(terminal, (isInterrupted) =>
      takeOver({ config, survey: before, ...services, withinMs: plan.withinMs, tell, isInterrupted }),
    );
  } finally {
    if (owner !== undefined) await warnOfRootOwnedFiles({ config, owner, known: rootOwnedBefore }, complain);
  }
  const variables = new Set(
    systemPropertiesIn(process.env).flatMap(({ name, source }) => (isServerProperty(name) ? [source] : [])),
  );
  if (variables.size > 0)
    terminal.print(`Every later start needs ${[...variables].join(" and ")} as set in this shell.\n`);
  terminal.print(`${whatComesNext(before, old, next, services)}\n`);
  return ExitCode.ok;
}

interface Services {
  readonly from: Service;
  readonly to: Service;
}

/**
 * If this process ended between stopping one server and starting the other, none would be running. SIGINT, SIGTERM and
 * SIGQUIT therefore only ask `work` to go back. SIGHUP is ignored: losing the terminal is no request to stop.
 */
async function survivingSignals<T>(terminal: Terminal, work: (isInterrupted: () => boolean) => Promise<T>): Promise<T> {
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
  };
  const ignore = (): void => {};
  const forget = terminal.onStopSignal(interrupt);
  process.on("SIGQUIT", interrupt).on("SIGHUP", ignore);
  try {
    return await work(() => isInterrupted);
  } finally {
    forget();
    process.off("SIGQUIT", interrupt).off("SIGHUP", ignore);
  }
}

/** Apache ZooKeeper 3.9.5 does not verify host names by default, so its ensembles may run with certificates that fail here. */
async function doubtsAboutCertificates(config: ServerConfig, timeoutMs: number): Promise<string[]> {
  if (!config.sslQuorum) return [];
  const { checkMemberCertificates } = await import("@vivarium/server/internal/tls");
  return checkMemberCertificates({ config, timeoutMs });
}

/** An installation in root's home directory is out of reach of other users. That must show before a server is stopped. */
async function doubtsAboutOwner(program: string, owner: Owner | undefined): Promise<string[]> {
  if (owner === undefined) return [];
  const { failure } = await runCommand(process.execPath, [program, "--version"], owner);
  if (failure === null) return [];
  return [
    `The server must run as user ${owner.uid}, which owns its data, but "${process.execPath} ${program} --version" ${failure} as that user. Install Node.js and Vivarium where that user can read them.`,
  ];
}

/** A command of the operator's may start the server as root, which only shows afterwards. */
async function warnOfRootOwnedFiles(
  { config, owner, known }: { config: ServerConfig; owner: Owner; known: readonly string[] },
  complain: (line: string) => void,
): Promise<void> {
  const created = (await rootOwnedFiles(config)).filter((path) => !known.includes(path));
  if (created.length === 0) return;
  const directories = [...new Set([config.dataDir, config.dataLogDir])].join(" ");
  complain(
    `The data belongs to user ${owner.uid}, but the start command has created files as root: ${created.join(", ")}. If the server runs as root, stop it, run "chown -R ${owner.uid}:${owner.gid} ${directories}", and start it as that user.`,
  );
}

/** At the next boot the old server would start again, and compete with the new one for the ports and the files. */
function bootAdvice(old: string, { from, to }: Services): string[] {
  const disable = from.systemctl("disable");
  const enable = to.systemctl("enable");
  return [
    disable === undefined
      ? `If a systemd unit or an init script starts ${old} at boot, disable it now (systemctl disable UNIT).`
      : `Disable the old systemd unit now, or it starts ${old} at the next boot: ${disable}`,
    ...(enable === undefined ? [] : [`Enable the new unit: ${enable}`]),
  ];
}

const kindOf = ({ version }: ServerView) => (/vivarium/.test(version ?? "") ? "Vivarium" : "Apache ZooKeeper");

function describe({ self, others }: Survey, data: ProvenData): string {
  const { id, client, state, version } = self;
  const what = version === null ? `does not serve (${state})` : `runs ${kindOf(self)} ${version} (${state})`;
  const serving = others.filter(({ isServing }) => isServing).length;
  return [
    `Server ${id} at ${client} ${what}.`,
    `Its data: ${data.znodes} znodes up to 0x${zxidHex(data.zxid)}${data.differsAt === null ? ", all with the leader's digests" : ""}.`,
    ...(others.length === 0 ? [] : [`${serving} of ${others.length} other members serve.`]),
  ].join("\n");
}

function whatComesNext({ self, others }: Survey, old: string, next: string, { from, to }: Services): string {
  // Whoever leads comes last, so that leadership moves once.
  const left = others
    .filter((server) => server.version !== null && kindOf(server) === old)
    .sort((a, b) => Number(a.state === "leader") - Number(b.state === "leader"))
    .map(({ id, client, state }) => `${id} at ${client}${state === "leader" ? ", which leads" : ""}`);
  return [
    `Server ${self.id} runs ${next} now. It is in step, and has what the leader has.`,
    `From now on start it by: ${to.command}`,
    ...bootAdvice(old, { from, to }),
    left.length === 0
      ? `No other member runs ${old}.`
      : `Next, with the same command there: server ${left.join("; then server ")}.`,
  ].join("\n");
}

/** Apache ZooKeeper accepts only computed session passwords. */
async function doubtsAboutSessions(config: ServerConfig): Promise<string[]> {
  if (config.sessionPasswords === "computed") return [];
  if (!(await hasSessionSecret(new DataDirectories(config).snapshots, config))) return [];
  return [
    "Session passwords are derived from a secret, so every session that reaches Apache ZooKeeper would expire. First restart every server with session.passwords=both (a standalone server can skip this), then with session.passwords=computed.",
  ];
}
