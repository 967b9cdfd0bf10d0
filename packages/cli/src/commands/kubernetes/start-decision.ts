/**
 * Decides how a pod starts, one step at a time. The caller performs the step, looks again, and asks for the next one.
 * Every step can be repeated, so a crash needs no special handling.
 *
 *   first install   all pods report an empty volume ─► pod 0: stage ─► record the cluster ID ─► bootstrap
 *   empty volume    wait until a pod serves ─► join
 *   data            check that it belongs to this pod and this cluster ─► start
 *
 * Invariants:
 * - Only the data whose cluster ID won the compare-and-swap on the state ConfigMap starts a cluster. That data is on
 *   the volume before the ID is recorded, so a recorded ID without data always means that a volume was lost.
 * - No empty pod starts a server while no ID is recorded, and pod 0 records one only if every other voter pod has
 *   reported an empty volume. A release that lost its ConfigMap therefore never bootstraps beside existing data.
 * - A release that is to take over existing volumes never bootstraps, because its claims may have the wrong names.
 * - An only voter needs no other pod, so nothing in the protocol stops an old copy of its volume. It starts only if
 *   the state says that no other pod has had a vote, or each pod that may have had one knows no later membership.
 *   Likewise, former voters that could form a quorum wait until the only voter confirms that it has removed them.
 * - A recovery changes the recorded cluster ID at most once, so a later edit by the operator stands.
 */
import type { Zxid } from "@vivarium/core/protocol";
import { FIRST_OBSERVER_ID, onlyVoterKey, podHost, podName, type Release, stateName, voterIds } from "./release.ts";

/** Recorded when a cluster is known to exist but its ID is not. The next pod that has the ID replaces it. */
const UNKNOWN_CLUSTER = "unknown";

const GUIDE = "docs/operations/kubernetes.md";
const BITNAMI_GUIDE = "docs/operations/bitnami.md";

/** The content of the release's state ConfigMap. */
export interface ReleaseState {
  /** The recorded cluster ID: undefined until the release has a cluster. */
  readonly clusterId: string | undefined;
  /** The IDs that the cluster had before `vivarium recover`. */
  readonly replaces: readonly string[];
  /** The pods that wait with an empty volume, by server ID. */
  readonly emptyIds: readonly number[];
  /**
   * By cluster ID, the server that started that cluster alone, by a bootstrap or a recovery. A scaling Job sets it to
   * null before it adds a second voter.
   */
  readonly onlyVoters: ReadonlyMap<string, number | null>;
  /** No voter has a higher server ID. Undefined until a scaling Job has run. */
  readonly highestVoter?: number | undefined;
  /** The restore options with which the cluster started. */
  readonly restore?: string | undefined;
}

/** What `prepare` stored on the volume when it last let the server start. */
export interface VolumeRecord {
  readonly host: string;
  /** The release's cluster ID at that time. */
  readonly clusterId: string;
  /** The release's restore options at that time, if its cluster had started with them. */
  readonly restore?: string | undefined;
}

interface EmptyVolume {
  /** There is no data, or only part of a copy from the leader. */
  readonly kind: "empty";
  /** The data of a new cluster that has not started. `isCurrent` is false if the restore options have changed since. */
  readonly staged?: { readonly clusterId: string; readonly isCurrent: boolean } | undefined;
  /** Whether the separate log volume has transaction logs. */
  readonly hasLogs?: boolean;
}

interface VolumeWithData {
  readonly kind: "data";
  readonly myid: string | undefined;
  /** Whether the directory of the transaction logs has any. */
  readonly hasLogs?: boolean;
  /** Undefined for Apache ZooKeeper's data, and during a repair. */
  readonly clusterId: string | undefined;
  /** Undefined if `prepare` has never accepted this data. */
  readonly record: VolumeRecord | undefined;
  /** Whether `vivarium recover` has run, and `record` still has the previous cluster ID. */
  readonly isRecovered?: boolean;
  /** Whether the stored membership lets this server commit alone. */
  readonly isOnlyVoter?: boolean;
  /** The IDs of the voters in the stored membership. */
  readonly voters?: readonly number[];
  /** The version of the stored membership. For an only voter, a membership that it has proposed counts too. */
  readonly version?: Zxid;
}

export type Volume = EmptyVolume | VolumeWithData | { readonly kind: "misplaced"; readonly path: string };

/** The first other voter pod that runs a server. `isReady` is false if only its election port could be checked. */
export interface RunningPeer {
  readonly id: number;
  readonly isReady: boolean;
}

