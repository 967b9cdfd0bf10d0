/** Starts a server from its configuration, either standalone or as a member of an ensemble. */

import { javaScriptRuntime, type Logger, setNodeInternalsEnabled, workingDirectory } from "@vivarium/core/runtime";
import { buildAuth } from "../auth/index.ts";
import { ConfigError, hasClientTls, type ServerConfig } from "../config/index.ts";
import type * as EnsembleModule from "../ensemble/index.ts";
import { answerFourLetterWord } from "../four-letter-words/index.ts";
import { CpuMonitor } from "../metrics/index.ts";
import {
  createEnvironment,
  type RunningServer,
  type ServerEnvironment,
  StandaloneServer,
  startOrCleanUp,
  watchForPauses,
} from "../service/index.ts";
import type { Traffic } from "../traffic/index.ts";
import { ReloadingLogins } from "./reloading-logins.ts";
import { requireRuntimeSupport } from "./runtime-support.ts";

/** Options for {@link startServer}. */
export interface StartServerOptions {
  /** The validated configuration, from `loadConfig`. */
  readonly config: ServerConfig;
  /** Receives the server's log. */
  readonly logger: Logger;
  /** Replaces the clock, disk, network or source of randomness, for tests. Default: those of this machine. */
  readonly environment?: Partial<ServerEnvironment>;
  /**
   * Called and awaited after the server is created but before it reads its files, so that monitoring can cover the
   * startup.
   */
  readonly onCreated?: (server: RunningServer, traffic: Traffic | undefined) => Promise<void>;
}

let ensembleModule: typeof EnsembleModule | null = null;

/**
 * Loads the ensemble code, about a fifth of the server, which a standalone server does not need. Tests with virtual
 * time must call this first, because loading takes real time.
 */
export async function loadEnsembleModule(): Promise<typeof EnsembleModule> {
  ensembleModule ??= await import("../ensemble/index.ts");
  return ensembleModule;
}

/** Implements the stable `startServer` of `embedding`, with the options and the result that our own packages need. */
export async function startServer(options: StartServerOptions): Promise<RunningServer> {
  const { config, logger, environment } = options;
  requireRuntimeSupport(config);
  if (!javaScriptRuntime.isNode)
    logger.warn("the server is experimental on this runtime; use Node.js in production", {
      runtime: javaScriptRuntime.name,
    });
  if (!config.useNodeInternals) setNodeInternalsEnabled(false);
  // Node.js cannot start a worker thread without a working directory.
  const usesIoThreads = config.ioThreads > 0 && workingDirectory() !== undefined;
  if (config.ioThreads > 0 && !usesIoThreads)
    logger.warn("running without I/O threads, because the working directory has been deleted; restart in another one");
  const baseEnvironment = usesIoThreads
    ? await withIoThreads(options)
    : await withTls(config, logger, createEnvironment(environment), environment?.handshakes);
  try {
    return await startIn(baseEnvironment, options);
  } catch (error) {
    await baseEnvironment.ioThreads?.close();
    throw error;
  }
}

async function startIn(
  baseEnvironment: ServerEnvironment,
  { config, logger, environment, onCreated }: StartServerOptions,
): Promise<RunningServer> {
  const needsTrafficMonitoring = config.isMonitored || config.namespaceMetricsEnabled || config.pathStatsEnabled;
  const traffic = needsTrafficMonitoring
    ? new (await import("../traffic/index.ts")).Traffic({ ...baseEnvironment, config, logger })
    : undefined;
  const logins = ReloadingLogins.of(config);
  const options = {
    config: logins?.config ?? config,
    logger,
    environment: traffic?.installIn(baseEnvironment) ?? baseEnvironment,
    answerFourLetterWord,
  };
  const server = config.isDistributed
    ? new (ensembleModule ?? (await loadEnsembleModule())).QuorumPeer(options)
    : new StandaloneServer(options);
  if (traffic !== undefined) void server.stopped.catch(() => {}).then(() => traffic.close());
  await onCreated?.(server, traffic);
  await startOrCleanUp(server);
  const poller = logins?.watch(baseEnvironment.clock, logger);
  if (poller !== undefined) void server.stopped.catch(() => {}).then(() => poller.close());
  if (config.pauseMonitor) {
    const stop = watchForPauses({ config, logger, clock: options.environment.clock, stats: server.status().stats });
    server.stopped.then(stop, stop);
  }
  // CPU time has no meaning on a replaced clock.
  if (environment?.clock === undefined) {
    const cpu = new CpuMonitor(baseEnvironment.clock, baseEnvironment.ioThreads);
    server.status().stats.cpu = cpu;
    void server.stopped.catch(() => {}).then(() => cpu.stop());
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
  requireRuntimeSupport(config);
  const environment = await withTls(config, logger, createEnvironment(), undefined);
  environment.handshakes.close?.();
  await buildAuth({ config, environment, logger });
}

/** Creates an environment whose client ports, including their TLS, run on I/O threads. */
async function withIoThreads({ config, logger, environment }: StartServerOptions): Promise<ServerEnvironment> {
  if (environment?.network !== undefined || environment?.handshakes !== undefined) {
    const message = "I/O threads use real sockets, and would bypass the replaced network or handshakes";
    throw new ConfigError([{ file: config.file, line: undefined, key: "ioThreads", message, hint: "Set it to 0." }]);
  }
  const withoutClientTls = {
    ...config,
    secureClientPort: undefined,
    clientPortUnification: false,
    mayOpenSecurePort: false,
  };
  const mainThread = await withTls(withoutClientTls, logger, createEnvironment(environment), undefined);
  try {
    const { startIoThreads } = await import("../io-threads/index.ts");
    const ioThreads = await startIoThreads({ config, logger, clock: mainThread.clock });
    return { ...mainThread, ioThreads, handshakes: { ...mainThread.handshakes, ...ioThreads.handshakes } };
  } catch (error) {
    mainThread.handshakes.close();
    throw error;
  }
}

/**
 * Adds TLS handshakes to the environment if the configuration enables TLS. The TLS code is only loaded in that case.
 */
export async function withTls(
  config: ServerConfig,
  logger: Logger,
  environment: ServerEnvironment,
  customHandshakes: ServerEnvironment["handshakes"] | undefined,
): Promise<ServerEnvironment> {
  const usesTls = hasClientTls(config) || config.sslQuorum || config.portUnification;
  if (!usesTls || customHandshakes !== undefined) return environment;
  const { openHandshakes } = await import("../tls/index.ts");
  return { ...environment, handshakes: await openHandshakes({ config, logger, clock: environment.clock }) };
}
