// `vivarium server`: configuration, logger, one server, until a signal or a fault ends it.

import {
  createLogger,
  jsonFormat,
  type Logger,
  type LogLevel,
  logLevels,
  openLogFile,
  textFormat,
} from "@vivarium/core/runtime";
import { formatProblem, type Override, type ServerConfig, settingsHelp } from "@vivarium/server/internal/config";
import type { RunningServer } from "@vivarium/server/internal/service";
import {
  type CommandLine,
  type OptionSpec,
  optionsHelp,
  readCommandLine,
  UsageError,
  wholeNumber,
} from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import { StopSignals } from "../stop-signals.ts";
import type { Terminal } from "../terminal.ts";
import { type LoadedServerConfig, loadServerConfig } from "./environment/load-server-config.ts";
import { greeting } from "./greeting.ts";
import { describeFailure } from "./start-failure.ts";

/** What the command needs of a server; `stopped` rejects if a fault ended it. */
export interface ServerHandle extends Pick<RunningServer, "address" | "stop" | "stopped"> {
  /** Of the admin server, if there is one. */
  readonly adminPort?: number | undefined;
  /** Of the gateway, if there is one. */
  readonly httpPort?: number | undefined;
}

export type StartServer = (options: {
  readonly config: ServerConfig;
  readonly logger: Logger;
}) => Promise<ServerHandle>;

export const serverOptions: readonly OptionSpec[] = [
  { name: "port", value: "N", doc: "Port for clients (clientPort); 0 takes any free one" },
  { name: "host", value: "H", doc: "Address to listen on (clientPortAddress)" },
  { name: "data-dir", value: "D", doc: "Where the data is kept (dataDir)" },
  { name: "http", value: "N", doc: "Serves applications by HTTP on this port, too (gateway.port)" },
  { name: "set", value: "name=value", multiple: true, doc: "Any setting of zoo.cfg, or zookeeper.* property" },
  { name: "log-level", value: "L", doc: "error, warn, info (default) or debug" },
  { name: "log-format", value: "F", doc: "text (default) or json" },
  { name: "log-file", value: "FILE", doc: "Where log lines go instead of standard error" },
  { name: "log-max-mb", value: "N", doc: "Size at which that file is put aside as FILE.1 (default 64)" },
  { name: "log-max-files", value: "N", doc: "How many are kept that were put aside (default 10)" },
  { name: "config-check", doc: "Only tells whether a server could start with this, and changes nothing" },
  {
    name: "until-input-ends",
    doc: "Stops when standard input ends, as it does when the program that started this dies",
  },
  { name: "help", short: "h", doc: "This text" },
  { name: "help-settings", doc: "All settings, their defaults and what they do" },
];

const help = `Runs a ZooKeeper server.

  vivarium server [zoo.cfg] [options]

Without a zoo.cfg it listens on 127.0.0.1:2181 and keeps its data in ./data.
What stands on the command line comes before the file, the file before the defaults.
The -D properties in JVMFLAGS and SERVER_JVMFLAGS apply too, also from zookeeper-env.sh and java.env beside zoo.cfg.

${optionsHelp(serverOptions)}

It stays in the foreground, unlike vivarium start. SIGTERM and SIGINT stop the server cleanly; a second one, at once.
Exit codes: 0 stopped, 1 unexpected error, 2 wrong invocation or configuration, 3 data directory, 10 log or snapshot.
`;

export interface ServerCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  readonly version: string;
  readonly startServer: StartServer;
}

/** Runs a server to its end; returns the exit code of the process. */
export async function serverCommand({
  words,
  terminal,
  version,
  startServer,
}: ServerCommandOptions): Promise<ExitCode> {
  let line: CommandLine;
  let logging: Logging;
  let logger: Logger;
  try {
    line = readCommandLine(words, serverOptions);
    logging = readLogging(line);
    logger = loggerFor(terminal, logging);
  } catch (error) {
    return complain(error, plainReport(terminal));
  }
  if (line.has("help")) {
    terminal.print(help);
    return ExitCode.ok;
  }
  if (line.has("help-settings")) {
    terminal.print(`${settingsHelp()}\n`);
    return ExitCode.ok;
  }

  const report: Report = (lines, error) => {
    // Who has started it is told, and so is who reads the file later.
    if (logging.format === "json" || logging.file !== undefined) logReport(logger)(lines, error);
    if (logging.format === "text" || logging.file !== undefined) plainReport(terminal)(lines, error);
  };
  const signals = new StopSignals(terminal, logger, line.has("until-input-ends"));
  try {
    const { config, warnings, environmentFiles, kerberosVariables } = await readConfig(line);
    Object.assign(process.env, kerberosVariables);
    for (const file of environmentFiles) logger.info("read an environment file", { file });
    for (const problem of warnings) logger.warn(formatProblem(problem));
    if (line.has("config-check")) {
      const { checkConfig } = await import("./service/config-check.ts");
      terminal.print(`${await checkConfig(config, logger)}\n`);
      return ExitCode.ok;
    }
    const server = await startServer({ config, logger });
    if (logging.format === "text") terminal.print(greeting({ version, config, ...server }));
    await untilStopped(server, signals);
    logger.info("stopped");
    return ExitCode.ok;
  } catch (error) {
    return complain(error, report);
  } finally {
    signals.forget();
  }
}