export interface Situation {
  readonly release: Release;
  /** This pod's server ID. */
  readonly id: number;
  /** The chart's value `servers`. */
  readonly servers: number;
  readonly adoptServers?: number | undefined;
  /** The server ID of pod 0 under Bitnami's chart. Undefined unless the volumes have that chart's layout. */
  readonly bitnamiFirstId?: number | undefined;
  /** The chart's values `restore.from`, `restore.at` and `restore.backup`, as one text. */
  readonly restore?: string | undefined;
  readonly volume: Volume;
  readonly state: ReleaseState;
  /** Set if the API server is unavailable. `state` is then the copy that the kubelet has mounted. */
  readonly apiProblem?: string | undefined;
  readonly peer?: RunningPeer | undefined;
  /** The membership versions that running servers have reported, by server ID. See {@link podsToAsk}. */
  readonly versions?: ReadonlyMap<number, Zxid> | undefined;
}

export type Step =
  // These steps write zoo.cfg, and the server starts.
  | { readonly action: "start" | "bootstrap"; readonly clusterId: string }
  | { readonly action: "adopt"; readonly clusterId: string; readonly servers: number }
  | { readonly action: "join"; readonly clusterId: string; readonly highestId: number }
  // These steps change the volume.
  | { readonly action: "stage" | "setAside" }
  | { readonly action: "confirmRecovery"; readonly record: VolumeRecord }
  // These steps change the state ConfigMap.
  | {
      readonly action: "record";
      readonly clusterId: string;
      readonly replaces: readonly string[];
      readonly restore?: string | undefined;
      /** The ID of a new cluster whose only voter is this pod. */
      readonly created?: string;
    }
  | { readonly action: "report"; readonly isEmpty: boolean }
  // These steps change nothing.
  | { readonly action: "wait" | "refuse"; readonly reason: string };

const wait = (reason: string): Step => ({ action: "wait", reason });
const refuse = (reason: string): Step => ({ action: "refuse", reason });

/** The pods from whose answers {@link nextStep} needs `peer` and `versions`. */
export function podsToAsk({ id, servers, volume, state }: Situation): number[] {
  const others = voterIds(servers).filter((other) => other !== id);
  if (volume.kind === "empty") {
    return state.clusterId !== undefined && state.clusterId === volume.staged?.clusterId ? [] : others;
  }
  if (volume.kind !== "data") return [];
  return volume.isOnlyVoter === true ? others : others.filter((other) => other === rivalOf(id, volume, state));
}

/** The only voter according to the state. A change that no scaling Job has made is missing there. */
function recordedOnlyVoter({ clusterId = "", onlyVoters, highestVoter }: ReleaseState): number | undefined {
  return onlyVoters.get(clusterId) ?? (highestVoter === 1 ? 1 : undefined);
}

/** Returns the next step of a pod's start. */
export function nextStep(situation: Situation): Step {
  const { volume, state, id, apiProblem } = situation;
  if (volume.kind === "empty") return stepWithoutData(situation, volume);
  if (apiProblem === undefined && state.emptyIds.includes(id)) return { action: "report", isEmpty: false };
  if (volume.kind === "data") return stepWithData(situation, volume);
  return refuse(
    `the volume has ZooKeeper data in an unexpected place, ${volume.path}. The snapshots and logs must be in version-2 at the top of the volume. If it is from Bitnami's chart, see ${BITNAMI_GUIDE}. Otherwise: ${holdAdvice(situation)} and move them there.`,
  );
}

