import { joinMembers, serverLines } from "../../../../../packages/cli/dist/commands/kubernetes/pod-config.js";
import type { Size } from "../../../../../packages/cli/dist/commands/kubernetes/scale/planner.js";
import { podLayout } from "../../../../../packages/cli/dist/commands/kubernetes/scale/pod-layout.js";
import type { CommittedHistory } from "../../checkers/committed-history.ts";
import { LeaderChecker } from "../../checkers/leaders.ts";
import { ServerNode } from "../../ensemble/server-node.ts";
import { CLIENT_PORT, OPERATOR, serverAddress } from "../../ensemble/zoo-cfg.ts";
import type { Rng } from "../../environment/rng.ts";
import type { Simulation } from "../../environment/simulation.ts";

/** All durations are a tenth of the chart's: a tick of 2 s, and a DNS cache of 30 s. */
export const TICK_MS = 200;
export const DNS_CACHE_MS = 3000;
const RECONCILE_MS = 50;

const RELEASE = {
  name: "zk",
  namespace: "test",
  clusterDomain: "cluster.local",
  quorumPort: 2888,
  electionPort: 3888,
  hostTemplate: "10.0.0.{id}",
};
export const LAYOUT = podLayout(RELEASE);

export interface Pod {
  readonly server: ServerNode;
  /** The pod does not start before this time. */
  startsAtMs: number;
  /** Set to delete the volume when the pod is down. It is cleared when the volume is empty. */
  losesVolume: boolean;
  state: "absent" | "running" | "terminating" | "deletingVolume";
  startedMs: number;
  /** What `prepare` wrote to the volume. Undefined while the volume is empty. */
  membershipSettings?: readonly string[] | undefined;
}

export interface SimulatedPodsOptions {
  readonly sim: Simulation;
  readonly committedHistory: CommittedHistory;
  readonly largest: Size;
  /** Configures each pod with a static list of all replicas, as charts without reconfiguration do. DNS is not cached. */
  readonly hasStaticList: boolean;
  onMembership(server: string, text: string): void;
}

/**
 * The two StatefulSets of a release, with real servers. A pod gets a new address with every start, and each other
 * machine keeps using the old one for a random part of the DNS cache time.
 */
export class SimulatedPods {
  replicas: Size = { servers: 0, observers: 0 };
  readonly all: readonly Pod[];
  readonly #options: SimulatedPodsOptions;
  readonly #rng: Rng;
  #hasBootstrapped = false;

