import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { FileMode, silentLogger } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { loadConfig } from "@vivarium/server/internal/startup";
import type { CommandLine, Invocation } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { platformHints } from "../../platform-hints.ts";
import { requestStop } from "../../stop-requests.ts";
import type { Terminal } from "../../terminal.ts";
import { systemPropertiesIn } from "../environment/jvm-flags.ts";
import { readConfig, readLogging, readOverrides } from "../server/server-command.ts";
import { describeFailure } from "../server/start-failure.ts";
import { checkConfig } from "./config-check.ts";
import { hasExitedWithin, serverPidFor, startInBackground, stopWithinMs } from "./server-process.ts";

/**
 * `vivarium start`, `stop` and `restart`. They use the same environment variables, PID file and status messages as
 * zkServer.sh, so that existing scripts keep working.
 */
export async function serviceCommand(invocation: Invocation): Promise<number> {
  const { line, args, terminal } = invocation;
  const [verb = ""] = line.command;
  try {
    if (verb === "stop") return await stop(await stopSettingsOf(line), terminal);
    // A restart must not stop the server for a start that would be refused.
    readLogging(line);
    const { config } = await configOf(line);
    await checkConfig(config, silentLogger);
    const stopped = verb === "start" ? ExitCode.ok : await stop(config, terminal);
    if (stopped !== ExitCode.ok) return stopped;
    return await start(config.dataDir, { ...invocation, args: [...configFileFromEnvironment(line), ...args] });
  } catch (error) {
    return reportFailure(verb, error, terminal);
  }
}

export function configFileFromEnvironment({ operands }: CommandLine): string[] {
  const { ZOOCFGDIR, ZOOCFG, ZOO_CONF_DIR, ZOO_DATA_DIR = "" } = process.env;
  if (operands.length > 0 || !(ZOOCFGDIR || ZOOCFG)) return [];
  // As in zkServer.sh: the image presets ZOOCFGDIR, and with a read-only root it writes zoo.cfg to the data volume.
  const file = resolve((ZOOCFGDIR === "/conf" && ZOO_CONF_DIR) || ZOOCFGDIR || "", ZOOCFG || "zoo.cfg");
  const generated = resolve(ZOO_DATA_DIR, "conf/zoo.cfg");
  return [file === `${ZOO_CONF_DIR}/zoo.cfg` && !existsSync(file) && existsSync(generated) ? generated : file];
}

const configOf = (line: CommandLine) =>
  readConfig({ ...line, operands: [...configFileFromEnvironment(line), ...line.operands] });

type StopSettings = Pick<ServerConfig, "dataDir" | "shutdownTimeoutMs">;

/** Needs only `dataDir`, so that an invalid edit of another setting cannot keep a running server from being stopped. */
async function stopSettingsOf(line: CommandLine): Promise<StopSettings> {
  const [file] = [...configFileFromEnvironment(line), ...line.operands];
  // A configuration needs a client port to be valid.
  const overrides = [...readOverrides(line), { name: "clientPort", value: "0" }];
  const systemProperties = systemPropertiesIn(process.env);
  const read = async (only: RegExp) => (await loadConfig({ file, overrides, systemProperties, only })).config;
  return read(/^(?:zookeeper\.)?(?:dataDir|shutdownTimeoutMs)$|^clientPort$/).catch(() =>
    read(/^(?:zookeeper\.)?dataDir$|^clientPort$/),
  );
}

export function reportFailure(verb: string, error: unknown, terminal: Terminal): ExitCode {
  const failure =
    error instanceof Error && "syscall" in error
      ? { exitCode: ExitCode.unexpected, lines: [`${error.message}. Run this command as the server's user.`] }
      : describeFailure(error);
  for (const line of failure.lines) terminal.printError(`vivarium ${verb}: ${line}\n`);
  return failure.exitCode;
}

const pidFileOf = (dataDir: string) => process.env["ZOOPIDFILE"] || join(dataDir, "zookeeper_server.pid");

async function start(dataDir: string, { args, line, terminal, program }: Invocation): Promise<number> {
  const running = await serverPidFor(dataDir);
  if (running !== undefined) {
    terminal.print(`Starting zookeeper ... already running as process ${running}.\n`);
    return ExitCode.unexpected;
  }
  const { ZOO_LOG_DIR, ZOO_LOG_FILE } = process.env;
  const logDir = ZOO_LOG_DIR || dataDir;
  await mkdir(dirname(pidFileOf(dataDir)), { recursive: true, mode: FileMode.directory });
  const logFile = line.has("log-file") ? [] : ["--log-file", resolve(logDir, ZOO_LOG_FILE || "vivarium.log")];
  const outcome = await startInBackground([program, "server", ...logFile, ...args], logDir);
  if ("exitCode" in outcome) {
    terminal.print("Starting zookeeper ... FAILED TO START\n");
    terminal.printError(outcome.output);
    return outcome.exitCode;
  }
  await writeFile(pidFileOf(dataDir), String(outcome.pid), { mode: FileMode.publicFile });
  terminal.print("Starting zookeeper ... STARTED\n");
  return ExitCode.ok;
}

async function stop({ dataDir, shutdownTimeoutMs }: StopSettings, terminal: Terminal): Promise<ExitCode> {
  const withinMs = stopWithinMs(shutdownTimeoutMs);
  const pid = await serverPidFor(dataDir);
  if (pid === undefined) {
    terminal.print(`Stopping zookeeper ... no zookeeper to stop (no Vivarium server is using ${dataDir})\n`);
    return ExitCode.ok;
  }
  await requestStop(pid);
  if (!(await hasExitedWithin(pid, withinMs))) {
    terminal.printError(
      `vivarium stop: process ${pid} did not exit within ${withinMs} ms. You can use ${platformHints().forceKill}, which loses no acknowledged writes.\n`,
    );
    return ExitCode.unexpected;
  }
  await rm(pidFileOf(dataDir), { force: true });
  terminal.print("Stopping zookeeper ... STOPPED\n");
  return ExitCode.ok;
}