function stepWithoutData(situation: Situation, volume: EmptyVolume): Step {
  const { release, id, servers, state, apiProblem, peer } = situation;
  const { clusterId } = state;
  if (clusterId !== undefined && clusterId === volume.staged?.clusterId) return { action: "bootstrap", clusterId };
  if (apiProblem !== undefined) return wait(`a pod with an empty volume needs the API server. ${apiProblem}.`);
  const otherVoters = voterIds(servers).filter((other) => other !== id);
  const silent = otherVoters.filter((other) => !state.emptyIds.includes(other));
  const silentPods = silent.map((other) => podName(release, other)).join(", ");
  const isReported = state.emptyIds.includes(id);

  if (clusterId !== undefined) {
    if (peer !== undefined) {
      if (isReported) return { action: "report", isEmpty: false };
      // The pods that a joining server lists must include a member, or it takes the ensemble for another one. Pod 0 is
      // always a member, except after a recovery: then any pod may be the only one.
      return { action: "join", clusterId, highestId: state.replaces.length > 0 ? servers : peer.id };
    }
    if (!isReported) return { action: "report", isEmpty: true };
    if (silent.length === 0) return refuse(allVolumesLost(situation));
    return wait(
      `this pod has an empty volume and joins as soon as the ensemble has a quorum, but none of ${silentPods} is ready. If those pods are starting, no action is needed. If half or more of the voters' volumes are lost, list all pods in maintenance.pods and run \`vivarium recover\` on the pod with the newest data. If all are lost, restore a backup into a new release.`,
    );
  }

  if (peer?.isReady === true) return { action: "record", clusterId: UNKNOWN_CLUSTER, replaces: [] };
  if (volume.hasLogs === true) {
    return wait(
      `the data volume is empty, but the log volume has transaction logs, so this release does not start a new cluster. If the logs are left over from an earlier release, delete the PersistentVolumeClaim of that volume and this pod. Otherwise start a pod that has its data.`,
    );
  }
  if (id !== 1) {
    if (!isReported) return { action: "report", isEmpty: true };
    return wait(`waiting for ${podName(release, 1)} to start the cluster. Its log shows the progress.`);
  }
  if (silent.length > 0) {
    return wait(
      `a new cluster starts only if all volumes are empty, and ${silentPods} did not report that yet. If such a pod is pending, \`kubectl describe pod\` shows why.`,
    );
  }
  const { adoptServers = 0, bitnamiFirstId, restore } = situation;
  if (adoptServers > 0 || (bitnamiFirstId !== undefined && restore === undefined)) {
    return refuse(
      `this release is to take over existing volumes, but PersistentVolumeClaim data-${podName(release, id)} is empty, and so are those of the other voters. Compare the names in \`kubectl get pvc\` with fullnameOverride, and set bitnami.enabled only for that chart's volumes. To restore a backup, remove adoptServers and set restore.from. To start an empty cluster, install without adoptServers and bitnami.enabled.`,
    );
  }
  if (volume.staged?.isCurrent !== true) return { action: "stage" };
  const created = volume.staged.clusterId;
  return { action: "record", clusterId: created, replaces: [], restore, created };
}

function stepWithData(situation: Situation, volume: VolumeWithData): Step {
  const { release, id, state, apiProblem, restore, adoptServers = 0 } = situation;
  const { record } = volume;
  const idProblem = serverIdProblem(situation, volume);
  if (idProblem !== undefined) return refuse(idProblem);
  if (record === undefined && id > adoptServers) {
    return refuse(
      `the volume has data that this chart did not create, such as that of Apache ZooKeeper. To take it over, set adoptServers to the number of voters that have such data${adoptServers > 0 ? ` (it is ${adoptServers}, but this pod is server ${id})` : ""}. ${discardAdvice(situation)}`,
    );
  }
  // Apache ZooKeeper has no watermark, so a server would start from the snapshot without noticing the loss.
  if (record === undefined && volume.clusterId === undefined && volume.hasLogs === false) {
    return refuse(
      "the volume has snapshots, but no transaction log was found, so the latest writes would be lost. Uninstall this release. Set storage.log.enabled if and only if the old servers had a separate log volume, and install it again. If the old server had no log, start it again and make one write first.",
    );
  }
  if (record !== undefined && record.host !== podHost(release, id)) {
    return refuse(
      `the volume belongs to ${record.host}, and its membership would connect this pod to that release. To use its data here, restore a backup into a new release. ${discardAdvice(situation)}`,
    );
  }

  // The other pods would set their data aside, and then look for the new cluster only among the voter pods.
  if (volume.isRecovered === true && id > situation.servers) return refuse(recoveredNonVoter(situation));

  const ownId = volume.clusterId ?? record?.clusterId ?? UNKNOWN_CLUSTER;
  const proceed = (clusterId: string): Step => {
    if (record === undefined) return { action: "adopt", clusterId, servers: adoptServers };
    const conflict = (volume.isOnlyVoter === true ? onlyVoterConflict : formerVoterConflict)(
      situation,
      volume,
      clusterId,
    );
    return conflict === undefined ? { action: "start", clusterId } : wait(conflict);
  };
  const waitForApi = wait(`the cluster ID must be recorded first. ${apiProblem}.`);

  const { clusterId } = state;
  if (clusterId === undefined && restore !== undefined && appliedRestore(situation) === undefined) {
    const source = record?.restore;
    const origin = source === undefined ? "" : ` that was restored from ${source}`;
    return refuse(
      `a restore from ${restore} was requested, but the volume has data${origin}. To restore, uninstall the release and delete its PersistentVolumeClaims first. To keep the data, remove the restore values.`,
    );
  }
  const isUnrecorded = clusterId === undefined || clusterId === UNKNOWN_CLUSTER;
  const recordedRestore = isUnrecorded ? record?.restore : state.restore;
  if (volume.isRecovered === true && record !== undefined) {
    // From here on, the volume is an ordinary one of its cluster, whichever cluster the operator chooses.
    if (state.onlyVoters.has(ownId)) return { action: "confirmRecovery", record: { ...record, clusterId: ownId } };
    if (apiProblem !== undefined) return waitForApi;
    const step = { action: "record", clusterId: ownId, replaces: state.replaces, restore: recordedRestore } as const;
    return isUnrecorded || clusterId === record.clusterId
      ? { ...step, replaces: [...new Set([...state.replaces, record.clusterId])], created: ownId }
      : { ...step, clusterId, created: ownId };
  }
  if (clusterId === ownId) return proceed(clusterId);
  if (isUnrecorded) {
    if (apiProblem !== undefined) return record === undefined ? waitForApi : proceed(ownId);
    return { action: "record", clusterId: ownId, replaces: state.replaces, restore: recordedRestore };
  }
  // Without a recovery, the IDs differ after the admin command `restore`, which changes the ID on all members.
  if (clusterId === record?.clusterId) return proceed(clusterId);
  if (record !== undefined && ownId === UNKNOWN_CLUSTER) return proceed(clusterId);
  const isReplaced = state.replaces.some(
    (old) => old !== UNKNOWN_CLUSTER && (old === ownId || old === record?.clusterId),
  );
  if (isReplaced) {
    // The mounted copy of the state may be older than a choice by the operator.
    return apiProblem === undefined
      ? { action: "setAside" }
      : wait(`another pod was recovered, and this pod needs the API server to set its data aside. ${apiProblem}.`);
  }
  return refuse(
    `the volume belongs to another cluster: its cluster ID is ${ownId}, but ConfigMap ${stateName(release)} has ${clusterId}. It may hold the only copy of some writes, and the ConfigMap may name an older cluster: see "Choose between two clusters" in ${GUIDE} first. ${discardAdvice(situation)}`,
  );
}

