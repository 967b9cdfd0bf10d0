/** What a server tells of itself over HTTP: admin commands, probes, metrics. */
export type { CommandRunner } from "./command-runner.ts";
export { allCommands } from "./commands/all-commands.ts";
export { type Admin, openAdmin } from "./open-admin.ts";
