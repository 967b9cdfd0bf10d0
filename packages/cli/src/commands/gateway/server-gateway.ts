import type { CommandRunner } from "@vivarium/admin";
import type { InProcessNetwork, Logger } from "@vivarium/core/runtime";
import type { Gateway } from "@vivarium/gateway";
import type { ServerConfig } from "@vivarium/server/internal/config";
import type { MemoryBudget } from "@vivarium/server/internal/memory";
import type { RunningServer } from "@vivarium/server/internal/service";
import { reachableAt } from "../server/local-address.ts";
import { gatewayOptionsOf } from "./gateway-options.ts";

interface ServerAccess extends Pick<RunningServer, "address" | "secureAddress"> {
  readonly commands: CommandRunner | undefined;
  readonly inProcessNetwork: InProcessNetwork;
  readonly budget: MemoryBudget;
  readonly ownMembership: () => { serverId: number; publicText: string | undefined };
}

/**
 * Starts the gateway inside the server's process, connected to the server without a socket.
 *
 * @returns undefined if no gateway is configured, or if it fails to start; the server then keeps running without it
 */
export async function openServerGateway(
  server: ServerAccess,
  config: ServerConfig,
  logger: Logger,
): Promise<Gateway | undefined> {
  const { address, commands, inProcessNetwork, budget, ownMembership } = server;
  const { gatewayPort: port, gatewayHost: host } = config;
  if (port === undefined) return undefined;
  const { openGateway } = await import("@vivarium/gateway");
  try {
    return await openGateway({
      ...(await gatewayOptionsOf(config, logger)),
      port,
      budget,
      connectString: reachableAt(address),
      admin: commands && ((request) => commands.run(request)),
      inProcess: {
        network: inProcessNetwork,
        passesAddresses: config.gatewayPassesAddresses,
        ownMembership,
        clientPort: () => clientPortOf(server, config, logger),
      },
    });
  } catch (error) {
    const { message: problem, syscall } = error as NodeJS.ErrnoException;
    const advice =
      syscall === undefined ? "check its settings" : "its port is unavailable; choose another gateway.port";
    logger.error(`the gateway did not start: ${advice}. ZooKeeper clients are not affected`, {
      host,
      port,
      problem,
    });
    return undefined;
  }
}

/** Returns the port at which the gateway looks for the other members. With TLS, it uses the stores of the client port. */
async function clientPortOf({ address, secureAddress }: ServerAccess, config: ServerConfig, logger: Logger) {
  if (secureAddress === null && !config.clientPortUnification) return { hosts: reachableAt(address) };
  const { openClientTls } = await import("@vivarium/server/internal/tls");
  const onWarning = (problem: string) => logger.debug("gateway: a TLS setting is not used", { problem });
  const tls = await openClientTls({ settings: config.clientTls, matchesByAddress: false, onWarning });
  return { hosts: reachableAt(secureAddress ?? address), tls };
}
