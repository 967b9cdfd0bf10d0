// The command's first word picks what it does, and only that is loaded: a shell has no use for a server, nor the other way
// round, and both are to be there at once.

import { nearestName } from "@vivarium/core/base";
import type { StartServer } from "./commands/server-command.ts";
import { ExitCode } from "./exit-code.ts";
import { guardedTerminal, type Terminal } from "./terminal.ts";

export interface RunOptions {
  /** The words after `vivarium`. */
  readonly words: readonly string[];
  readonly terminal: Terminal;
  readonly version: string;
  readonly startServer: StartServer;
  /** The file that Node.js runs for `vivarium`. */
  readonly program: string;
}

type Command = (options: RunOptions, words: readonly string[]) => Promise<number>;

/** What each does with the words behind its name. */
const commands = new Map<string, Command>(
  Object.entries({
    server,
    ensemble,
    shell,
    member,
    recover,
    migrate,
    backup,
    restore,
    log,
    snapshot,
    doctor,
    gateway,
    bench,
    repair,
    purge,
    acl,
    top,
    status,
    start: service("start"),
    stop: service("stop"),
    restart: service("restart"),
    "upgrade-check": upgradeCheck,
    "hash-password": hashPassword,
  }),
);

/** These write coloured log lines, which the log format has already escaped and redacted. */
const LOGGING_COMMANDS: ReadonlySet<Command> = new Set([server, ensemble, gateway]);

const help = `Vivarium: ZooKeeper on Node.js.

  vivarium server [zoo.cfg] [options]   run a server
  vivarium start|stop|restart|status    the same in the background, as zkServer.sh does it
  vivarium ensemble [options]           run a whole ensemble on this machine, to try one
  vivarium shell [HOSTS] [command]      look into any ZooKeeper and change it: a prompt, a script or one command
  vivarium member list|add|remove|...   the members of an ensemble: how they are, who comes, goes and leads
  vivarium recover zoo.cfg              force a new single-server cluster after permanent quorum loss
  vivarium repair zoo.cfg               replace one member's data with a copy from the leader, and keep its old files
  vivarium backup FROM --to FOLDER      copy the data of a server while it serves
  vivarium restore FOLDER --to DIR      restore a backup, optionally to a point in time
  vivarium purge zoo.cfg                delete the old snapshots and logs of a stopped server
  vivarium migrate zoo.cfg              a server of Apache's becomes one of ours while its ensemble serves, and back
  vivarium doctor HOSTS|zoo.cfg|DIR     find out what is wrong, and what to do about it
  vivarium top http://HOST:8080         the paths and clients that keep a server busy
  vivarium upgrade-check DIR            whether a server of Vivarium can go on with this data
  vivarium log dump|verify|repair|...   inspect, verify and repair transaction logs
  vivarium snapshot info|tree|diff|...  inspect, verify and compare snapshots
  vivarium gateway HOSTS [options]      serve any ZooKeeper by HTTP
  vivarium bench HOSTS [options]        load a ZooKeeper and measure it
  vivarium acl check USER PATH          who may do what with a node, and why; the roles of an ensemble
  vivarium hash-password USER           a password as a JAAS file may hold it
  vivarium help [command]               this text, or the help of a command
  vivarium --version                    the version

Each of them tells the rest with --help, and so do the pages under docs/ in this package, which are at
https://unpkg.com/vivarium/docs/operate.md too.
`;

/** Runs one command to its end; returns the exit code of the process. */
export async function run(options: RunOptions): Promise<number> {
  const { terminal, version } = options;
  const [name, ...words] = options.words;
  const command = commands.get(name ?? "");
  if (command !== undefined) {
    return command(
      LOGGING_COMMANDS.has(command) ? options : { ...options, terminal: guardedTerminal(terminal) },
      words,
    );
  }
  switch (name) {
    case "version":
    case "--version":
    case "-V":
      terminal.print(`${version}\n`);
      return ExitCode.ok;
    case "help":
    case "--help":
    case "-h": {
      const explained = name === "help" ? commands.get(words[0] ?? "") : undefined;
      if (explained !== undefined) return explained(options, ["--help"]);
      terminal.print(help);
      return ExitCode.ok;
    }
    case undefined:
      terminal.complain(help);
      return ExitCode.invalidInvocation;
    default: {
      const names = [...commands.keys(), "help", "version"];
      const nearest = nearestName(name, names);
      const hint = nearest === undefined ? `The commands are: ${names.join(", ")}.` : `Did you mean ${nearest}?`;
      terminal.complain(`vivarium: there is no command ${name}. ${hint}\n`);
      return ExitCode.invalidInvocation;
    }
  }
}

