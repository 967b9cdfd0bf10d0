import type { ClientOptionError } from "@vivarium/client";
import { ExpectedError, hasErrorName, UsageError } from "@vivarium/core/base";
import { javaScriptRuntime } from "@vivarium/core/runtime";
import { type Invocation, parseCommandLine } from "./command-line.ts";
import type { StartServer } from "./commands/server/server-command.ts";
import { createProgram } from "./definitions/program.ts";
import { ExitCode } from "./exit-code.ts";
import { adviceForGuess } from "./guessed-commands.ts";
import { systemErrorMessage } from "./system-error-message.ts";
import { guardedTerminal, type Terminal } from "./terminal.ts";

export interface RunOptions extends Pick<Invocation, "terminal" | "version" | "program" | "input" | "output"> {
  /** The arguments after `vivarium`. */
  readonly args: readonly string[];
  readonly startServer: StartServer;
}

/**
 * Commands whose output is not passed through `guardedTerminal`. They write coloured log lines, which the log formatter
 * has already escaped and redacted.
 */
export const LOGGING_COMMANDS = new Set(["server", "ensemble", "gateway"]);

/** Commands that are refused on Bun and Deno. They open an HTTP port, or set up production servers with this runtime. */
const NODE_ONLY_COMMANDS = new Set(["ensemble", "gateway", "kubernetes", "migrate"]);

/** The variables through which zkCli.sh gets system properties. Without them, the shell does not load the code that reads them. */
const JAVA_VARIABLES = [
  "ZOOCFGDIR",
  "CLIENT_JVMFLAGS",
  "JVMFLAGS",
  "JAVA_TOOL_OPTIONS",
  "JDK_JAVA_OPTIONS",
  "_JAVA_OPTIONS",
];

/** Runs one `vivarium` command and returns the exit code of the process. Only that command's code is loaded. */
export async function run(options: RunOptions): Promise<number> {
  const args = resolveAliases(options.args);
  const [name = "", ...rest] = args;
  if (name === "shell") return runShellCommand(rest, options.terminal);

  const workloads = name === "bench" ? (await import("./load-generator/index.ts")).workloads : [];
  const guarded = guardedTerminal(options.terminal);
  const program = createProgram({ ...options, workloads });
  const isUnknown =
    /^\w/.test(name) && !program.commands.some((known) => [known.name(), ...known.aliases()].includes(name));
  const advice = isUnknown ? await adviceForGuess(name) : undefined;
  if (advice !== undefined) {
    guarded.printError(`vivarium: unknown command '${name}'. ${advice}\n`);
    return ExitCode.invalidInvocation;
  }
  const parsed = parseCommandLine(program, args, guarded);
  if (typeof parsed === "number") return parsed;

  if (!javaScriptRuntime.isNode && NODE_ONLY_COMMANDS.has(name)) {
    guarded.printError(`vivarium ${name}: not supported on ${javaScriptRuntime.name}. Run it on Node.js.\n`);
    return ExitCode.invalidInvocation;
  }

  const { line, loadHandler } = parsed;
  const terminal = LOGGING_COMMANDS.has(name) ? options.terminal : guarded;
  const handler = await loadHandler();
  try {
    return await handler({ ...options, line, terminal, args: rest, run: (other) => run({ ...options, args: other }) });
  } catch (error) {
    // The client throws a ClientOptionError for a malformed connect string or chroot.
    const isUsageError = error instanceof UsageError || hasErrorName<ClientOptionError>(error, "ClientOptionError");
    if (!(isUsageError || error instanceof ExpectedError || (error instanceof Error && "syscall" in error)))
      throw error;
    guarded.printError(`vivarium ${line.command.join(" ")}: ${systemErrorMessage(error)}\n`);
    return isUsageError ? ExitCode.invalidInvocation : ExitCode.unexpected;
  }
}

/** Rewrites `help COMMAND`, `--version`, and the `server start` form that users of zkServer.sh tend to type. */
function resolveAliases(args: readonly string[]): readonly string[] {
  const [name, ...rest] = args;
  if (name === "help") return [...resolveAliases(rest), "--help"];
  if (name === "--version" || name === "-V") return ["version", ...rest];
  return name === "server" && ["start", "stop", "restart", "status"].includes(rest[0] ?? "") ? rest : args;
}

/**
 * Runs `vivarium shell`. The shell parses its own arguments with zkCli's grammar, and uses the process's streams
 * directly so that it can read single keys.
 */
async function runShellCommand(args: readonly string[], terminal: Terminal): Promise<number> {
  const { runShell } = await import("./shell/index.ts");
  const { stdin, stdout, stderr } = process;
  const { onStopSignal } = terminal;
  const systemProperties = async (onWarning: (message: string) => void) => {
    if (!JAVA_VARIABLES.some((name) => process.env[name])) return [];
    const { zkCliProperties } = await import("./commands/environment/client-properties.ts");
    return zkCliProperties(onWarning);
  };
  return runShell({ args: args, input: stdin, output: stdout, errors: stderr, onStopSignal, systemProperties });
}
