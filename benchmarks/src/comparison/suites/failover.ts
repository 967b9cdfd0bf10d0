import { CreateMode, OpCode, SetDataRequest } from "@vivarium/core/protocol";
import {
  fillerData,
  LoadSession,
  milliseconds,
  openSessions,
  withTimeout,
} from "../../../../packages/cli/dist/load-generator/index.js";
import { connectTo, FAST_FAILOVER, SAMPLE_TIMING, untilFastFailoverApplies } from "../fast-failover.ts";
import { HOST, hostsOf, network } from "../server-probes.ts";
import { allRounds, type RunContext, type Suite } from "../suite.ts";
import type { EtcdCluster, RunningServer } from "../target.ts";
import { writePauseMs } from "../write-pause.ts";

/**
 * The time after which the writer gives up and tries the other member. A member may never answer a request that it
 * received during the failover, so the measured pause can be too long by this much.
 */
const ATTEMPT_TIMEOUT_MS = 250;
const STATUS_TIMEOUT_MS = 5000;
/** The number of idle clients on the followers. */
const IDLE_CLIENTS = 100;
const PROBE_TIMEOUT_MS = 30_000;
const DATA = fillerData(1);
const neverAborted = new AbortController().signal;

/** A hung process closes no connections, like a frozen virtual machine, so only a timeout detects the failure. */
const FAULTS = [
  { key: "killed", title: "is killed", signal: "SIGKILL" },
  { key: "stopped", title: "is shut down", signal: "SIGTERM" },
  { key: "hung", title: "hangs", signal: "SIGSTOP" },
] as const;

/**
 * Measures how long writes stop after the leader fails or hands over, and how many clients lose their connection. All
 * clients use only the other two members, so the pause is that of the ensemble.
 *
 * A further measurement includes the time that `@vivarium/client` takes to leave a hung leader.
 * Each measurement has its own ensemble.
 */
export const failover: Suite = {
  name: "failover",
  about:
    "three servers: the pause and the disconnected clients if the leader is killed, shut down or hangs (etcd needs Go)",
  roles: ["candidate", "baseline", "etcd"],
  rounds: allRounds,
  async run(context) {
    const { target, record, setStatus } = context;
    for (const { key, title, signal } of FAULTS) {
      setStatus(`the leader ${title}`);
      const etcd = await target.startEtcd?.(3);
      const { pauseMs, disconnected } = await (etcd === undefined
        ? withEnsemble(context, (leader, servers) => measureFailover(leader, servers, signal))
        : etcdPauseMs(etcd, signal)
            .then((pauseMs) => ({ pauseMs, disconnected: undefined }))
            .finally(() => etcd.end()));
      record(milliseconds(`failover.${key}`, `pause in writes after the leader ${title}`, pauseMs));
      if (disconnected === undefined) continue;
      record({
        key: `failover.${key}.disconnected`,
        title: `clients disconnected after the leader ${title}, of ${IDLE_CLIENTS} on the followers`,
        unit: "%",
        better: "less",
        value: (100 * disconnected) / IDLE_CLIENTS,
      });
    }
    if (target.role !== "candidate") return;
    const title = "pause in the writes of a @vivarium/client whose server is the leader that hangs";
    setStatus(title);
    record(milliseconds("failover.client", title, await withEnsemble(context, clientPauseMs)));
  },
};

async function withEnsemble<T>(
  { target }: RunContext,
  measure: (leader: RunningServer, servers: readonly RunningServer[]) => Promise<T>,
): Promise<T> {
  const ensemble = await target.startEnsemble(target.isJvm === true ? SAMPLE_TIMING : FAST_FAILOVER);
  try {
    const leader = await ensemble.leader();
    // With --compare, the baseline is a commit that may not have the setting.
    if (target.role === "candidate") await untilFastFailoverApplies(leader);
    return await measure(leader, ensemble.servers);
  } finally {
    // A stopped process does not handle the SIGTERM that `end` sends.
    await Promise.all(ensemble.servers.map((server) => server.kill()));
    await ensemble.end();
  }
}

