/** Runs servers as they are deployed: with a memory limit, with mutual TLS, and behind a link of limited speed. */
import { type Address, LoadSession, type SessionOptions } from "../../../packages/cli/src/load-generator/index.ts";
import { FAST_FAILOVER, SAMPLE_TIMING } from "./fast-failover.ts";
import { MemoryCgroups } from "./memory-cgroups.ts";
import { HOST, peakMegabytes, settle, untilServing } from "./server-probes.ts";
import type { RunContext } from "./suite.ts";
import { mutualTls, secureNetwork, secureSettings } from "./suites/tls.ts";
import type { LaunchOptions, RunningEnsemble, RunningServer, Settings } from "./target.ts";

/** The `NODE_OPTIONS` of the Dockerfile. */
const IMAGE_NODE_OPTIONS = "--max-semi-space-size=16";
const LINK_MEGABITS = 300;
const MEBIBYTE = 2 ** 20;
/** The share of a container's limit that `memoryLimit` has by default. */
const MEMORY_LIMIT_SHARE = 0.9;
const SAMPLE_MS = 100;
/** The Helm chart's timing. */
const CHART_SETTINGS: Settings = { ...FAST_FAILOVER, shutdownTimeoutMs: 55_000 };

/** Returns a server's options in a container. Without a cgroup, they include the sizes that it would derive from one. */
export function containerOptions(limitMegabytes: number, { hasCgroup }: { hasCgroup: boolean }) {
  const heap = `-Xmx${(limitMegabytes * 3) / 4}m`;
  if (hasCgroup) return { nodeOptions: IMAGE_NODE_OPTIONS, vivariumSettings: {}, jvmFlags: [heap] };
  return {
    nodeOptions: `${IMAGE_NODE_OPTIONS} --max-old-space-size=${limitMegabytes / 2}`,
    vivariumSettings: { memoryLimit: Math.floor(limitMegabytes * MEBIBYTE * MEMORY_LIMIT_SHARE) },
    jvmFlags: [heap, `-XX:MaxRAM=${limitMegabytes}m`],
  };
}

/** Running servers, the sessions of their clients, and their peak memory. */
export class Deployment {
  /** The TLS addresses, in the order of the servers. */
  readonly addresses: readonly Address[];
  readonly #network = secureNetwork();
  readonly #sessions = new Set<LoadSession>();
  /** The processes that should be running. */
  readonly #pids: (number | undefined)[];
  readonly #sampler = setInterval(() => this.#sample(), SAMPLE_MS);
  #peakMegabytes = 0;
  #hasLostServer = false;
  #hasLostClient = false;
  #isClosed = false;

  constructor(servers: readonly RunningServer[], securePorts: readonly number[]) {
    this.addresses = servers.map(({ linkHost = HOST }, at) => ({ host: linkHost, port: securePorts[at] as number }));
    this.#pids = servers.map(({ pid }) => pid);
  }

  /** The highest resident set size of any server. It is sampled, because a killed process no longer reports it. */
  get peakMegabytes(): number {
    this.#sample();
    return this.#peakMegabytes;
  }

  /** Whether a server has exited or was killed, other than on purpose. */
  get hasLostServer(): boolean {
    this.#sample();
    return this.#hasLostServer;
  }

  /** Whether a session of `open` has lost its connection. */
  get hasLostClient(): boolean {
    return this.#hasLostClient;
  }

  /** Sets the process of a member. Pass undefined before stopping it on purpose. */
  setProcess(member: number, pid: number | undefined): void {
    this.#sample();
    this.#pids[member] = pid;
  }

