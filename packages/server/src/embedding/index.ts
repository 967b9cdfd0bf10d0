/**
 * The stable API for applications that embed a server. Its declarations name no type of another module, so that those
 * remain free to change. `npm run check` enforces this.
 */

export {
  type LoadConfigOptions,
  type LoadedConfig,
  loadConfig,
  type ServerConfig,
  type ServerSettings,
} from "./config.ts";
export { ConfigError, type ConfigProblem, StorageError } from "./errors.ts";
export type { ServerLogger } from "./logger.ts";
export type { RunningServer, ServerAddress, ServerStatus, StopOptions } from "./running-server.ts";
export { type StartServerOptions, startServer } from "./start-server.ts";
