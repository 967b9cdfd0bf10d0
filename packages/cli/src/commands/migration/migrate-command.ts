import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import type { ClientOptions } from "@vivarium/client";
import { hasSecurePort, zxidHex } from "@vivarium/core/protocol";
import { formatProblem, isServerProperty, parseProperties, type ServerConfig } from "@vivarium/server/internal/config";
import { decodeConfig } from "@vivarium/server/internal/startup";
import { DataDirectories } from "@vivarium/server/internal/storage";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { isApache39, OLD_APACHE_RISK, releaseOf, versionProblem } from "../apache-version.ts";
import { readIdentity } from "../client-options.ts";
import { hasSessionSecret } from "../doctor/session-passwords.ts";
import { systemPropertiesIn } from "../environment/jvm-flags.ts";
import { loadServerConfig } from "../environment/load-server-config.ts";
import { readSettings } from "../server/server-command.ts";
import { describeFailure } from "../server/start-failure.ts";
import { blockersFromIgnoredLines, blockersFromRecordSize } from "./apache-properties.ts";
import { checkCapacity } from "./check-capacity.ts";
import { type Owner, ownerToRunAs, rootOwnedFiles } from "./data-owner.ts";
import { blockersFromCommand, lostProperties, propertiesOfRunningServer } from "./lost-properties.ts";
import { lostProtections, TENANTS_PROBLEM } from "./lost-protections.ts";
import { addPrometheusNames, planPrometheusNames } from "./prometheus-names.ts";
import { adminServerNote, checkInstalledRelease, containerNote } from "./release-differences.ts";
import { implementationOf, remainingSteps } from "./remaining-steps.ts";
import { runCommand } from "./run-command.ts";
import { commandService, installedApacheVersion, type Service, ServiceError, spawnedService } from "./service.ts";
import { type Blocker, blockersFromSecurePorts, blockersOf, type Survey, survey } from "./survey.ts";
import { RolledBackError, switchServer } from "./switch-server.ts";
import type { VerifiedData } from "./verify-data.ts";

const QUORUM_PASSWORD_PROBLEM =
  "Apache ZooKeeper ignores quorum.auth.password. Put the password in the JAAS sections QuorumServer and QuorumLearner, for the user quorum, and remove the setting.";

interface Plan {
  readonly file: string;
  /** The command that starts and stops Apache ZooKeeper. May be undefined with `--check`. */
  readonly apache: string | undefined;
  readonly vivarium: string | undefined;
  readonly isBack: boolean;
  readonly isCheck: boolean;
  /** Confirms the downtime of a standalone server. It overrides no check. */
  readonly isConfirmed: boolean;
  /** The names of the checks that may fail. */
  readonly ignored: readonly string[];
  readonly settings: readonly string[];
  readonly identity: ClientOptions;
  readonly withinMs: number;
  readonly timeoutMs: number;
}

/** `vivarium migrate`: switches one member from Apache ZooKeeper to Vivarium, or back, on the same data directory. */
export async function migrateCommand({ line, terminal, program }: Invocation): Promise<ExitCode> {
  const plan = await readPlan(line);
  const printError = (line: string) => terminal.printError(`vivarium migrate: ${line}\n`);
  try {
    return await migrate(plan, program, terminal, printError);
  } catch (error) {
    if (error instanceof RolledBackError) {
      printError(`${error.message}. The old server is running.`);
      return ExitCode.unexpected;
    }
    if (error instanceof ServiceError) {
      printError(
        `${error.message.replace(/\.$/, "")}. Check whether a server is running on this machine, and start one manually if not.`,
      );
      return ExitCode.unexpected;
    }
    const { exitCode, lines, expected } = describeFailure(error);
    if (!expected) throw error;
    for (const line of lines) printError(line);
    return exitCode;
  }
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const [file = ""] = line.operands;
  const apache = line.value("apache");
  if (apache === undefined && !line.has("check")) {
    throw new UsageError(
      "a command to stop and start Apache ZooKeeper is required. Pass --apache 'bin/zkServer.sh {}' or --apache 'systemctl {} zookeeper', or use --check to only run the checks.",
    );
  }
  readSettings(line.values("set"));
  return {
    file: resolve(file),
    apache,
    vivarium: line.value("vivarium"),
    isBack: line.has("back"),
    isCheck: line.has("check"),
    isConfirmed: line.has("yes"),
    ignored: line.values("ignore"),
    settings: line.values("set"),
    identity: await readIdentity(line),
    withinMs: line.number("within") * 1000,
    timeoutMs: line.number("timeout"),
  };
}