  #sample(): void {
    for (const [member, pid] of this.#pids.entries()) {
      if (pid === undefined) continue;
      const peak = peakUnlessExited(pid);
      this.#peakMegabytes = Math.max(this.#peakMegabytes, peak ?? 0);
      if (peak !== undefined) continue;
      this.#hasLostServer = true;
      this.#pids[member] = undefined;
    }
  }

  /** Opens a session over TLS. `close` drops its connection. */
  async open(member = 0, options?: SessionOptions): Promise<LoadSession> {
    const session = await LoadSession.open(this.#network, this.addresses[member] as Address, options);
    session.onLost = () => {
      this.#hasLostClient = true;
      this.#sessions.delete(session);
    };
    if (this.#isClosed) session.drop();
    else this.#sessions.add(session);
    return session;
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#sampler);
    for (const session of this.#sessions) session.drop();
  }
}

function peakUnlessExited(pid: number): number | undefined {
  try {
    // A zombie has a status without memory.
    return peakMegabytes(pid) || undefined;
  } catch {
    return undefined;
  }
}

/** Runs `work` with the settings and options of `count` containers, and reports how their memory is limited. */
async function withContainers<T>(
  { target, remark }: RunContext,
  { count, limitMegabytes }: { count: number; limitMegabytes: number },
  work: (settings: Settings, options: LaunchOptions) => Promise<T>,
): Promise<T> {
  const cgroups = MemoryCgroups.create(count, limitMegabytes * MEBIBYTE);
  const hasCgroup = cgroups !== undefined;
  const { nodeOptions, vivariumSettings, jvmFlags } = containerOptions(limitMegabytes, { hasCgroup });
  const limit = hasCgroup ? `a cgroup (v${cgroups.version})` : "`memoryLimit` and the heap size only, without a cgroup";
  remark(`in the containers, memory was limited by ${limit}`);
  try {
    return await work(target.isJvm === true ? SAMPLE_TIMING : { ...CHART_SETTINGS, ...vivariumSettings }, {
      commandPrefix: (dataDir) => [...(cgroups?.enter(dataDir) ?? []), "env", `NODE_OPTIONS=${nodeOptions}`],
      jvmFlags,
      linkMegabits: LINK_MEGABITS,
      measuresStalls: false,
    });
  } finally {
    cgroups?.remove();
  }
}

async function withDeployment<T>(
  { remark }: RunContext,
  servers: readonly RunningServer[],
  secure: readonly { secureClientPort: number }[],
  work: (deployment: Deployment) => Promise<T>,
): Promise<T> {
  if (servers.some(({ linkHost }) => linkHost === undefined))
    remark("the clients of the containers used loopback, not a link of limited speed");
  // Apache ZooKeeper opens the TLS port shortly after the plaintext port.
  await settle();
  const ports = secure.map(({ secureClientPort }) => secureClientPort);
  const deployment = new Deployment(servers, ports);
  try {
    // A mistake in the setup must fail the suite, instead of counting as a capacity of 0.
    for (const member of servers.keys()) await (await deployment.open(member)).close();
    return await work(deployment);
  } finally {
    deployment.close();
  }
}

/** Runs `work` on a new standalone server in a container. */
export function withDeployedServer<T>(
  context: RunContext,
  limitMegabytes: number,
  work: (deployment: Deployment) => Promise<T>,
): Promise<T> {
  return withContainers(context, { count: 1, limitMegabytes }, async (settings, options) => {
    const secure = await secureSettings();
    const server = await context.target.start(undefined, { ...settings, ...secure }, options);
    try {
      await untilServing(server.port);
      return await withDeployment(context, [server], [secure], work);
    } finally {
      await server.kill();
      context.target.remove(server.dataDir);
    }
  });
}

/** Runs `work` on three new members in a container each, which also use mutual TLS with each other. */
export function withDeployedEnsemble<T>(
  context: RunContext,
  limitMegabytes: number,
  work: (deployment: Deployment, ensemble: RunningEnsemble) => Promise<T>,
): Promise<T> {
  return withContainers(context, { count: 3, limitMegabytes }, async (settings, options) => {
    const memberSettings = [await secureSettings(), await secureSettings(), await secureSettings()];
    // The certificate does not name the addresses in the network namespaces.
    const quorumTls = { sslQuorum: true, ...mutualTls("ssl.quorum"), "ssl.quorum.hostnameVerification": false };
    const ensemble = await context.target.startEnsemble({ ...settings, ...quorumTls }, { ...options, memberSettings });
    try {
      return await withDeployment(context, ensemble.servers, memberSettings, (deployed) => work(deployed, ensemble));
    } finally {
      // A server that is out of memory may not handle the SIGTERM that `end` sends.
      await Promise.all(ensemble.servers.map((server) => server.kill()));
      await ensemble.end();
    }
  });
}
