/** Starts a server from its configuration, either standalone or as a member of an ensemble. */

import { type Logger, setNodeInternalsEnabled } from "@vivarium/core/runtime";
import { buildAuth } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import {
  portsOf,
  type RunningServer,
  type ServerPorts,
  StandaloneServer,
  started,
  watchForPauses,
} from "../service/index.ts";
import type { Traffic } from "../traffic/index.ts";
import type { Rules } from "../zab/index.ts";
import type * as Membership from "./start-peer.ts";

/** Options for {@link startServer}. */
export interface StartServerOptions {
  /** The validated configuration, from `loadConfig`. */
  readonly config: ServerConfig;
  /** Receives the server's log. Create one with `createLogger` from `@vivarium/core/runtime`. */
  readonly logger: Logger;
  /** Replaces the clock, disk, network or source of randomness, for tests. Default: those of this machine. */
  readonly ports?: Partial<ServerPorts>;
  /**
   * Called and awaited after the server is created but before it reads its files, so that monitoring can cover the
   * startup.
   */
  readonly onCreated?: (server: RunningServer, traffic: Traffic | undefined) => Promise<void>;
}

let membership: typeof Membership | null = null;

/**
 * Loads the ensemble code, about a fifth of the server, which a standalone server does not need. Tests with virtual
 * time must call this first, because loading takes real time.
 */
export async function loadMembership(): Promise<typeof Membership> {
  membership ??= await import("./start-peer.ts");
  return membership;
}

/**
 * Starts a standalone server or an ensemble member, depending on the configuration. It recovers the data from disk and
 * binds the ports. An ensemble member serves clients only after it has joined a quorum.
 *
 * @throws StorageError if the data cannot be recovered, ConfigError if a key store or plug-in cannot be loaded, or a
 *   system error such as EADDRINUSE if a port cannot be bound.
 * @example
 * import { createLogger } from "@vivarium/core/runtime";
 *
 * const { config } = await loadConfig({ file: "zoo.cfg" });
 * const logger = createLogger({ now: Date.now, write: (record) => console.log(record) });
 * const server = await startServer({ config, logger });
 * console.log(`listening on port ${server.address.port}`);
 * await server.stop();
 */
export function startServer(options: StartServerOptions): Promise<RunningServer> {
  return startServerWithRules(options, {});
}

/**
 * Starts a server with some ZAB safety rules disabled. Only for tests that show which failure each rule prevents: such
 * a server can lose data.
 *
 * @param rules the rules set to false are disabled
 */
export async function startServerWithRules(
  { config, logger, ports, onCreated }: StartServerOptions,
  rules: Partial<Rules>,
): Promise<RunningServer> {
  if (!config.useNodeInternals) setNodeInternalsEnabled(false);
  const outside = await secured(config, logger, portsOf(ports), ports?.handshakes);
  const isLookedAt =
    config.isMonitored || config.countsNamespaces || config.pathStatsEnabled || config.rateRules.length > 0;
  const traffic = isLookedAt
    ? new (await import("../traffic/index.ts")).Traffic({ ...outside, config, logger })
    : undefined;
  const options = { config, logger, ports: traffic?.watching(outside) ?? outside };
  const server = config.isDistributed
    ? (membership ?? (await loadMembership())).newPeer(options, rules)
    : new StandaloneServer(options);
  if (traffic !== undefined) void server.stopped.catch(() => {}).then(() => traffic.close());
  await onCreated?.(server, traffic);
  await started(server);
  if (config.pauseMonitor) {
    const stop = watchForPauses({ config, logger, clock: options.ports.clock, stats: server.facts().stats });
    server.stopped.then(stop, stop);
  }
  return server;
}

/**
 * Validates a configuration by reading its key stores and loading its plug-ins, without opening any port or data
 * directory.
 *
 * @throws ConfigError
 */
export async function checkServer({ config, logger }: Pick<StartServerOptions, "config" | "logger">): Promise<void> {
  const ports = await secured(config, logger, portsOf(), undefined);
  ports.handshakes.close?.();
  await buildAuth({ config, ports, logger });
}

/**
 * Adds TLS handshakes to the environment if the configuration enables TLS. The TLS code is only loaded in that case.
 */
async function secured(
  config: ServerConfig,
  logger: Logger,
  ports: ServerPorts,
  given: ServerPorts["handshakes"] | undefined,
): Promise<ServerPorts> {
  const { secureClientPort, clientPortUnification, sslQuorum, portUnification } = config;
  const speaksTls = secureClientPort !== undefined || clientPortUnification || sslQuorum || portUnification;
  if (!speaksTls || given !== undefined) return ports;
  const { openHandshakes } = await import("../tls/index.ts");
  return { ...ports, handshakes: await openHandshakes({ config, logger, clock: ports.clock }) };
}