/** Explains why the volume's server ID does not fit this pod. An adoption replaces the ID from Bitnami's chart. */
function serverIdProblem(situation: Situation, { myid, record }: VolumeWithData): string | undefined {
  const { id, bitnamiFirstId } = situation;
  if (myid === undefined || myid === String(id)) return undefined;
  const finding = `the volume belongs to server ${myid}`;
  if (bitnamiFirstId === undefined || record !== undefined) {
    return `${finding}, but this pod is server ${id}. Attach the right volume. ${discardAdvice(situation)}`;
  }
  const ordinal = id - 1;
  if (myid === String(bitnamiFirstId + ordinal)) return undefined;
  return `${finding}, but this pod was server ${bitnamiFirstId + ordinal} under Bitnami's chart. If that is the right volume, set bitnami.minServerId=${Number(myid) - ordinal}.`;
}

/** Explains why a pod whose volume lists it as the only voter could form a second cluster; undefined if it cannot. */
function onlyVoterConflict(
  situation: Situation,
  { version = 0 }: VolumeWithData,
  clusterId: string,
): string | undefined {
  const { release, id, servers, state, peer, versions = new Map<number, Zxid>() } = situation;
  const finding = "the volume lists this pod as the only voter, but";
  const ahead = [...versions].find(([, other]) => other > version)?.[0];
  if (ahead !== undefined) {
    return `${finding} ${podName(release, ahead)} has a later membership. The volume is out of date, and this pod would form a second cluster. ${discardAdvice(situation)} If the other pods have no quorum, see "Recover from quorum loss" in ${GUIDE} instead.`;
  }
  if (peer?.isReady === true) {
    return `${finding} ${podName(release, peer.id)} serves without it. That is normal until it notices that this pod has stopped. If it goes on serving, this pod would form a second cluster: see "Choose between two clusters" in ${GUIDE}.`;
  }
  if (recordedOnlyVoter(state) === id) return undefined;
  const silent = voterIds(Math.min(servers, state.highestVoter || servers))
    .filter((other) => other !== id && !versions.has(other) && !state.emptyIds.includes(other))
    .map((other) => podName(release, other));
  if (silent.length === 0) return undefined;
  const patch = patchCommand(release, { [onlyVoterKey(clusterId)]: podName(release, id) });
  return `${finding} other pods may have become voters since. It starts when ${silent.join(", ")} can confirm that the volume is up to date, by running a server or reporting an empty volume. If those pods are starting, no action is needed. If they cannot start and you are sure that the volume is not an old copy, run ${patch}`;
}

