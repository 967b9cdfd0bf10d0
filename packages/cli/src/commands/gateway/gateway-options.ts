import { type Logger, NodeClock } from "@vivarium/core/runtime";
import type { GatewayOptions, TlsLayer } from "@vivarium/gateway";
import { type ServerConfig, serverNamesOf } from "@vivarium/server/internal/config";
import { consoleOptionsFor } from "../../console-files.ts";

/**
 * Converts the `gateway.*` settings to options, for an embedded or a standalone gateway.
 *
 * @throws ConfigError if the HTTPS key store or trust store cannot be used
 */
export async function gatewayOptionsOf(
  config: ServerConfig,
  logger: Logger,
): Promise<Omit<GatewayOptions, "connectString" | "port">> {
  return {
    logger,
    host: config.gatewayHost,
    https: config.gatewayHttps ? await openHttps(config, logger) : undefined,
    console: consoleOptionsFor(config.gatewayConsole, config.gatewayEnsembles),
    allowedHosts: serverNamesOf(config),
    allowedOrigins: config.gatewayOrigins,
    trustedProxies: config.gatewayProxies,
    maxBodyBytes: config.maxBufferBytes,
    maxRequestsPerSecond: config.gatewayMaxRequestsPerSecond,
  };
}

async function openHttps(config: ServerConfig, logger: Logger): Promise<TlsLayer> {
  const { Https } = await import("@vivarium/server/internal/tls");
  return Https.open({
    config,
    logger,
    clock: new NodeClock(),
    prefix: "ssl.",
    allowsPlain: false,
    onPlain: () => {},
    certificateRequiredBy: config.clientTls.clientAuth === "need" ? "ssl.clientAuth=need" : null,
  });
}
