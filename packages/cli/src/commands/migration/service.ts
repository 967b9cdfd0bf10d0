/**
 * A server of this machine as something that is started and stopped, and outlives this process: by a command of the
 * operator's, such as `systemctl {} zookeeper`, or, for ours, as a process of its own.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";
import { hasEndedWithin, isRunning, serverIn } from "../service/server-process.ts";
import type { Owner } from "./data-owner.ts";
import { runCommand } from "./run-command.ts";

export interface Service {
  /** As a person would start it. */
  readonly command: string;
  /** If it is a systemd unit: the command that enables or disables its start at boot. */
  systemctl(action: "enable" | "disable"): string | undefined;
  /** @throws ServiceError */
  start(): Promise<void>;
  /** Resolves when it has ended. @throws ServiceError; StillRunningError if its process is known not to have ended */
  stop(): Promise<void>;
  /** @throws ServiceError when it was started and is known to have ended since */
  check(): Promise<void>;
}

/** The message says which command failed, and how. */
export class ServiceError extends Error {
  override readonly name = "ServiceError";
}

/** A server was told to stop and its process is still there. No other server may be started on its directory. */
export class StillRunningError extends ServiceError {}

const PLACE = "{}";
const STOP_WITHIN_MS = 60_000;
/** Commands that start the server as the calling user. A service manager needs root, and switches the user itself. */
const DIRECT_LAUNCHER = /^\s*(\w+=\S*\s+)*(npx\s+|(ba)?sh\s+)?(\S*\/)?(zkServer\.sh|vivarium)(\s|$)/;

export interface CommandServiceOptions {
  /** A shell command, with {} where it takes "start" and "stop"; otherwise they are its last word. */
  readonly template: string;
  /** Where the server's process id may be noted: a command that returns before the server has ended is waited for. */
  readonly pidFile: string;
  /** The user that the server must run as; undefined for the present one. */
  readonly owner: Owner | undefined;
  /** Receives what the command has printed. */
  show(output: string): void;
}

export function commandService({ template, pidFile, owner, show }: CommandServiceOptions): Service {
  const commandTo = (action: string) =>
    template.includes(PLACE) ? template.replaceAll(PLACE, action) : `${template} ${action}`;
  const run = async (action: string, user?: Owner): Promise<void> => {
    const command = commandTo(action);
    const { failure, output } = await runCommand(command, [], { shell: true, ...user });
    show(output);
    if (failure !== null) throw new ServiceError(`"${command}" ${failure}`);
  };
  /** The process that `stop` was last asked to end. It may still be ending if the command failed. */
  let stoppedPid: number | undefined;
  return {
    command: commandTo("start"),
    systemctl: (action) => (/\bsystemctl\s/.test(template) ? commandTo(action) : undefined),
    async start() {
      if (stoppedPid !== undefined) await untilEnded(stoppedPid);
      await run("start", DIRECT_LAUNCHER.test(template) ? owner : undefined);
    },
    async stop() {
      stoppedPid = await pidIn(pidFile);
      await run("stop");
      if (stoppedPid !== undefined) await untilEnded(stoppedPid);
    },
    check: async () => {},
  };
}

export interface OwnServiceOptions {
  /** The file that Node.js runs for `vivarium`. */
  readonly program: string;
  readonly configFile: string;
  /** Each as after --set. */
  readonly settings: readonly string[];
  readonly dataDir: string;
  /** The user that the server must run as; undefined for the present one. */
  readonly owner: Owner | undefined;
}

/** A Vivarium server without a supervisor. It logs to dataDir/vivarium.log. */
export function ownService({ program, configFile, settings, dataDir, owner }: OwnServiceOptions): Service {
  const words = ["server", configFile, ...settings.flatMap((setting) => ["--set", setting])];
  const logFile = join(dataDir, "vivarium.log");
  const asOwner = owner === undefined ? "" : `sudo -u '#${owner.uid}' `;
  let exit: string | undefined;
  /** Of the process that `start` has made, until it ends. It may not hold the directory's lock yet. */
  let startedPid: number | undefined;
  return {
    command: `${asOwner}vivarium ${words.map((word) => (/[^\w./=:@%+,-]/.test(word) ? `'${word}'` : word)).join(" ")}`,
    systemctl: () => undefined,
    async start() {
      exit = undefined;
      // Root must not follow a link that the owner of the directory has put there.
      const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW } = constants;
      const log = await open(
        logFile,
        O_WRONLY | O_APPEND | O_CREAT | (owner === undefined ? 0 : O_NOFOLLOW),
        FileMode.file,
      );
      try {
        if (owner !== undefined && (await log.stat()).nlink === 1) await log.chown(owner.uid, owner.gid);
        const child = spawn(process.execPath, [program, ...words], {
          ...owner,
          detached: true,
          stdio: ["ignore", log.fd, log.fd],
        });
        startedPid = child.pid;
        child.unref();
        child.once("exit", (code, signal) => {
          exit = `it ended with ${code ?? signal}`;
          startedPid = undefined;
        });
        await once(child, "spawn");
      } finally {
        await log.close();
      }
    },
    async stop() {
      const pid = startedPid ?? (await serverIn(dataDir));
      if (pid === undefined) return;
      process.kill(pid, "SIGTERM");
      await untilEnded(pid);
    },
    async check() {
      if (exit === undefined) return;
      const said = (await readFile(logFile, "utf8")).trim().split("\n").at(-1);
      throw new ServiceError(`${exit}; ${logFile} ends with: ${said}`);
    },
  };
}

/** The first number in a file, if that is a process that runs. */
async function pidIn(file: string): Promise<number | undefined> {
  const text = await readFile(file, "utf8").catch(() => "");
  const pid = Number(/\d+/.exec(text)?.[0] ?? 0);
  return pid > 0 && isRunning(pid) ? pid : undefined;
}

/** Two servers on one directory would destroy it. */
async function untilEnded(pid: number): Promise<void> {
  if (!(await hasEndedWithin(pid, STOP_WITHIN_MS)))
    throw new StillRunningError(`process ${pid} has not ended within ${STOP_WITHIN_MS} ms`);
}
