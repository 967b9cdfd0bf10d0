import process from "node:process";
import { errorMessage } from "@vivarium/core/base";
import * as startup from "../startup/index.ts";
import type { ServerConfig } from "./config.ts";
import type { ServerLogger } from "./logger.ts";
import { requireKnownOptions } from "./require-known-options.ts";
import type { RunningServer } from "./running-server.ts";
import { validatedConfigs } from "./validated-configs.ts";

/** Options for {@link startServer}. */
export interface StartServerOptions {
  /** The configuration that `loadConfig` returned. */
  readonly config: ServerConfig;
  /**
   * Receives the server's log: `console`, pino (including Fastify's logger), winston or bunyan. Without one, only a
   * failure that stops the server is reported, as the process warning `VIVARIUM_SERVER_FAILED`.
   */
  readonly logger?: ServerLogger | undefined;
}

/**
 * Starts a standalone server or an ensemble member, depending on the configuration. It recovers the data from disk and
 * binds the ports. An ensemble member serves clients only after it has joined a quorum.
 *
 * @throws StorageError if the data cannot be recovered.
 * @throws ConfigError if a key store or plug-in cannot be loaded, or the runtime does not support a setting.
 * @throws TypeError if an option is unknown or invalid.
 * @throws Error if a port cannot be bound.
 * @example
 * const { config } = await loadConfig({ file: "zoo.cfg" });
 * const server = await startServer({ config, logger: console });
 * console.log(`listening on port ${server.address.port}`);
 * await server.stop();
 */
export async function startServer(options: StartServerOptions): Promise<RunningServer> {
  requireKnownOptions("startServer", options, ["config", "logger"]);
  const config = validatedConfigs.get(options.config);
  if (config === undefined)
    throw new TypeError("config must be the object that loadConfig returned; to change a setting, use its overrides");
  const running = await startup.startServer({ config, logger: startup.toServerLogger(options.logger) });
  // `stopped` never causes an unhandled rejection, so the failure could otherwise go unnoticed.
  if (options.logger === undefined) running.stopped.catch(warnAboutFailure);
  return {
    // A reconfiguration can move the client ports.
    get address() {
      return running.address;
    },
    get secureAddress() {
      return running.secureAddress;
    },
    stopped: running.stopped,
    status() {
      const { serverId, server, serverState } = running.status();
      return { serverId, role: server === null ? null : serverState };
    },
    stop: (stopOptions) => running.stop(stopOptions),
  };
}

function warnAboutFailure(error: unknown): void {
  const warning = `the ZooKeeper server has stopped: ${errorMessage(error)}`;
  process.emitWarning(warning, { type: "VivariumWarning", code: "VIVARIUM_SERVER_FAILED" });
}
