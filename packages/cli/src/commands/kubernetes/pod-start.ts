import { unreachable } from "@vivarium/core/base";
import type { Clock, Logger } from "@vivarium/core/runtime";
import type { DataVolume } from "./data-volume.ts";
import { findPeer, type PeerProbe } from "./find-peer.ts";
import { type DataObject, KubernetesApiError, type ObjectStore, objectPath } from "./kubernetes-api.ts";
import { joinMembers, serverLines } from "./pod-config.ts";
import { podHost, podMember, stateName, voterIds } from "./release.ts";
import { parseState, statePatch } from "./release-state.ts";
import { appliedRestore, nextStep, podsToAsk, type Situation, type Step, startWarning } from "./start-decision.ts";

/**
 * How long an empty pod of a release without a cluster waits before it looks for running pods. In a first install their
 * names do not exist yet, and DNS would cache that.
 */
const FIRST_LOOKUP_DELAY_MS = 10_000;

export interface PodStartOptions {
  /** What the pod's command line says. */
  readonly pod: Pick<Situation, "release" | "id" | "adoptServers" | "bitnamiFirstId" | "restore">;
  readonly volume: DataVolume;
  readonly api: ObjectStore;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  /** @param settings the text of zoo.cfg in the ConfigMap */
  probe(settings: string): PeerProbe;
  /** Reads the copy of the state ConfigMap that the kubelet has mounted. */
  readMountedState(): Promise<Record<string, string>>;
  /** Writes a backup or an empty tree as the start of a new history, with a new cluster ID. */
  writeFirstData(dataDir: string): Promise<unknown>;
}

/** The content of the release's ConfigMap. The kubelet updates it while the pod waits. */
export interface ReleaseConfig {
  readonly settings: string;
  readonly servers: number;
}

/** The result of one attempt: the server may start, the next step can follow at once, or a step that changes nothing. */
export type Outcome = "prepared" | "continue" | Extract<Step, { reason: string }>;

/** Gathers the facts for `nextStep`, and performs its steps. All I/O is injected, so the simulator runs this class. */
export class PodStart {
  readonly #options: PodStartOptions;
  readonly #statePath: string;
  #waitingSinceMs: number;

  constructor(options: PodStartOptions) {
    const { release } = options.pod;
    this.#options = options;
    this.#statePath = objectPath(release.namespace, "configmaps", stateName(release));
    this.#waitingSinceMs = options.clock.monotonicMs();
  }

  /** How long the pod has waited for other pods. Maintenance and a restore do not count. */
  get waitedMs(): number {
    return this.#options.clock.monotonicMs() - this.#waitingSinceMs;
  }

  /**
   * Takes one step of a pod that is held for maintenance, whose volume is left to the operator. A recovery is recorded
   * at once, so that no pod starts with the old data when several pods are released together.
   */
  async hold({ servers }: ReleaseConfig): Promise<void> {
    const { pod, clock } = this.#options;
    this.#waitingSinceMs = clock.monotonicMs();
    // The volume may be in any state while the operator works on it.
    const volume = await this.#options.volume.inspect().catch(() => undefined);
    if (volume?.kind !== "data" || volume.isRecovered !== true) return;
    try {
      const seen = await this.#readState();
      const step = nextStep({ ...pod, servers, volume, state: parseState(pod.release, seen.data) });
      if (step.action === "record" || step.action === "report") await this.#updateState(seen, step);
      if (step.action === "confirmRecovery") await this.#options.volume.writeRecord(step.record);
    } catch (error) {
      if (!(error instanceof KubernetesApiError)) throw error;
    }
  }

