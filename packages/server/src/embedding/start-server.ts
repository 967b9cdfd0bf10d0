import { redactUrlsIn } from "@vivarium/core/base";
import {
  adaptUserLogger,
  createLogger,
  type LogFields,
  type Logger,
  logLevels,
  silentLogger,
} from "@vivarium/core/runtime";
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
  /** Receives the server's log: `console`, pino (including Fastify's logger), winston or bunyan. Default: no logging. */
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
  const running = await startup.startServer({ config, logger: toServerLogger(options.logger) });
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

function toServerLogger(logger: ServerLogger | undefined): Logger {
  if (logger === undefined) return silentLogger;
  const missing = logLevels.find((level) => typeof logger?.[level] !== "function");
  if (missing !== undefined)
    throw new TypeError(`logger has no method "${missing}"; expected console, pino() or winston.createLogger()`);
  const log = adaptUserLogger(logger, "server");
  // The user's logger applies its own level.
  return createLogger({
    level: "debug",
    now: Date.now,
    write: ({ level, message, fields }) => log(level, message, withRedactedUrls(fields)),
  });
}

/** Removes the credentials from URLs, as the command's log formats do. */
function withRedactedUrls(fields: LogFields): LogFields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, typeof value === "string" ? redactUrlsIn(value) : value]),
  );
}
