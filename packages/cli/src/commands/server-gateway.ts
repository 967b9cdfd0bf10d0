// The gateway of a server: in its process, and a client of it that needs no socket.

import type { InsideNetwork, Logger, MemoryBudget } from "@vivarium/core/runtime";
import type { Gateway } from "@vivarium/gateway";
import type { CommandRunner } from "@vivarium/server/internal/admin";
import type { ServerConfig } from "@vivarium/server/internal/config";
import type { RunningServer } from "@vivarium/server/internal/service";
import { gatewayOptionsOf } from "./gateway-options.ts";
import { reachableAt } from "./reachable-at.ts";

interface WaysIn extends Pick<RunningServer, "address"> {
  readonly commands: CommandRunner | undefined;
  readonly inside: InsideNetwork;
  readonly budget: MemoryBudget;
}

/** Undefined where none is asked for, and where its port cannot be listened on: the server serves its clients all the same. */
export async function openServerGateway(
  { address, commands, inside, budget }: WaysIn,
  config: ServerConfig,
  logger: Logger,
): Promise<Gateway | undefined> {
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
      inside: { network: inside, passesAddresses: config.gatewayPassesAddresses },
    });
  } catch (error) {
    const { message: problem, syscall } = error as NodeJS.ErrnoException;
    const advice = syscall === undefined ? "mend its settings" : "cannot listen; choose another gateway.port";
    logger.error(`no gateway: ${advice}. Clients are served all the same`, {
      host,
      port,
      problem,
    });
    return undefined;
  }
}
