/** The server's HTTP interfaces: admin commands, health checks and metrics. */
export type { CommandRunner } from "./command-runner.ts";
export { allCommands } from "./commands/all-commands.ts";
export { type Admin, openAdmin } from "./open-admin.ts";
export { Probes } from "./probes.ts";
