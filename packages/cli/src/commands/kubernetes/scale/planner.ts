/**
 * Decides the next step of a scaling Job. It does no I/O: `runScaleJob` observes, asks for one step, performs it, and
 * observes again. A Job therefore needs no memory of earlier Jobs, and running it again finishes an interrupted change.
 *
 *   pre hook:  record the target ─► transfer leadership ─► remove members ─► wait until that is stored ─► pods are deleted
 *   post hook: pods are created ─► wait until they are synced and resolvable ─► add one member at a time
 */
import { type Member, Role, type VersionedMembership, type Zxid, zxidCounter } from "@vivarium/core/protocol";

/** Whether the Job runs before or after Helm or Argo CD changes the StatefulSets. */
export type Phase = "pre" | "post";

export interface Size {
  readonly servers: number;
  readonly observers: number;
}

/** What the Jobs of a release share. It is stored in Kubernetes, so it is also available without a quorum. */
export interface ScaleRecord {
  /** The size that the most recent upgrade or rollback asked for. A Job with another target is obsolete. */
  readonly target: Size;
  /** No voter has a higher server ID. It is raised before a promotion, and lowered after a confirmed removal. */
  readonly highestVoter: number;
}

export interface ReleaseState {
  /** The replicas of the two StatefulSets. A StatefulSet that does not exist has none. */
  readonly replicas: Size;
  /** Null if the ConfigMap for the record does not exist, and undefined if it has no record yet. */
  readonly record: ScaleRecord | undefined | null;
  /** The cluster's ID, while the ConfigMap lets its only voter start without asking the other pods. */
  readonly singleVoterCluster?: string | undefined;
}

export interface ServingPod {
  readonly isServing: true;
  readonly isLeader: boolean;
  readonly clusterId: string | undefined;
  readonly zxid: Zxid;
  /** The committed membership, as far as this server knows. */
  readonly membership: VersionedMembership;
  /** The version of the membership that this server would restart with. */
  readonly storedVersion: Zxid;
  /** The pod has had its current address for at least this long. */
  readonly ageMs: number;
  /** Whether the server has confirmed that it and every voter can reach each other. */
  readonly reachesVoters: boolean;
}

export type PodState = ServingPod | { readonly isServing: false; readonly problem: string };

/** Maps between server IDs and the pods of a release. */
export interface PodLayout {
  /** The server IDs of the pods in a release of this size. */
  ids(size: Size): readonly number[];
  name(id: number): string;
  /** The membership entry of a pod, with the role that its StatefulSet gives it. */
  member(id: number): Member;
}

export interface ScaleGoal {
  readonly phase: Phase;
  readonly target: Size;
  readonly layout: PodLayout;
  /** How long the cluster's DNS may return an old address, or no address, for a pod. */
  readonly dnsCacheMs: number;
}

export interface Observation extends ReleaseState {
  /** By server ID. These must have been queried before the release state was read; see {@link planStep}. */
  readonly pods: ReadonlyMap<number, PodState>;
  /** The leader's zxid in the previous observation. Writes continue, so a pod is synced if it has reached this one. */
  readonly previousLeaderZxid: Zxid | undefined;
  /** Whether this Job has written the record. */
  readonly hasRecorded: boolean;
  /** Whether the ensemble has acknowledged a reconfiguration of this Job. */
  readonly hasReconfigured: boolean;
}

export interface Reconfiguration {
  readonly type: "reconfigure";
  readonly message: string;
  readonly leader: number;
  /** The ensemble must reject the change unless its membership still has this version. */
  readonly fromVersion: Zxid;
  readonly change: { readonly members: readonly Member[] } | { readonly nextLeader: number };
}

export type Step =
  | Reconfiguration
  | { readonly type: "record"; readonly record: ScaleRecord }
  | { readonly type: "clearOnlyVoter"; readonly clusterId: string }
  | { readonly type: "wait" | "done" | "refuse"; readonly message: string };

const wait = (message: string): Step => ({ type: "wait", message });
const done = (message: string): Step => ({ type: "done", message });
const refuse = (message: string): Step => ({ type: "refuse", message });

const describeSize = ({ servers, observers }: Size): string => `servers=${servers} and observers=${observers}`;
const isVoter = ({ role }: Member): boolean => role === Role.participant;
const highestVoterOf = (members: readonly Member[]): number => Math.max(...members.filter(isVoter).map(({ id }) => id));

