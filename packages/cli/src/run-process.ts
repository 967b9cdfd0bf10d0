import { errorStack } from "@vivarium/core/base";
import type { StartServer } from "./commands/server/server-command.ts";
import { ExitCode } from "./exit-code.ts";
import { type RunOptions, run } from "./run.ts";
import { acceptStopRequests } from "./stop-requests.ts";
import { processTerminal } from "./terminal.ts";

const startServer: StartServer = async (options) => {
  const server = await (await import("./commands/server/start-full-server.ts")).startFullServer(options);
  // Notify `vivarium start`, or a process manager such as pm2. The parent may already have exited.
  process.send?.("ready", () => {});
  return server;
};

/** Runs `vivarium` with the arguments and streams of this process, and sets its exit code. */
export async function runProcess({ version, program }: Pick<RunOptions, "version" | "program">): Promise<void> {
  // After an uncaught error, the in-memory state cannot be trusted. Exit before any more writes are acknowledged.
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.on(event, (error: unknown) => {
      const stack = errorStack(error);
      process.stderr.write(`vivarium: exiting because of a bug in Vivarium:\n${stack}\n`);
      process.exit(ExitCode.unexpected);
    });
  }

  acceptStopRequests();
  const terminal = processTerminal();
  process.exitCode = await run({ args: process.argv.slice(2), terminal, version, startServer, program });
  // The event loop should be empty now. If a handle has leaked, do not let it keep the process alive.
  setTimeout(() => process.exit(), 500).unref();
}