async function measureFailover(leader: RunningServer, servers: readonly RunningServer[], signal: NodeJS.Signals) {
  const followers = servers.filter((server) => server !== leader);
  const idle = await openSessions(network, hostsOf(...followers), IDLE_CLIENTS);
  try {
    const pauseMs = await ensemblePauseMs(leader, followers, signal);
    // An open connection may still be held, so only one that answers counts as kept.
    const probes = Promise.allSettled(idle.map(setData));
    const outcomes = await withTimeout(PROBE_TIMEOUT_MS, "the idle clients' writes", neverAborted, probes);
    return { pauseMs, disconnected: outcomes.filter(({ status }) => status === "rejected").length };
  } finally {
    for (const session of idle) session.drop();
  }
}

const setData = (session: LoadSession) =>
  session.call(OpCode.setData, (writer) => SetDataRequest.write(writer, { path: "/", data: DATA, version: -1 }));

/** After each failed write, the writer opens a new session on the other follower. */
async function ensemblePauseMs(leader: RunningServer, followers: readonly RunningServer[], signal: NodeJS.Signals) {
  let failures = 0;
  let session: LoadSession | undefined;
  const write = async () => {
    try {
      const address = { host: HOST, port: portInTurn(followers, failures) };
      session ??= await LoadSession.open(network, address, { deadlineMs: ATTEMPT_TIMEOUT_MS });
      await withTimeout(ATTEMPT_TIMEOUT_MS, "setData", neverAborted, setData(session));
    } catch (error) {
      session?.drop();
      session = undefined;
      failures++;
      throw error;
    }
  };
  return writePauseMs(write, () => process.kill(leader.pid, signal)).finally(() => session?.drop());
}

/** @throws Error if the client loses its session or its ephemeral node. */
async function clientPauseMs(leader: RunningServer, servers: readonly RunningServer[]): Promise<number> {
  const client = await connectTo(leader, servers);
  try {
    const sessionId = client.session.id;
    await client.create("/lock", DATA, { mode: CreateMode.EPHEMERAL });
    const hang = () => {
      if (client.server !== `${HOST}:${leader.port}`) throw new Error("the client left the leader before it hung");
      process.kill(leader.pid, "SIGSTOP");
    };
    const pauseMs = await writePauseMs(() => client.setData("/", DATA), hang);
    const owner = (await client.exists("/lock"))?.ephemeralOwner;
    if (client.session.id !== sessionId || owner !== sessionId) {
      throw new Error(
        `expected session ${sessionId} to survive and own /lock, but the client has session ${client.session.id} and the owner is ${owner ?? "none"}`,
      );
    }
    return pauseMs;
  } finally {
    await client.close();
  }
}

async function etcdPauseMs({ servers }: EtcdCluster, signal: NodeJS.Signals): Promise<number> {
  const isLeader = await Promise.all(
    servers.map(async ({ port }) => {
      const status = await postToEtcd(port, "/v3/maintenance/status", {}, STATUS_TIMEOUT_MS);
      const { header, leader } = status as { header: { member_id: string }; leader?: string };
      return leader === header.member_id;
    }),
  );
  const leader = servers[isLeader.indexOf(true)];
  if (leader === undefined) throw new Error("no etcd member reports that it is the leader");
  const followers = servers.filter((server) => server !== leader);
  const put = { key: btoa("key"), value: Buffer.from(DATA).toString("base64") };
  let failures = 0;
  const write = () =>
    postToEtcd(portInTurn(followers, failures), "/v3/kv/put", put, ATTEMPT_TIMEOUT_MS).catch((error) => {
      failures++;
      throw error;
    });
  return writePauseMs(write, () => process.kill(leader.pid, signal));
}

/** Calls etcd's gRPC gateway. See https://etcd.io/docs/latest/dev-guide/api_grpc_gateway/. */
async function postToEtcd(port: number, path: string, body: object, timeoutMs: number): Promise<unknown> {
  const request = { method: "POST", body: JSON.stringify(body), signal: AbortSignal.timeout(timeoutMs) };
  const response = await fetch(`http://${HOST}:${port}${path}`, request);
  if (!response.ok) throw new Error(`etcd answered ${path} with ${response.status}: ${await response.text()}`);
  return response.json();
}

const portInTurn = (servers: readonly { port: number }[], turn: number) => servers[turn % servers.length]?.port ?? 0;