async function migrate(
  plan: Plan,
  program: string,
  terminal: Terminal,
  printError: (line: string) => void,
): Promise<ExitCode> {
  const { file, isBack, settings } = plan;
  const overrides = readSettings(settings);
  const loaded = await loadServerConfig({ file, overrides });
  const { config, warnings, environmentFiles } = loaded;
  if (environmentFiles.length > 0) terminal.print(`The settings in ${environmentFiles.join(" and ")} apply.\n`);
  const running = isBack ? [] : await propertiesOfRunningServer(file);
  const lost = await lostProperties(running ?? [], { file, overrides, systemProperties: loaded.systemProperties });
  if (lost.some(({ isAboutSecurity }) => isAboutSecurity)) {
    for (const { message } of lost) printError(message);
    printError("A security setting would be lost, which no option allows. Nothing was changed.");
    return ExitCode.unexpected;
  }
  const before = await survey({ config, warnings, ...plan });
  const { data } = before.files;
  if (data === null) {
    for (const { message } of before.blockers) printError(message);
    printError("The data cannot be loaded. Nothing was changed.");
    return ExitCode.unexpected;
  }
  terminal.print(`${describe(before, data)}\n`);
  const [old, next] = isBack
    ? (["Vivarium", "Apache ZooKeeper"] as const)
    : (["Apache ZooKeeper", "Vivarium"] as const);
  const { self } = before;
  if (self.version !== null && implementationOf(self) === next) {
    printError(
      `Server ${self.id} already runs ${next}.${isBack ? "" : " Use --back to migrate it to Apache ZooKeeper."}`,
    );
    return ExitCode.unexpected;
  }
  const owner = await ownerToRunAs(config);
  const startsOwnProcess = !isBack && plan.vivarium === undefined;
  if (running === undefined) {
    terminal.print(
      `No Apache process with ${file} is visible, so its -D options were not compared. Check them yourself.\n`,
    );
  }
  const lines = parseProperties(decodeConfig(await readFile(file)));
  const sources = { file, lines, properties: [...(running ?? []), ...loaded.systemProperties, ...overrides] };
  const blockers = [
    ...blockersOf("environment", [
      ...lost.map(({ message }) => message),
      ...(plan.vivarium === undefined ? [] : blockersFromCommand(plan.vivarium, overrides)),
    ]),
    ...before.blockers,
    ...blockersOf("settings", blockersFromIgnoredLines(sources)),
    ...blockersOf("data-settings", isBack ? blockersFromRecordSize(sources, data.largestRecordBytes) : []),
    ...blockersOf(null, startsOwnProcess ? await blockersFromOwner(program, owner) : []),
  ];
  const notes = warnings.filter(({ isSameOnApache }) => isSameOnApache).map(formatProblem);
  const installed = isBack && plan.apache !== undefined ? await installedApacheVersion(plan.apache, owner) : null;
  if (releaseOf(installed) === "old-apache") {
    const message = `"${plan.apache}" ${versionProblem(installed)}. ${OLD_APACHE_RISK} Install 3.9 or later.`;
    blockers.push({ check: null, message });
  }
  if (isBack) {
    if (hasSecurePort(before) || hasSecurePort(config.membership)) {
      blockers.push(...blockersOf("settings", blockersFromSecurePorts(before.others, installed)));
      notes.push("The membership has a TLS port in a server line, which needs Apache ZooKeeper 3.10.");
    }
    blockers.push(...blockersOf("sessions", await blockersFromSessions(config)));
    // No protection is lost silently, because Apache ZooKeeper does not start without the JAAS sections.
    if (config.quorumSaslEnabled && config.quorumPassword !== undefined)
      blockers.push(...blockersOf("settings", [QUORUM_PASSWORD_PROBLEM]));
    if (data.hasTenants) blockers.push({ check: null, message: TENANTS_PROBLEM });
    blockers.push(...blockersOf("protections", await lostProtections(config, data)));
    const { checkHostsForApache } = await import("@vivarium/server/internal/tls");
    const defaultsToReverseDns = isApache39(installed);
    const hosts = await checkHostsForApache({ config, timeoutMs: plan.timeoutMs, defaultsToReverseDns });
    const release = checkInstalledRelease(config, installed);
    blockers.push(...blockersOf("certificates", hosts.problems), ...release.blockers);
    notes.push(...hosts.notes, ...release.notes);
    // Unlike Vivarium, Apache ZooKeeper 3.9 opens the port by default.
    if (config.adminEnabled || !config.given.has("admin.enableServer")) notes.push(APACHE_ADMIN_PORT_NOTE);
  } else {
    const certificates = await checkCertificates(config, plan.timeoutMs);
    blockers.push(...blockersOf("certificates", certificates.problems));
    const capacity = await checkCapacity(config, before, { treeBytes: data.treeBytes, timeoutMs: plan.timeoutMs });
    blockers.push(...blockersOf("capacity", capacity.problems));
    notes.push(...certificates.notes, ...capacity.notes, ...adminServerNote(config, self.version));
    notes.push(...containerNote(config, self.version));
    if (before.others.length > 0) notes.push(...initLimitNote(config), ROLLING_UPDATE_NOTE);
  }
  const names = isBack ? undefined : await planPrometheusNames(file, config, self.version);
  blockers.push(...blockersOf("settings", names?.problems ?? []));
  notes.push(...(names?.notes ?? []));
  const isAlone = before.others.length === 0;
  if (isAlone) notes.push("This is the only server, so it is unavailable during the switch.");
  for (const note of notes) terminal.print(`Note: ${note}\n`);
  if (!mayProceed(blockers, plan.ignored, printError)) return ExitCode.unexpected;
  if (plan.apache === undefined || plan.isCheck) {
    terminal.print(`The server can be migrated to ${next}. Nothing was changed.\n`);
    if (isBack && releaseOf(installed) === "unknown") {
      terminal.print(
        "The version of the installed Apache ZooKeeper was not checked. It must be 3.9 or later, or the migration is rolled back.\n",
      );
    }
    return ExitCode.ok;
  }
  if (isAlone && !plan.isConfirmed) {
    printError("Nothing was changed; add --yes to confirm that the server is unavailable during the switch.");
    return ExitCode.unexpected;
  }

  if (names?.addsLine) await addPrometheusNames(file);
  const { dataDir, shutdownTimeoutMs } = config;
  const byCommand = (template: string, pidFile: string) =>
    commandService({ template, pidFile, owner, show: (output) => terminal.printError(output) });
  const apache = byCommand(plan.apache, `${dataDir}/zookeeper_server.pid`);
  const spawnOptions = { program, configFile: file, settings, dataDir, shutdownTimeoutMs, owner };
  const vivarium = plan.vivarium === undefined ? spawnedService(spawnOptions) : byCommand(plan.vivarium, "");
  const services = isBack ? { from: vivarium, to: apache } : { from: apache, to: vivarium };
  const rootOwnedBefore = owner === undefined ? [] : await rootOwnedFiles(config);
  try {
    const onProgress = (progress: string) => terminal.printError(`${progress}\n`);
    await withSignalHandling(terminal, (isInterrupted) =>
      switchServer({ config, survey: before, ...services, withinMs: plan.withinMs, onProgress, isInterrupted }),
    );
  } finally {
    if (owner !== undefined) await warnOfRootOwnedFiles({ config, owner, known: rootOwnedBefore }, printError);
  }
  const variables = new Set(
    systemPropertiesIn(process.env).flatMap(({ name, source }) => (isServerProperty(name) ? [source] : [])),
  );
  if (variables.size > 0)
    terminal.print(`Every later start needs ${[...variables].join(" and ")} as set in this shell.\n`);
  const summary = [
    `Server ${self.id} now runs ${next}. It has caught up, and its data matches the leader's.`,
    `From now on, start it with: ${services.to.command}`,
    ...bootAdvice(old, services),
    ...remainingSteps(before, { isBack, hasFastFailover: config.fastFailover }),
  ];
  terminal.print(`${summary.join("\n")}\n`);
  return ExitCode.ok;
}

