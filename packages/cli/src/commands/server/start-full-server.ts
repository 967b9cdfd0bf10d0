import type { Admin } from "@vivarium/admin";
import { zxidHex } from "@vivarium/core/protocol";
import { InProcessNetwork, type LogFields, NodeClock } from "@vivarium/core/runtime";
import type { ServerStatus } from "@vivarium/server/internal/service";
import { type StartServerOptions, startServer } from "@vivarium/server/internal/startup";
import { watchLastBackup } from "../backup/watch-last-backup.ts";
import { openServerGateway } from "../gateway/server-gateway.ts";
import type { StartServer } from "./server-command.ts";

/**
 * Starts a server with its optional components: the admin server, the metrics endpoint, the gateway and the archive.
 * Each is loaded only if configured. The first two start before the server loads its data, so that health probes can
 * report that it is still loading.
 */
export const startFullServer: StartServer = async ({ config, logger, ...hooks }) => {
  let admin: Admin | undefined;
  const onCreated: StartServerOptions["onCreated"] = async (server, traffic) => {
    hooks.onCreated?.(() => describeServer(server.status()));
    if (config.isMonitored) admin = await (await import("@vivarium/admin")).openAdmin(server, logger, traffic);
  };
  try {
    const inProcessNetwork = new InProcessNetwork(new NodeClock());
    const server = await startServer({ config, logger, onCreated, environment: { inProcess: inProcessNetwork } });
    const { budget, serverId } = server.status();
    const ownMembership = () => ({ serverId, publicText: server.publicMembership?.() });
    const gateway = await openServerGateway(
      {
        address: server.address,
        get secureAddress() {
          return server.secureAddress;
        },
        commands: admin?.commands,
        inProcessNetwork,
        budget,
        ownMembership,
      },
      config,
      logger,
    );
    const commands = admin?.commands;
    const lastBackup = await watchLastBackup(config.dataDir, server.status().stats, new NodeClock());
    const { archiveFolder } = config;
    const archive =
      archiveFolder === undefined
        ? undefined
        : (await import("../backup/server-archive.ts")).openArchive(server, config, logger, archiveFolder);
    return {
      address: server.address,
      stopped: server.stopped,
      adminPort: admin?.adminPort,
      httpPort: gateway?.port,
      runAdminCommand: commands && ((request) => commands.run(request)),
      async stop() {
        // The other components close during the drain, so that they add nothing to `shutdownTimeoutMs`.
        const drained = server.drain?.();
        lastBackup.close();
        await gateway?.close();
        await archive?.close();
        await drained;
        await server.stop({ transferLeadership: true });
        await admin?.close();
      },
    };
  } catch (error) {
    await admin?.close();
    throw error;
  }
};

function describeServer({
  server,
  serverId,
  serverState,
  outOfService,
  digestAlarm,
  diskMonitor,
}: ServerStatus): LogFields {
  const { stall } = diskMonitor;
  return {
    serverId,
    state: server === null ? "not serving" : serverState,
    digestAlarm,
    ...(outOfService !== undefined && { outOfService }),
    ...(stall !== undefined && { diskStall: stall }),
    ...(server !== null && {
      zxid: `0x${zxidHex(server.lastProcessedZxid)}`,
      znodes: server.tree.nodeCount,
      connections: server.listener.size,
      outstandingRequests: server.dispatcher.outstanding,
    }),
  };
}
