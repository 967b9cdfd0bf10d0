// The command as a process: its words, its streams, its faults and its exit code.

import { errorStack } from "@vivarium/core/base";
import type { StartServer } from "./commands/server-command.ts";
import { ExitCode } from "./exit-code.ts";
import { type RunOptions, run } from "./run.ts";
import { processTerminal } from "./terminal.ts";

const startServer: StartServer = async (options) => {
  const server = await (await import("./commands/start-whole-server.ts")).startWholeServer(options);
  // For `vivarium start`, and for process managers such as pm2; either may have gone by now.
  process.send?.("ready", () => {});
  return server;
};

export async function runProcess({ version, program }: Pick<RunOptions, "version" | "program">): Promise<void> {
  // A broken invariant: what is in memory can no longer be trusted, and nothing may be acknowledged on it.
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.on(event, (error: unknown) => {
      const stack = errorStack(error);
      process.stderr.write(`vivarium: a fault of Vivarium itself, so the process ends:\n${stack}\n`);
      process.exit(ExitCode.unexpected);
    });
  }

  const terminal = processTerminal();
  process.exitCode = await run({ words: process.argv.slice(2), terminal, version, startServer, program });
  // Nothing should be left to wait for; if something is, it does not keep a stopped server alive.
  setTimeout(() => process.exit(), 500).unref();
}
