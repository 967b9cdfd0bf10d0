// `vivarium start`, `stop` and `restart`, for scripts that know zkServer.sh: its variables, its file of the process id, its last words.

import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { FileMode, silentLogger } from "@vivarium/core/runtime";
import { type CommandLine, optionsHelp, planOf } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { readConfig, readLogging, serverOptions } from "../server-command.ts";
import { describeFailure } from "../start-failure.ts";
import { checkConfig } from "./config-check.ts";
import { hasEndedWithin, serverIn, startInBackground } from "./server-process.ts";

const FOREGROUND_ONLY = ["until-input-ends", "config-check", "help-settings"];
export const serviceOptions = serverOptions.filter(({ name }) => !FOREGROUND_ONLY.includes(name));
const STOP_WITHIN_MS = 60_000;

const help = `Runs a server in the background.

  vivarium start [zoo.cfg] [options]     returns when it has read its data and listens, or says why it does not
  vivarium stop [zoo.cfg] [options]      returns when it has ended
  vivarium restart [zoo.cfg] [options]   both; a configuration that cannot be used leaves it running
  vivarium status [zoo.cfg] [options]    whether it serves, and as what

${optionsHelp(serviceOptions)}

As with zkServer.sh, ZOOCFGDIR and ZOOCFG may name the file, ZOO_LOG_DIR and ZOO_LOG_FILE the log (default dataDir/vivarium.log),
and ZOOPIDFILE where the process id is noted (default dataDir/zookeeper_server.pid).
`;

interface ServiceCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  /** The file that Node.js runs for `vivarium`. */
  readonly program: string;
}

export async function serviceCommand(
  verb: "start" | "stop" | "restart",
  given: ServiceCommandOptions,
): Promise<number> {
  const { words, terminal } = given;
  const line = await planOf({ name: verb, words, options: serviceOptions, help, readPlan: (read) => read }, terminal);
  if (typeof line === "number") return line;
  try {
    const { config } = await configOf(line);
    readLogging(line);
    if (verb !== "stop") await checkConfig(config, silentLogger);
    const stopped = verb === "start" ? ExitCode.ok : await stop(config.dataDir, terminal);
    if (verb === "stop" || stopped !== ExitCode.ok) return stopped;
    return await start(config.dataDir, { ...given, words: [...fileByEnvironment(line), ...words] });
  } catch (error) {
    return refuse(verb, error, terminal);
  }
}

function fileByEnvironment({ operands }: CommandLine): string[] {
  const { ZOOCFGDIR, ZOOCFG } = process.env;
  return operands.length === 0 && (ZOOCFGDIR || ZOOCFG) ? [resolve(ZOOCFGDIR ?? "", ZOOCFG || "zoo.cfg")] : [];
}

export const configOf = (line: CommandLine) =>
  readConfig({ ...line, operands: [...fileByEnvironment(line), ...line.operands] });

export function refuse(verb: string, error: unknown, terminal: Terminal): ExitCode {
  const failure =
    error instanceof Error && "syscall" in error
      ? { exitCode: ExitCode.unexpected, lines: [`${error.message}. Is this the user that the server runs as?`] }
      : describeFailure(error);
  for (const line of failure.lines) terminal.complain(`vivarium ${verb}: ${line}\n`);
  return failure.exitCode;
}

const pidFileOf = (dataDir: string) => process.env["ZOOPIDFILE"] || join(dataDir, "zookeeper_server.pid");

async function start(dataDir: string, { words, terminal, program }: ServiceCommandOptions): Promise<number> {
  const running = await serverIn(dataDir);
  if (running !== undefined) {
    terminal.print(`Starting zookeeper ... already running as process ${running}.\n`);
    return ExitCode.unexpected;
  }
  const { ZOO_LOG_DIR, ZOO_LOG_FILE } = process.env;
  const logDir = ZOO_LOG_DIR || dataDir;
  await mkdir(dirname(pidFileOf(dataDir)), { recursive: true, mode: FileMode.directory });
  // One among the words comes later, and counts.
  const logFile = ["--log-file", resolve(logDir, ZOO_LOG_FILE || "vivarium.log")];
  const outcome = await startInBackground([program, "server", ...logFile, ...words], logDir);
  if ("exitCode" in outcome) {
    terminal.print("Starting zookeeper ... FAILED TO START\n");
    terminal.complain(outcome.said);
    return outcome.exitCode;
  }
  await writeFile(pidFileOf(dataDir), String(outcome.pid), { mode: FileMode.publicFile });
  terminal.print("Starting zookeeper ... STARTED\n");
  return ExitCode.ok;
}

async function stop(dataDir: string, terminal: Terminal): Promise<ExitCode> {
  const pid = await serverIn(dataDir);
  if (pid === undefined) {
    terminal.print(`Stopping zookeeper ... no zookeeper to stop (no server of Vivarium has ${dataDir})\n`);
    return ExitCode.ok;
  }
  process.kill(pid, "SIGTERM");
  if (!(await hasEndedWithin(pid, STOP_WITHIN_MS))) {
    terminal.complain(
      `vivarium stop: process ${pid} has not ended within ${STOP_WITHIN_MS} ms. kill -9 loses nothing that was acknowledged.\n`,
    );
    return ExitCode.unexpected;
  }
  await rm(pidFileOf(dataDir), { force: true });
  terminal.print("Stopping zookeeper ... STOPPED\n");
  return ExitCode.ok;
}