/** Prints the blockers, and returns whether the operator has overridden each of them. */
function mayProceed(
  blockers: readonly Blocker[],
  ignored: readonly string[],
  printError: (line: string) => void,
): boolean {
  const isIgnored = ({ check }: Blocker) => check !== null && ignored.includes(check);
  for (const blocker of blockers) printError(`${isIgnored(blocker) ? "Ignored: " : ""}${blocker.message}`);
  const failed = new Set(blockers.filter((blocker) => !isIgnored(blocker)).map(({ check }) => check));
  if (failed.size === 0) return true;
  const options = [...failed].map((check) => `--ignore ${check}`).join(" ");
  printError(`Nothing was changed.${failed.has(null) ? "" : ` Fix this, or accept the risk with ${options}.`}`);
  return false;
}

interface Services {
  readonly from: Service;
  readonly to: Service;
}

/**
 * Runs `work` without letting a signal exit the process, because an exit between stopping one server and starting the
 * other would leave none running. SIGINT, SIGTERM and SIGQUIT only make `work` roll back. SIGHUP is ignored, because
 * losing the terminal is not a request to stop.
 */
async function withSignalHandling<T>(
  terminal: Terminal,
  work: (isInterrupted: () => boolean) => Promise<T>,
): Promise<T> {
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
  };
  const ignore = (): void => {};
  const unsubscribe = terminal.onStopSignal(interrupt);
  process.on("SIGQUIT", interrupt).on("SIGHUP", ignore);
  try {
    return await work(() => isInterrupted);
  } finally {
    unsubscribe();
    process.off("SIGQUIT", interrupt).off("SIGHUP", ignore);
  }
}

