/** The public API of the embeddable server. */

export type { RunningServer, StopOptions } from "./service/index.ts";
export { type LoadConfigOptions, loadConfig, type StartServerOptions, startServer } from "./startup/index.ts";
export type { AuthProvider } from "./tree/index.ts";
