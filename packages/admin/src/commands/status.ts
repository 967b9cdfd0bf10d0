import { DIGEST_VERSION } from "@vivarium/core/protocol";
import { shownValue } from "@vivarium/server/internal/config";
import { environmentEntries, monitorLines, trace } from "@vivarium/server/internal/four-letter-words";
import { FULL_VERSION, type ServerInService, type ServerStatus } from "@vivarium/server/internal/service";
import { connections } from "./clients.ts";
import { CHANGES_COUNTERS, type Command, type CommandContext, type Data, SHOWS_STATUS } from "./command.ts";

/** Commands that report the server's metrics, configuration and environment. */
export const statusCommands: readonly Command[] = [
  { names: ["ruok"], access: SHOWS_STATUS, run: () => ({}) },
  {
    names: ["is_read_only", "isro"],
    access: SHOWS_STATUS,
    run: (_, { status }) => ({ read_only: status.serverState === "read-only" }),
  },
  { names: ["configuration", "conf", "config"], access: SHOWS_STATUS, run: (_, { status }) => configuration(status) },
  {
    names: ["initial_configuration", "icfg"],
    access: SHOWS_STATUS,
    run: ({ config }) => ({
      initial_configuration: configuredSettings(config)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(""),
    }),
  },
  {
    names: ["environment", "env", "envi"],
    access: SHOWS_STATUS,
    always: true,
    run: () => Object.fromEntries(environmentEntries()),
  },
  {
    names: ["system_properties", "sysp"],
    access: SHOWS_STATUS,
    always: true,
    run: ({ status }) => ({
      ...Object.fromEntries(environmentEntries()),
      ...Object.fromEntries(configuredSettings(status.config).map(([name, value]) => [`zookeeper.${name}`, value])),
    }),
  },
  {
    names: ["monitor", "mntr"],
    access: SHOWS_STATUS,
    always: true,
    run: ({ status }) => Object.fromEntries([...monitorLines(status)].map(({ name, value }) => [name, value])),
  },
  { names: ["server_stats", "srvr"], access: SHOWS_STATUS, run: serverStats },
  {
    names: ["stats", "stat"],
    access: SHOWS_STATUS,
    run: async (server, context) => ({
      ...(await serverStats(server, context)),
      connections: connections(server, { brief: true }),
      secure_connections: [],
    }),
  },
  {
    names: ["stat_reset", "srst"],
    access: CHANGES_COUNTERS,
    run(server) {
      server.stats.reset();
      return {};
    },
  },
  {
    names: ["dirs"],
    access: SHOWS_STATUS,
    async run(_, { status }) {
      const { dataDirBytes, dataLogDirBytes } = await status.directorySizes();
      return { datadir_size: dataDirBytes, logdir_size: dataLogDirBytes };
    },
  },
  {
    names: ["hash"],
    access: SHOWS_STATUS,
    run: ({ tree }) => ({
      digests: tree.digests.history.map(({ zxid, treeDigest }) => ({
        zxid,
        digest_version: DIGEST_VERSION,
        digest: treeDigest,
      })),
    }),
  },
  { names: ["get_trace_mask", "gtmk"], access: SHOWS_STATUS, always: true, run: () => ({ tracemask: trace.mask }) },
  { names: ["set_trace_mask", "stmk"], access: CHANGES_COUNTERS, always: true, run: setTraceMask },
];

function configuration({ config, clientPort, serverId }: ServerStatus): Data {
  return {
    client_port: clientPort,
    data_dir: `${config.dataDir}/version-2`,
    data_log_dir: `${config.dataLogDir}/version-2`,
    tick_time: config.tickTimeMs,
    max_client_cnxns: config.maxClientCnxns,
    min_session_timeout: config.minSessionTimeoutMs,
    max_session_timeout: config.maxSessionTimeoutMs,
    server_id: serverId,
    client_port_listen_backlog: config.clientPortListenBacklog,
  };
}

/** Returns the explicitly configured settings. Secrets are redacted, because these commands need no authentication. */
function configuredSettings(config: ServerStatus["config"]): [name: string, value: string][] {
  return [...config.given].map(([name, value]) => [name, shownValue(name, value)]);
}

async function serverStats(server: ServerInService, { status }: CommandContext): Promise<Data> {
  const { stats } = server;
  const { dataDirBytes, dataLogDirBytes } = await status.directorySizes();
  const responses = {
    last_buffer_size: stats.lastResponseBytes,
    min_buffer_size: stats.minResponseBytes,
    max_buffer_size: stats.maxResponseBytes,
  };
  const proposals = status.ensemble?.leader?.proposalSizes;
  return {
    version: FULL_VERSION,
    read_only: status.serverState === "read-only",
    server_stats: {
      packets_sent: stats.sent,
      packets_received: stats.received,
      fsync_threshold_exceed_count: stats.slowSyncs,
      client_response_stats: responses,
      data_dir_size: dataDirBytes,
      log_dir_size: dataLogDirBytes,
      provider_null: false,
      last_processed_zxid: status.serverState === "leader" ? server.lastZxid : server.lastProcessedZxid,
      outstanding_requests: server.dispatcher.outstanding,
      server_state: status.serverState,
      avg_latency: stats.latency.average,
      max_latency: Math.floor(stats.latency.max),
      min_latency: Math.floor(stats.latency.min),
      num_alive_client_connections: server.listener.size,
      uptime: Math.floor(server.nowMs - server.startedMs),
      auth_failed_count: stats.authFailed,
      non_mtlsremote_conn_count: 0,
      non_mtlslocal_conn_count: 0,
    },
    client_response: responses,
    ...(proposals && {
      proposal_stats: {
        last_buffer_size: proposals.last,
        min_buffer_size: proposals.min,
        max_buffer_size: proposals.max,
      },
    }),
    node_count: server.tree.nodeCount,
  };
}

function setTraceMask({ query }: CommandContext): Data {
  const text = query.get("traceMask");
  const usage = "setTraceMask requires long traceMask argument";
  if (text === null) return { error: usage };
  if (!/^[+-]?\d{1,19}$/.test(text)) return { error: `${usage}, got ${text}` };
  trace.mask = BigInt.asIntN(64, BigInt(text));
  return { tracemask: trace.mask };
}