/**
 * Returns the next step towards the goal.
 *
 * A Job of an interrupted upgrade may still be running, and must not add a voter whose pod is about to be deleted. A pre
 * hook therefore first records its target, and then changes the membership's version at least once. The older Job reads
 * the version first and the record second, so it either sees the new target or has its conditional change rejected.
 */
export function planStep(goal: ScaleGoal, observation: Observation): Step {
  return planFromRelease(goal, observation) ?? planFromPods(goal, observation);
}

/** Returns the step that follows from the state in Kubernetes alone, or undefined if the pods must be queried. */
export function planFromRelease(
  { phase, target }: ScaleGoal,
  { replicas, record, hasRecorded }: ReleaseState & Pick<Observation, "hasRecorded">,
): Step | undefined {
  const deletesNoPod = replicas.servers <= target.servers && replicas.observers <= target.observers;
  const nothingToRemove = done("No pod will be deleted, so no member has to be removed.");
  if (record === null) {
    if (phase === "pre" && deletesNoPod) return nothingToRemove;
    return refuse(
      "The release has no state ConfigMap, which the scaling Jobs need. Run an upgrade that leaves servers and observers unchanged to create it, and then scale.",
    );
  }
  // After `kubectl delete --cascade=orphan`, the new StatefulSet adopts the running pods and deletes the surplus ones.
  if (phase === "pre" && replicas.servers === 0 && record !== undefined && record.highestVoter > target.servers) {
    return refuse(
      `The voters' StatefulSet is missing or has no replicas, so the members cannot be removed before their pods stop. Upgrade with servers=${record.highestVoter}, and then scale down.`,
    );
  }
  if (record === undefined || (phase === "pre" && !hasRecorded)) {
    return { type: "record", record: { target, highestVoter: record?.highestVoter ?? replicas.servers } };
  }
  if (record.target.servers !== target.servers || record.target.observers !== target.observers) {
    return refuse(
      `This Job was superseded: it is for ${describeSize(target)}, but a later upgrade or rollback asked for ${describeSize(record.target)}. Run the upgrade again with the size that you want.`,
    );
  }
  if (phase === "pre") return deletesNoPod ? nothingToRemove : undefined;
  return replicas.servers < target.servers || replicas.observers < target.observers
    ? refuse(scaledByHand(replicas, target))
    : undefined;
}

function scaledByHand(replicas: Size, target: Size): string {
  return `The StatefulSets have replicas for ${describeSize(replicas)}, but the release has ${describeSize(target)}. Do not use kubectl scale: run helm upgrade with the size that you want.`;
}

function planFromPods(goal: ScaleGoal, observation: Observation): Step {
  const { phase, target, layout } = goal;
  const leaders = leadersOf(observation.pods);
  const [leader] = leaders;
  if (leader === undefined) {
    if (phase === "pre" && (observation.record?.highestVoter ?? Number.POSITIVE_INFINITY) <= target.servers) {
      return done("No leader is reachable, but no Job has given a vote to the pods that will be deleted.");
    }
    return wait("Waiting for a leader: the membership can change only while a majority of the voters is running.");
  }
  if (leaders.length > 1) {
    const names = leaders.map(({ id }) => layout.name(id)).join(" and ");
    if (leaders.every(({ clusterId }) => clusterId === leader.clusterId)) {
      return wait(`Waiting for a leader change to finish: ${names} report being the leader.`);
    }
    return refuse(
      `${names} lead separate clusters with different cluster IDs. Decide which data to keep: see docs/operations/repair.md#diverged-histories.`,
    );
  }
  return new EnsemblePlan(goal, observation, leader).nextStep();
}

type LeaderPod = ServingPod & { readonly id: number };

/** The pods that report being the leader. */
export function leadersOf(pods: Observation["pods"]): LeaderPod[] {
  return [...pods].flatMap(([id, pod]) => (pod.isServing && pod.isLeader ? [{ ...pod, id }] : []));
}

/** Plans for an ensemble that has exactly one leader. */
class EnsemblePlan {
  readonly #goal: ScaleGoal;
  readonly #observation: Observation;
  readonly #leader: LeaderPod;
  readonly #members: readonly Member[];
  readonly #wantedIds: readonly number[];
  /** The members that the target does not include, highest ID first. */
  readonly #leaving: readonly Member[];

  constructor(goal: ScaleGoal, observation: Observation, leader: LeaderPod) {
    this.#goal = goal;
    this.#observation = observation;
    this.#leader = leader;
    this.#members = leader.membership.members;
    this.#wantedIds = goal.layout.ids(goal.target);
    this.#leaving = this.#members.filter(({ id }) => !this.#wantedIds.includes(id)).reverse();
  }