/**
 * Finds certificates that Apache ZooKeeper accepts and Vivarium rejects: SHA-1 signatures, expired CAs, and members'
 * certificates for other hosts, which version 3.9.5 does not verify by default.
 */
async function checkCertificates(
  config: ServerConfig,
  timeoutMs: number,
): Promise<{ problems: string[]; notes: string[] }> {
  const { checkMemberCertificates, checkStrictness } = await import("@vivarium/server/internal/tls");
  const { problems, notes } = await checkStrictness(config);
  return { problems: [...problems, ...(await checkMemberCertificates({ config, timeoutMs }))], notes };
}

const APACHE_ADMIN_PORT_NOTE =
  "Apache ZooKeeper opens its admin port with admin.enableServer=true, and 3.9 also by default. There it does not need the superuser: a login with all permissions on / can download or replace all data, and any caller can list sessions and paths. Set admin.enableServer=false, or restrict the port and the ACL of /.";

/** Four times the wait with the usual initLimit=10, syncLimit=5 and tickTime=2000. */
const LONG_WAIT_SECONDS = 120;

function initLimitNote({ initLimit = 0, syncLimit = 0, tickTimeMs }: ServerConfig): string[] {
  const seconds = Math.ceil(((initLimit + syncLimit) * tickTimeMs) / 1000);
  if (seconds <= LONG_WAIT_SECONDS) return [];
  return [
    `With initLimit=${initLimit} and syncLimit=${syncLimit}, a Vivarium member that starts without data while another voter is down can wait ${seconds} s before it serves. Vivarium needs no large initLimit for a long sync, so lower it once no member runs Apache ZooKeeper. See docs/operations/migrate.md#restarts-and-empty-members.`,
  ];
}