  /** Takes one step towards the start of the server. The caller must have locked the volume. */
  async takeStep(config: ReleaseConfig): Promise<Outcome> {
    const { pod, logger, readMountedState } = this.#options;
    const facts = { ...pod, servers: config.servers, volume: await this.#options.volume.inspect() };
    let situation: Situation;
    let step: Step;
    try {
      const seen = await this.#readState();
      situation = await this.#withPeers({ ...facts, state: parseState(pod.release, seen.data) }, config);
      step = nextStep(situation);
      if (step.action === "record" || step.action === "report") {
        await this.#updateState(seen, step);
        return "continue";
      }
    } catch (error) {
      if (!(error instanceof KubernetesApiError)) throw error;
      const state = parseState(pod.release, await readMountedState());
      situation = await this.#withPeers({ ...facts, state, apiProblem: error.message }, config);
      step = nextStep(situation);
      if (step.action !== "wait") logger.warn("continuing without the API server", { problem: error.message });
    }
    const outcome = await this.#perform(step, situation, config);
    const warning = outcome === "prepared" ? startWarning(situation) : undefined;
    if (warning !== undefined) logger.warn(warning, { servers: config.servers });
    return outcome;
  }

  async #withPeers(situation: Situation, { settings }: ReleaseConfig): Promise<Situation> {
    const { volume, state, apiProblem } = situation;
    const isTooEarly = state.clusterId === undefined && this.waitedMs < FIRST_LOOKUP_DELAY_MS;
    if (volume.kind === "empty" && (isTooEarly || apiProblem !== undefined)) return situation;
    return { ...situation, ...(await findPeer(this.#options.probe(settings), podsToAsk(situation))) };
  }

  async #readState(): Promise<DataObject> {
    const seen = await this.#options.api.get(this.#statePath);
    if (seen !== undefined) return seen;
    const name = stateName(this.#options.pod.release);
    throw new KubernetesApiError(`ConfigMap ${name} does not exist. Run helm upgrade to create it`);
  }

  /** Does nothing if another pod has changed the state meanwhile. The next attempt then decides again. */
  async #updateState(seen: DataObject, step: Parameters<typeof statePatch>[2]): Promise<void> {
    const { pod, api, logger } = this.#options;
    const isApplied = await api.compareAndSwap(this.#statePath, seen, statePatch(pod.release, pod.id, step));
    if (isApplied && step.action === "record") {
      logger.info("recorded the cluster of this release", { clusterId: step.clusterId });
    }
  }

  async #perform(step: Step, situation: Situation, { settings }: ReleaseConfig): Promise<Outcome> {
    const { volume, logger, clock, writeFirstData } = this.#options;
    const { release, id } = situation;
    const recordOf = ({ clusterId }: { clusterId: string }) => ({
      settings,
      record: { host: podHost(release, id), clusterId, restore: appliedRestore(situation) },
    });
    switch (step.action) {
      case "wait":
      case "refuse":
        return step;
      case "record":
      case "report":
        return unreachable("the state is changed only while the API server is available");
      case "stage":
        await volume.stage(writeFirstData);
        this.#waitingSinceMs = clock.monotonicMs();
        return "continue";
      case "confirmRecovery":
        await volume.writeRecord(step.record);
        return "continue";
      case "setAside":
        logger.warn("another pod was recovered, so this pod's data was set aside; delete it when it is not needed", {
          directories: (await volume.setAside()).join(),
        });
        return "continue";
      case "bootstrap":
        await volume.bootstrap(recordOf(step), serverLines([podMember(release, id)]));
        logger.info("starting a new cluster with this pod as its only voter", { clusterId: step.clusterId });
        break;
      case "join":
        await volume.join(recordOf(step), serverLines(joinMembers(release, id, step.highestId)));
        logger.info("joining the existing cluster without a vote", { clusterId: step.clusterId });
        break;
      case "adopt":
        await volume.adopt(
          recordOf(step),
          serverLines(voterIds(step.servers).map((voter) => podMember(release, voter))),
        );
        logger.info("adopted the existing data", { voters: step.servers, clusterId: step.clusterId });
        break;
      case "start":
        await volume.update(recordOf(step));
        logger.info("starting with the data and the membership on the volume", { clusterId: step.clusterId });
    }
    return "prepared";
  }
}