  constructor(options: SimulatedPodsOptions) {
    const { sim, committedHistory, largest, onMembership } = options;
    this.#options = options;
    this.#rng = sim.rng("members");
    const leaders = new LeaderChecker(committedHistory.report);
    this.all = LAYOUT.ids(largest).map((id) => {
      const server = new ServerNode({
        sim,
        committedHistory,
        leaders,
        id,
        address: serverAddress(id),
        clockRate: 1,
        configText: "",
        onMembership: (text) => onMembership(`s${id}`, text),
        restartMs: () => TICK_MS,
      });
      return { server, startsAtMs: 0, losesVolume: false, state: "absent", startedMs: 0 };
    });
    const staleMs = new Map<string, number>();
    sim.network.isAddressStale = (from, host) => {
      const pod = this.all.find(({ server }) => server.machine.address === host);
      if (pod === undefined || options.hasStaticList) return false;
      const key = `${from} ${host} ${pod.startedMs}`;
      if (!staleMs.has(key)) staleMs.set(key, this.#rng.ms(0, DNS_CACHE_MS));
      return sim.loop.nowMs < pod.startedMs + (staleMs.get(key) ?? 0);
    };
    this.#reconcile();
  }

  /** The pods that the StatefulSets should have. */
  get wanted(): Pod[] {
    const ids = LAYOUT.ids(this.replicas);
    return this.all.filter(({ server }) => ids.includes(server.id));
  }

  /** Sets the replicas, and returns the pods that are deleted. */
  scale(replicas: Size): Pod[] {
    const before = this.wanted;
    this.replicas = replicas;
    const after = this.wanted;
    for (const pod of after.filter((other) => !before.includes(other))) {
      pod.startsAtMs = this.#options.sim.loop.nowMs + this.#rng.ms(0, 1000);
    }
    const deleted = before.filter((pod) => !after.includes(pod));
    for (const pod of deleted) this.terminate(pod);
    return deleted;
  }

  /** Sends SIGTERM. The pod is created again if it is still wanted. */
  terminate(pod: Pod): void {
    if (pod.state !== "running") return;
    pod.state = "terminating";
    if (pod.server.isUp) pod.server.shutDown();
    else pod.server.kill();
  }

  /** Kills the pod together with its node, which loses data that was not synced. */
  crash(pod: Pod, downMs: number): void {
    if (pod.state !== "running") return;
    this.#options.sim.trace.add(pod.server.name, "fault", "crashes");
    pod.server.powerOff();
    pod.state = "absent";
    pod.startsAtMs = this.#options.sim.loop.nowMs + downMs;
  }

  #reconcile(): void {
    const { loop } = this.#options.sim;
    const { wanted } = this;
    for (const pod of this.all) {
      if (pod.state === "terminating" && pod.server.isDown) {
        pod.server.machine.hasPower = false;
        pod.state = "absent";
      }
      if (pod.state !== "absent") continue;
      if (pod.losesVolume) void this.#deleteVolume(pod);
      else if (wanted.includes(pod) && loop.nowMs >= pod.startsAtMs) this.#start(pod);
    }
    loop.after(RECONCILE_MS, null, () => this.#reconcile());
  }

  async #deleteVolume(pod: Pod): Promise<void> {
    const { server } = pod;
    const { disk } = server.machine;
    pod.state = "deletingVolume";
    this.#options.sim.trace.add(server.name, "fault", "loses its volume");
    await server.wipe();
    await server.withDisk(async () => {
      await disk.makeDirectory("/conf");
      for (const name of await disk.readDirectory("/conf")) await disk.unlink(`/conf/${name}`);
      await disk.syncDirectory("/conf");
    });
    server.machine.hasPower = false;
    pod.losesVolume = false;
    pod.membershipSettings = undefined;
    pod.state = "absent";
  }

  #start(pod: Pod): void {
    const { server } = pod;
    const membership = pod.membershipSettings ?? this.#initialMembership(server.id);
    if (membership === undefined) return;
    if (!this.#options.hasStaticList) pod.membershipSettings = membership;
    pod.state = "running";
    pod.startedMs = this.#options.sim.loop.nowMs;
    // With reconfiguration, a server uses this text only if its volume has no zoo.cfg yet.
    server.configText = [
      "dataDir=/data",
      `clientPort=${CLIENT_PORT}`,
      `tickTime=${TICK_MS}`,
      "initLimit=10",
      "syncLimit=5",
      "preAllocSize=0",
      "maxClientCnxns=0",
      "standaloneEnabled=false",
      "4lw.commands.whitelist=srvr,conf,mntr",
      `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`,
      ...membership,
    ].join("\n");
    server.start();
  }

  /** The settings that `prepare` gives an empty pod, or undefined while it must wait for a pod that serves. */
  #initialMembership(id: number): string[] | undefined {
    const voters = LAYOUT.ids({ ...this.replicas, observers: 0 });
    if (this.#options.hasStaticList) return [serverLines(voters.map(LAYOUT.member))];
    if (id === 1 && !this.#hasBootstrapped) {
      this.#hasBootstrapped = true;
      return ["reconfigEnabled=true", serverLines([LAYOUT.member(1)])];
    }
    const peer = this.all.find(({ server }) => voters.includes(server.id) && server.isServing)?.server;
    if (peer === undefined) return undefined;
    return ["reconfigEnabled=true", "joinExistingCluster=true", serverLines(joinMembers(RELEASE, id, peer.id))];
  }
}
