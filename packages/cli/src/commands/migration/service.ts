import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";
import { requestStop } from "../../stop-requests.ts";
import { hasExitedWithin, isRunning, serverPidFor, stopWithinMs } from "../service/server-process.ts";
import type { Owner } from "./data-owner.ts";
import { runCommand } from "./run-command.ts";

/**
 * Starts and stops a local server that outlives this process. The server is controlled by an operator's command, such
 * as `systemctl {} zookeeper`, or, for Vivarium, spawned directly.
 */
export interface Service {
  /** The command with which an operator would start the server. */
  readonly command: string;
  /** If it is a systemd unit: the command that enables or disables its start at boot. */
  systemctl(action: "enable" | "disable"): string | undefined;
  /**
   * Starts the server.
   * @throws ServiceError
   */
  start(): Promise<void>;
  /** Resolves when the server has exited. @throws ServiceError; StillRunningError if its process is still running */
  stop(): Promise<void>;
  /**
   * Checks that the server has not exited.
   * @throws ServiceError if the server was started and is known to have exited since
   */
  check(): Promise<void>;
}

/** A start or stop command failed. */
export class ServiceError extends Error {
  override readonly name = "ServiceError";
}

/** A server's process is still running after it was stopped. No other server may be started on its directory. */
export class StillRunningError extends ServiceError {}

const PLACEHOLDER = "{}";
/** Commands that start the server as the calling user. A service manager needs root, and switches the user itself. */
const DIRECT_LAUNCHER = /^\s*(\w+=\S*\s+)*(npx\s+|(ba)?sh\s+)?(\S*\/)?(zkServer\.sh|vivarium)(\s|$)/;
/** A call of zkServer.sh with no other command before or after it. */
// regex-exception: the operator types the command.
const ZK_SERVER = /^\s*(\w+=\S*\s+)*((ba)?sh\s+)?(\S*\/)?zkServer\.sh(\s[^;&|]*)?$/;

export interface CommandServiceOptions {
  /** A shell command in which {} is replaced with "start" or "stop". Without {}, the action is appended. */
  readonly template: string;
  /** The server's PID file, if it has one. It is used to wait for the exit when the stop command returns early. */
  readonly pidFile: string;
  /** The user that the server must run as; undefined for the current user. */
  readonly owner: Owner | undefined;
  /** Receives the command's output. */
  show(output: string): void;
}

const commandFrom = (template: string, action: string) =>
  template.includes(PLACEHOLDER) ? template.replaceAll(PLACEHOLDER, action) : `${template} ${action}`;

/**
 * Returns the version of Apache ZooKeeper that a command would start, or null if it does not tell. Only zkServer.sh is
 * asked, because the action `version` could mean anything to another command.
 */
export async function installedApacheVersion(template: string, owner: Owner | undefined): Promise<string | null> {
  if (!ZK_SERVER.test(template)) return null;
  const { output } = await runCommand(commandFrom(template, "version"), [], { shell: true, ...owner });
  return /^Apache ZooKeeper, version (\S+)/m.exec(output)?.[1] ?? null;
}

export function commandService({ template, pidFile, owner, show }: CommandServiceOptions): Service {
  const commandTo = (action: string) => commandFrom(template, action);
  const run = async (action: string, user?: Owner): Promise<void> => {
    const command = commandTo(action);
    const { failure, output } = await runCommand(command, [], { shell: true, ...user });
    show(output);
    if (failure !== null) throw new ServiceError(`"${command}" ${failure}`);
  };
  /** The process that `stop` last tried to stop. It may still be shutting down if the command failed. */
  let stoppedPid: number | undefined;
  return {
    command: commandTo("start"),
    systemctl: (action) => (/\bsystemctl\s/.test(template) ? commandTo(action) : undefined),
    async start() {
      if (stoppedPid !== undefined) await waitForExit(stoppedPid);
      await run("start", DIRECT_LAUNCHER.test(template) ? owner : undefined);
    },
    async stop() {
      stoppedPid = await pidIn(pidFile);
      await run("stop");
      if (stoppedPid !== undefined) await waitForExit(stoppedPid);
    },
    check: async () => {},
  };
}

export interface SpawnedServiceOptions {
  /** The path of the `vivarium` script. */
  readonly program: string;
  readonly configFile: string;
  /** `name=value` settings for --set. */
  readonly settings: readonly string[];
  readonly dataDir: string;
  /** The server's setting of that name, which `stop` must outlast. */
  readonly shutdownTimeoutMs?: number;
  /** The user that the server must run as; undefined for the current user. */
  readonly owner: Owner | undefined;
}

/** A Vivarium server without a supervisor. It logs to dataDir/vivarium.log. */
export function spawnedService(options: SpawnedServiceOptions): Service {
  const { program, configFile, settings, dataDir, owner, shutdownTimeoutMs } = options;
  const args = ["server", configFile, ...settings.flatMap((setting) => ["--set", setting])];
  const logFile = join(dataDir, "vivarium.log");
  const asOwner = owner === undefined ? "" : `sudo -u '#${owner.uid}' `;
  let exit: string | undefined;
  /** The process that `start` spawned, until it exits. It may not hold the directory lock yet. */
  let startedPid: number | undefined;
  return {
    command: `${asOwner}vivarium ${args.map((arg) => (/[^\w./=:@%+,-]/.test(arg) ? `'${arg}'` : arg)).join(" ")}`,
    systemctl: () => undefined,
    async start() {
      exit = undefined;
      // Root must not follow a symbolic link planted by the directory's owner.
      const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW } = constants;
      const log = await open(
        logFile,
        O_WRONLY | O_APPEND | O_CREAT | (owner === undefined ? 0 : O_NOFOLLOW),
        FileMode.file,
      );
      try {
        if (owner !== undefined && (await log.stat()).nlink === 1) await log.chown(owner.uid, owner.gid);
        const child = spawn(process.execPath, [program, ...args], {
          ...owner,
          detached: true,
          stdio: ["ignore", log.fd, log.fd],
        });
        startedPid = child.pid;
        child.unref();
        child.once("exit", (code, signal) => {
          exit = `the server exited with ${code ?? signal}`;
          startedPid = undefined;
        });
        await once(child, "spawn");
      } finally {
        await log.close();
      }
    },
    async stop() {
      const pid = startedPid ?? (await serverPidFor(dataDir));
      if (pid === undefined) return;
      await requestStop(pid);
      await waitForExit(pid, stopWithinMs(shutdownTimeoutMs));
    },
    async check() {
      if (exit === undefined) return;
      const output = (await readFile(logFile, "utf8")).trim().split("\n").at(-1);
      throw new ServiceError(`${exit}; ${logFile} ends with: ${output}`);
    },
  };
}

/** Returns the first number in a file, if it is the PID of a running process. */
async function pidIn(file: string): Promise<number | undefined> {
  const text = await readFile(file, "utf8").catch(() => "");
  const pid = Number(/\d+/.exec(text)?.[0] ?? 0);
  return pid > 0 && isRunning(pid) ? pid : undefined;
}

/** Waits for the process to exit. Two servers on one directory would corrupt it. */
async function waitForExit(pid: number, withinMs = stopWithinMs()): Promise<void> {
  if (!(await hasExitedWithin(pid, withinMs)))
    throw new StillRunningError(`process ${pid} did not exit within ${withinMs} ms`);
}