  nextStep(): Step {
    const refusal = this.#refusal();
    if (refusal !== undefined) return refuse(refusal);
    const update = this.#recordVoters(this.#members);
    if (update !== undefined) return update;
    const removal = this.#removal();
    // A pre hook adds voters only if the remaining ones are too few to remove the others.
    const mayAdd = this.#goal.phase === "post" || !this.#hasQuorum(this.#remaining, (id) => this.#isServing(id));
    const additions = mayAdd ? [this.#addition(Role.participant), this.#addition(Role.observer)] : [];
    const steps = [removal, ...additions].filter((step) => step !== undefined);
    return steps.find(({ type }) => type !== "wait") ?? steps[0] ?? this.#finish();
  }

  get #remaining(): Member[] {
    return this.#members.filter(({ id }) => this.#wantedIds.includes(id));
  }

  #refusal(): string | undefined {
    const { phase, target, layout } = this.#goal;
    const { replicas } = this.#observation;
    const manually = "Correct the membership with vivarium member or reconfig, or upgrade with --no-hooks.";
    if (this.#leader.membership.groups.size > 0) return `The ensemble uses hierarchical quorums. ${manually}`;
    for (const { id, addresses } of this.#members) {
      const host = addresses[0]?.host;
      if (host === layout.member(id).addresses[0]?.host) continue;
      return `Server ${id} at ${host} is a member, but not a pod of this release. ${manually}`;
    }
    const existing = layout.ids(replicas);
    if (phase === "post" && this.#leaving.some(({ id }) => existing.includes(id)))
      return scaledByHand(replicas, target);
    return undefined;
  }

  /** Updates the state ConfigMap, which must allow for every voter before it has a vote. */
  #recordVoters(members: readonly Member[]): Step | undefined {
    const { singleVoterCluster: clusterId } = this.#observation;
    if (clusterId !== undefined && members.filter(isVoter).length > 1) return { type: "clearOnlyVoter", clusterId };
    const highestVoter = highestVoterOf(members);
    if (highestVoter <= (this.#observation.record?.highestVoter ?? 0)) return undefined;
    return { type: "record", record: { target: this.#goal.target, highestVoter } };
  }

  #removal(): Step | undefined {
    // Removing a failed voter first keeps the healthy voters a quorum of each intermediate membership.
    const member = this.#leaving.find(({ id }) => !this.#isSynced(id)) ?? this.#leaving[0];
    if (member === undefined) return undefined;
    if (this.#leaving.some(isVoter)) {
      const shortage = this.#shortage(this.#remaining, "the voters that remain");
      if (shortage !== undefined) return shortage;
    }
    if (this.#leaving.some(({ id }) => id === this.#leader.id)) return this.#leadershipTransfer();
    const members = this.#members.filter((other) => other !== member);
    return (
      this.#shortage(members, "the voters") ??
      this.#reconfigure(`Removing ${this.#name(member.id)} from the membership.`, { members })
    );
  }

  #leadershipTransfer(): Step {
    const candidates = this.#remaining.filter(isVoter).map(({ id }) => id);
    const nextLeader = candidates.find((id) => this.#readinessProblem(id) === undefined);
    if (nextLeader === undefined) {
      return wait(`Waiting for a pod that can become the leader: ${this.#readinessProblems(candidates)}.`);
    }
    const message = `Transferring leadership from ${this.#name(this.#leader.id)} to ${this.#name(nextLeader)}.`;
    return this.#shortage(this.#members, "the voters") ?? this.#reconfigure(message, { nextLeader });
  }

  #addition(role: Role): Step | undefined {
    const existing = this.#goal.layout.ids(this.#observation.replicas);
    const missing = this.#wantedIds
      .filter((id) => existing.includes(id))
      .map((id) => this.#goal.layout.member(id))
      .filter((wanted) => wanted.role === role)
      .filter(({ id }) => !this.#members.some((member) => member.id === id && member.role === role));
    const [member] = missing;
    if (member === undefined) return undefined;
    // All new voters must be ready before the first is added. Otherwise a pod that never starts could leave the ensemble
    // with two voters, which fails more often than one.
    const problems = this.#readinessProblems(missing.map(({ id }) => id));
    if (problems !== "") return wait(`Waiting for new pods: ${problems}.`);
    const members = [...this.#members.filter(({ id }) => id !== member.id), member].sort((a, b) => a.id - b.id);
    const message = `Adding ${this.#name(member.id)} as ${isVoter(member) ? "a voter" : "an observer"}.`;
    return (
      this.#shortage(members, "the voters") ?? this.#recordVoters(members) ?? this.#reconfigure(message, { members })
    );
  }

  /**
   * A server writes its configuration file after the commit. Until then, it would restart with the previous membership,
   * and wait for the votes of pods that no longer exist.
   */
  #finish(): Step {
    const { pods, hasReconfigured, record } = this.#observation;
    const { phase, target } = this.#goal;
    const members = this.#members;
    if (phase === "pre" && !hasReconfigured) {
      return this.#reconfigure("Confirming the membership, so that no earlier Job can change it.", { members });
    }
    const { version } = this.#leader.membership;
    const behind = [...pods].filter(([id, pod]) => pod.isServing && this.#isServing(id) && pod.storedVersion < version);
    if (behind.length > 0) {
      const names = behind.map(([id]) => this.#name(id)).join(", ");
      return wait(`Waiting for ${names} to write the membership to disk.`);
    }
    if (!this.#hasQuorum(members, (id) => this.#isServing(id))) {
      return wait("Waiting for a majority of the voters to confirm the membership.");
    }
    if (phase === "pre" && (record?.highestVoter ?? 0) > target.servers) {
      return { type: "record", record: { target, highestVoter: target.servers } };
    }
    const names = (role: Role) => members.filter((member) => member.role === role).map(({ id }) => this.#name(id));
    const observers = names(Role.observer).length === 0 ? "" : ` Observers: ${names(Role.observer).join(", ")}.`;
    return done(`Voters: ${names(Role.participant).join(", ")}.${observers}`);
  }

  #reconfigure(message: string, change: Reconfiguration["change"]): Step {
    const { id: leader, membership } = this.#leader;
    return { type: "reconfigure", message, leader, fromVersion: membership.version, change };
  }

  /** Returns a wait step unless the synced voters among `members` are a majority of them. */
  #shortage(members: readonly Member[], description: string): Step | undefined {
    if (this.#hasQuorum(members, (id) => this.#isSynced(id))) return undefined;
    const problems = members.filter(isVoter).flatMap(({ id }) => this.#syncProblem(id) ?? []);
    return wait(`Waiting for a majority of ${description}: ${problems.join("; ") || "none of them has a vote yet"}.`);
  }

  #hasQuorum(members: readonly Member[], counts: (id: number) => boolean): boolean {
    const voters = members.filter(isVoter);
    return 2 * voters.filter(({ id }) => counts(id)).length > voters.length;
  }

  #name(id: number): string {
    return this.#goal.layout.name(id);
  }

  /** Whether the pod serves clients as part of the leader's cluster. */
  #isServing(id: number): boolean {
    const pod = this.#observation.pods.get(id);
    return pod?.isServing === true && pod.clusterId === this.#leader.clusterId;
  }

  #isSynced(id: number): boolean {
    return this.#syncProblem(id) === undefined;
  }

  #syncProblem(id: number): string | undefined {
    const { pods, previousLeaderZxid } = this.#observation;
    const pod = pods.get(id);
    const name = this.#name(id);
    if (id === this.#leader.id) return undefined;
    if (pod === undefined) return `${name} has not been queried yet`;
    if (!pod.isServing) return `${name} ${pod.problem}`;
    if (!this.#isServing(id)) return `${name} has cluster ID ${pod.clusterId}, not ${this.#leader.clusterId}`;
    const requiredZxid = previousLeaderZxid ?? this.#leader.zxid;
    // A new leader reports the start of its epoch, which is not a transaction that a follower could have.
    const hasWrites = zxidCounter(requiredZxid) === 0 || pod.zxid >= requiredZxid;
    return hasWrites && pod.membership.version >= this.#leader.membership.version
      ? undefined
      : `${name} is catching up`;
  }

  /** A voter can become the leader at any time, and the other servers must then be able to resolve its name. */
  #readinessProblem(id: number): string | undefined {
    const pod = this.#observation.pods.get(id);
    const { dnsCacheMs, layout } = this.#goal;
    const isTooNew =
      pod?.isServing === true && !pod.reachesVoters && pod.ageMs < dnsCacheMs && isVoter(layout.member(id));
    const dnsProblem = `${this.#name(id)} is synced, but may be newer than the DNS cache (${dnsCacheMs / 1000} s)`;
    return this.#syncProblem(id) ?? (isTooNew ? dnsProblem : undefined);
  }

  #readinessProblems(ids: readonly number[]): string {
    return ids.flatMap((id) => this.#readinessProblem(id) ?? []).join("; ");
  }
}