/** Explains why a pod with a vote could form a second cluster beside the recorded only voter; undefined if it cannot. */
function formerVoterConflict(situation: Situation, volume: VolumeWithData, clusterId: string): string | undefined {
  const { release, id, state, peer, versions } = situation;
  const onlyVoter = rivalOf(id, volume, state);
  if (onlyVoter === undefined || state.emptyIds.includes(onlyVoter)) return undefined;
  const { version = 0 } = volume;
  const name = podName(release, onlyVoter);
  const isReady = peer?.isReady === true;
  if ((versions?.get(onlyVoter) ?? -1) >= version) return undefined;
  if (isReady) {
    return `the volume has a later membership than ${name}, which serves as the only voter from an old volume. This pod could form a second cluster, and each may have writes that the other lacks. To keep this pod's data, delete PersistentVolumeClaim data-${name} and that pod. ${discardAdvice(situation)}`;
  }
  const patch = patchCommand(release, { [onlyVoterKey(clusterId)]: null, scale: null });
  return `ConfigMap ${stateName(release)} has ${name} as the only voter, but the membership on this volume has a quorum without it. This pod starts when ${name} confirms that it has a later membership. If that pod is starting, no action is needed. If it is not the only voter, for example because you added others by hand, run ${patch}`;
}

/** The recorded only voter, if this pod and others could form a quorum without it. */
function rivalOf(id: number, { voters = [] }: VolumeWithData, state: ReleaseState): number | undefined {
  const onlyVoter = recordedOnlyVoter(state);
  const others = voters.filter((voter) => voter !== onlyVoter);
  return others.includes(id) && 2 * others.length > voters.length ? onlyVoter : undefined;
}

/** The restore options to store on the volume; undefined if the cluster did not start with the requested ones. */
export function appliedRestore({ restore, state, volume }: Situation): string | undefined {
  const record = volume.kind === "data" ? volume.record : undefined;
  const recorded = record?.restore ?? (state.clusterId === undefined ? undefined : state.restore);
  return recorded === restore ? restore : undefined;
}

/** Explains why a pod that may start will probably not vote or not find a quorum, or ignores the restore options. */
export function startWarning(situation: Situation): string | undefined {
  const { id, servers, volume, restore } = situation;
  if (id > servers && id < FIRST_OBSERVER_ID) {
    return "this pod is beyond the chart's value `servers`, so it is not promoted to a voter. Scale with helm upgrade --set servers=N, not with kubectl scale";
  }
  const voters = (volume.kind === "data" && volume.voters) || [];
  if (voters.length > 0 && 2 * voters.filter((voter) => voter <= servers).length <= voters.length) {
    return `the membership on the volume has ${voters.length} voters, and a release with servers=${servers} has no majority of them. If this pod does not become ready, run helm upgrade with servers=${Math.max(...voters)}, and scale down afterwards`;
  }
  if (restore === appliedRestore(situation)) return undefined;
  return "the restore values have no effect, because this release has a cluster already. To restore, uninstall the release and delete its PersistentVolumeClaims first. Otherwise remove the values";
}

function recoveredNonVoter({ id, servers }: Situation): string {
  return id >= FIRST_OBSERVER_ID
    ? `\`vivarium recover\` has run on this observer, but only a voter pod can start the recovered cluster. See "Recover from quorum loss" in ${GUIDE}.`
    : `\`vivarium recover\` has run on this pod, but it is beyond the chart's value \`servers\` (${servers}). Run helm upgrade with servers=${id}.`;
}

function allVolumesLost({ release, state }: Situation): string {
  const patch = patchCommand(release, { clusterId: null });
  return `all volumes are lost: this release had cluster ${state.clusterId}, but every voter's volume is empty. It does not start again without the data. Restore a backup into a new release with restore.from. The volume of an observer or a removed pod may have newer data than the backup: see "Recover from quorum loss" in ${GUIDE}. To start a new cluster in this release on purpose, empty or from restore.from, delete any volumes of observers and removed pods, run ${patch} and delete the pods.`;
}

const patchCommand = (release: Release, data: object): string =>
  `kubectl -n ${release.namespace} patch configmap ${stateName(release)} --type merge -p '${JSON.stringify({ data })}'`;

const holdAdvice = ({ release, id }: Situation): string => `List ${podName(release, id)} in maintenance.pods`;

const discardAdvice = ({ release, id }: Situation): string =>
  `To discard the data and copy it from the ensemble, delete PersistentVolumeClaim data-${podName(release, id)} and this pod.`;