const ROLLING_UPDATE_NOTE =
  "A rolling update must wait until each member serves: /readyz passes, or srvr shows a Mode line. A probe that only connects to the client port passes before the member has synced. Without persistent volumes, an update that continues that early can lose all data.";

/**
 * Returns a problem if the owner of the data cannot run Vivarium, for example because it is installed in root's home
 * directory. This is checked before a server is stopped.
 */
async function blockersFromOwner(program: string, owner: Owner | undefined): Promise<string[]> {
  if (owner === undefined) return [];
  const { failure } = await runCommand(process.execPath, [program, "--version"], owner);
  if (failure === null) return [];
  return [
    `The server must run as user ${owner.uid}, which owns its data, but "${process.execPath} ${program} --version" ${failure} as that user. Install Node.js and Vivarium where that user can read them.`,
  ];
}

/**
 * Warns if the operator's start command created files as root in the data directories. This can only be detected after
 * the server has started.
 */
async function warnOfRootOwnedFiles(
  { config, owner, known }: { config: ServerConfig; owner: Owner; known: readonly string[] },
  printError: (line: string) => void,
): Promise<void> {
  const created = (await rootOwnedFiles(config)).filter((path) => !known.includes(path));
  if (created.length === 0) return;
  const directories = [...new Set([config.dataDir, config.dataLogDir])].join(" ");
  printError(
    `The data belongs to user ${owner.uid}, but the start command has created files as root: ${created.join(", ")}. If the server runs as root, stop it, run "chown -R ${owner.uid}:${owner.gid} ${directories}", and start it as that user.`,
  );
}

/**
 * Returns advice on disabling the old server at boot. Otherwise it would start again, and compete with the new server
 * for the ports and the files.
 */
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

const LOCALE_NOTE =
  "Note: Apache ZooKeeper ran without a UTF-8 locale, so it computes other digests for non-ASCII znode names. That does not harm the data, and Vivarium accepts those digests. While the ensemble is mixed, the members report different digests, and Apache members log digest mismatches under a Vivarium leader. See docs/operations/migrate.md#non-ascii-znode-names.";

function describe({ self, others }: Survey, data: VerifiedData): string {
  const { id, client, state, version } = self;
  const statusText =
    version === null ? `is not serving (${state})` : `runs ${implementationOf(self)} ${version} (${state})`;
  const serving = others.filter(({ isServing }) => isServing).length;
  const unknown = others.filter(({ client }) => client === null).length;
  const unknownText = unknown === 0 ? "" : `, and ${unknown} could not be queried`;
  return [
    `Server ${id} at ${client} ${statusText}.`,
    `Data: ${data.znodes} znodes up to 0x${zxidHex(data.zxid)}${data.differsAt === null ? ", all matching the leader's digests" : ""}.`,
    ...(data.hasOtherLocale ? [LOCALE_NOTE] : []),
    ...(others.length === 0 ? [] : [`${serving} of ${others.length} other members are serving${unknownText}.`]),
  ].join("\n");
}

/**
 * Returns a problem if session passwords are derived from a secret. Apache ZooKeeper accepts only passwords that are
 * computed from the session ID alone.
 */
async function blockersFromSessions(config: ServerConfig): Promise<string[]> {
  if (config.sessionPasswords === "computed") return [];
  if (!(await hasSessionSecret(new DataDirectories(config).snapshots, config))) return [];
  return [
    "Session passwords are derived from a secret, so every session that reaches Apache ZooKeeper would expire. First restart every server with session.passwords=both (a standalone server can skip this), then with session.passwords=computed.",
  ];
}