async function server(options: RunOptions, words: readonly string[]): Promise<number> {
  // As who comes from zkServer.sh will write it.
  if (["start", "stop", "restart", "status"].includes(words[0] ?? "")) return run({ ...options, words });
  const { serverCommand } = await import("./commands/server-command.ts");
  return serverCommand({ ...options, words });
}

function service(verb: "start" | "stop" | "restart"): Command {
  return async (options, words) =>
    (await import("./commands/service/service-command.ts")).serviceCommand(verb, { ...options, words });
}

async function status({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { statusCommand } = await import("./commands/service/status-command.ts");
  return statusCommand({ words, terminal });
}

async function top({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { topCommand } = await import("./commands/top-command.ts");
  return topCommand({ words, terminal });
}

async function ensemble(options: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { ensembleCommand } = await import("./commands/local-ensemble/ensemble-command.ts");
  return ensembleCommand({ ...options, words });
}

async function member({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { memberCommand } = await import("./commands/members/member-command.ts");
  return memberCommand({ words, terminal });
}

async function gateway({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { gatewayCommand } = await import("./commands/gateway-command.ts");
  return gatewayCommand({ words, terminal });
}

async function recover({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { recoverCommand } = await import("./commands/members/recover-command.ts");
  return recoverCommand({ words, terminal });
}

async function repair({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { repairCommand } = await import("./commands/members/repair-command.ts");
  return repairCommand({ words, terminal });
}

async function backup({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { backupCommand } = await import("./commands/backup/backup-command.ts");
  return backupCommand({ words, terminal, output: process.stdout });
}

async function restore({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { restoreCommand } = await import("./commands/backup/restore-command.ts");
  return restoreCommand({ words, terminal });
}

async function purge({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { purgeCommand } = await import("./commands/files/purge-command.ts");
  return purgeCommand({ words, terminal });
}

async function doctor({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { doctorCommand } = await import("./commands/doctor/doctor-command.ts");
  return doctorCommand({ words, terminal });
}

async function upgradeCheck({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { upgradeCheckCommand } = await import("./commands/files/upgrade-check.ts");
  return upgradeCheckCommand({ words, terminal });
}

async function log({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { logCommand } = await import("./commands/files/log-command.ts");
  return logCommand({ words, terminal });
}

async function snapshot({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { snapshotCommand } = await import("./commands/files/snapshot-command.ts");
  return snapshotCommand({ words, terminal });
}

async function migrate({ terminal, program }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { migrateCommand } = await import("./commands/migration/migrate-command.ts");
  return migrateCommand({ words, terminal, program });
}

async function bench({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { benchCommand } = await import("./commands/bench-command.ts");
  return benchCommand({ words, terminal });
}

async function acl({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { aclCommand } = await import("./commands/acl/acl-command.ts");
  return aclCommand({ words, terminal });
}

async function hashPassword({ terminal }: RunOptions, words: readonly string[]): Promise<ExitCode> {
  const { hashPasswordCommand } = await import("./commands/hash-password-command.ts");
  return hashPasswordCommand({ words, terminal, input: process.stdin });
}

/** A shell reads and writes the process's own streams: it may be at a terminal, whose keys it takes one by one. */
async function shell({ terminal }: RunOptions, words: readonly string[]): Promise<number> {
  const { runShell } = await import("./shell/index.ts");
  const { stdin, stdout, stderr } = process;
  const { onStopSignal } = terminal;
  return runShell({ words, input: stdin, output: stdout, errors: stderr, onStopSignal });
}