interface Logging {
  readonly format: "text" | "json";
  readonly level: LogLevel;
  readonly file: string | undefined;
  readonly maxBytes: number;
  readonly maxFiles: number;
}

/** @throws UsageError */
export function readLogging(line: CommandLine): Logging {
  return {
    format: oneOf("--log-format", line.value("log-format") ?? "text", ["text", "json"]),
    level: oneOf("--log-level", line.value("log-level") ?? "info", logLevels),
    file: line.has("config-check") ? undefined : line.value("log-file"),
    maxBytes: 2 ** 20 * wholeNumber(line, { name: "log-max-mb", from: 1, to: 1_000_000, otherwise: 64 }),
    maxFiles: wholeNumber(line, { name: "log-max-files", from: 1, to: 1000, otherwise: 10 }),
  };
}

function oneOf<Word extends string>(option: string, word: string, words: readonly Word[]): Word {
  const found = words.find((one) => one === word);
  if (found !== undefined) return found;
  throw new UsageError(`${option} ${word} is not one of: ${words.join(", ")}.`);
}

function loggerFor(terminal: Terminal, { format, level, file: path, ...limits }: Logging): Logger {
  const colour = terminal.colours && path === undefined;
  const line = format === "json" ? jsonFormat : textFormat({ colour, stacks: level === "debug" });
  const otherwise = (text: string) => terminal.complain(text);
  try {
    const write = path === undefined ? otherwise : openLogFile({ path, ...limits, otherwise });
    return createLogger({ level, now: Date.now, write: (record) => write(line(record)) });
  } catch (error) {
    throw new UsageError(`--log-file: ${(error as Error).message}. Name a file that this user may write.`);
  }
}

/** @throws UsageError, ConfigError */
export async function readConfig(line: CommandLine): Promise<LoadedServerConfig> {
  const [file, ...others] = line.operands;
  if (file !== undefined && /^[0-9]+$/.test(file)) {
    throw new UsageError(
      `${file} is taken for a configuration file. For a port and a directory write --port N --data-dir D.`,
    );
  }
  if (others.length > 0) throw new UsageError(`one configuration file is enough: what is ${others.join(" ")}?`);
  const overrides = readOverrides(line);
  return loadServerConfig({ file, overrides });
}

/** @param assignments what was given as --set. @throws UsageError */
export function readSettings(assignments: readonly string[]): Override[] {
  return assignments.map((assignment) => {
    const equals = assignment.indexOf("=");
    if (equals < 1) throw new UsageError(`--set ${assignment}: write --set name=value.`);
    return { name: assignment.slice(0, equals).trim(), value: assignment.slice(equals + 1) };
  });
}

function readOverrides(line: CommandLine): Override[] {
  const overrides = readSettings(line.values("set"));
  for (const [option, name] of [
    ["port", "clientPort"],
    ["host", "clientPortAddress"],
    ["data-dir", "dataDir"],
    ["http", "gateway.port"],
  ] as const) {
    const value = line.value(option);
    if (value !== undefined) overrides.push({ name, value, option: `--${option}` });
  }
  return overrides;
}

async function untilStopped(server: ServerHandle, signals: StopSignals): Promise<void> {
  // A failure of stop() is a failure of the server, and `stopped` alone may never settle then.
  const failure = new Promise<never>((_, reject) => {
    signals.started(() => void server.stop().catch(reject));
  });
  await Promise.race([server.stopped, failure]);
}

type Report = (lines: readonly string[], error: unknown) => void;

/** One line per problem; in text, after the name of the command. */
function plainReport(terminal: Terminal): Report {
  return (lines, error) => {
    for (const line of lines) terminal.complain(`vivarium server: ${line}\n`);
    if (error instanceof Error)
      terminal.complain(`This is a fault of Vivarium itself:\n${error.stack ?? error.message}\n`);
  };
}

function logReport(logger: Logger): Report {
  return (lines, error) => {
    for (const line of lines) logger.error(line, error === undefined ? {} : { error });
  };
}

function complain(error: unknown, report: Report): ExitCode {
  const { exitCode, lines, expected } = describeFailure(error);
  report(lines, expected ? undefined : error);
  return exitCode;
}
