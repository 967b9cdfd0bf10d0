import net from "node:net";
import { errorStack } from "@vivarium/core/base";
import { javaScriptRuntime } from "@vivarium/core/runtime";
import type { StartServer } from "./commands/server/server-command.ts";
import { ExitCode } from "./exit-code.ts";
import { completeShortWrites, OutputMonitor } from "./output-monitor.ts";
import { LOGGING_COMMANDS, type RunOptions, run } from "./run.ts";
import { acceptStopRequests } from "./stop-requests.ts";
import { processTerminal } from "./terminal.ts";

/** How long each address of a name has to connect. Node.js allows 250 ms, which is too short for a distant server. */
const MIN_ADDRESS_TIMEOUT_MS = 1000;

const startServer: StartServer = async (options) => {
  const server = await (await import("./commands/server/start-full-server.ts")).startFullServer(options);
  // Notify `vivarium start`, or a process manager such as pm2. The parent may already have exited.
  process.send?.("ready", () => {});
  return server;
};

/**
 * Runs `vivarium` with the arguments and streams of this process, and sets its exit code. It waits until the output has
 * been written, and turns a success into a failure if output was lost.
 */
export async function runProcess({ version, program }: Pick<RunOptions, "version" | "program">): Promise<void> {
  // After an uncaught error, the in-memory state cannot be trusted. Exit before any more writes are acknowledged.
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.on(event, (error: unknown) => {
      const stack = errorStack(error);
      process.stderr.write(`vivarium: exiting because of a bug in Vivarium:\n${stack}\n`);
      process.exit(ExitCode.unexpected);
    });
  }

  // For `fetch` and the HTTP clients, which cannot use `raceAddresses`.
  if (javaScriptRuntime.isNode && net.getDefaultAutoSelectFamilyAttemptTimeout() < MIN_ADDRESS_TIMEOUT_MS)
    net.setDefaultAutoSelectFamilyAttemptTimeout(MIN_ADDRESS_TIMEOUT_MS);
  acceptStopRequests();
  completeShortWrites(process.stdout);
  completeShortWrites(process.stderr);
  const output = new OutputMonitor(process.stdout);
  const errors = new OutputMonitor(process.stderr);
  const args = process.argv.slice(2);
  const exitCode = await run({ args, terminal: processTerminal(output), version, startServer, program });

  await output.flush();
  if (output.failure !== undefined) {
    process.stderr.write(`vivarium: cannot write to standard output, which is incomplete: ${output.failure.message}\n`);
  }
  // A server's standard error is its log. A stuck or full log must neither block a shutdown nor make it a failure.
  const [name = "", subcommand] = args;
  const isServer = LOGGING_COMMANDS.has(name) || (name === "kubernetes" && subcommand === "start");
  if (!isServer) await errors.flush();
  const hasLostOutput = output.failure !== undefined || (!isServer && errors.failure !== undefined);
  process.exitCode = exitCode === ExitCode.ok && hasLostOutput ? ExitCode.unexpected : exitCode;
  // The event loop should be empty now. If a handle has leaked, do not let it keep the process alive.
  setTimeout(() => process.exit(), 500).unref();
}
