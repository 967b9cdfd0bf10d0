import { BadArgumentsError, NoAuthError, ReconfigDisabledError, RequestError } from "@vivarium/client";
import { errorMessage } from "@vivarium/core/base";
import { Role, type Zxid } from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import { explainChangeFailure } from "../../members/change-failure.ts";
import type { EnsembleAccess } from "./ensemble-access.ts";
import {
  leadersOf,
  type PodState,
  planFromRelease,
  planStep,
  type Reconfiguration,
  type ReleaseState,
  type ScaleGoal,
  type ScaleRecord,
  type Step,
} from "./planner.ts";

/** The release's state in Kubernetes. All methods reject if the API cannot be used, and the Job then retries. */
export interface ReleaseStore {
  read(): Promise<ReleaseState>;
  /** Writes the record, unless it has changed since `previous` was read. Returns whether it was written. */
  replaceRecord(previous: ScaleRecord | undefined, next: ScaleRecord): Promise<boolean>;
  /** Records that a cluster may have more than one voter. Returns whether that was written. */
  clearOnlyVoter(clusterId: string): Promise<boolean>;
}

export interface ScaleJobOptions {
  readonly goal: ScaleGoal;
  readonly release: ReleaseStore;
  /** Called once, and only if the pods must be queried: the credentials do not exist before the first install. */
  connect(): Promise<EnsembleAccess>;
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Called with each line of progress. */
  onProgress(line: string): void;
}

export interface ScaleOutcome {
  readonly isDone: boolean;
  /** The result, or what failed and what to do. */
  readonly message: string;
}

const POLL_INTERVAL_MS = 500;
/** How often an unchanged reason for waiting is printed again. */
const PROGRESS_INTERVAL_MS = 15_000;

/** Performs the planner's steps until the goal is reached, the planner refuses, or the timeout expires. */
export function runScaleJob(options: ScaleJobOptions): Promise<ScaleOutcome> {
  return new ScaleJob(options).run();
}

class ScaleJob {
  readonly #options: ScaleJobOptions;
  #ensemble: EnsembleAccess | undefined;
  #release: ReleaseState | undefined;
  #pods: ReadonlyMap<number, PodState> = new Map();
  #leaderZxid: Zxid | undefined;
  #hasRecorded = false;
  #hasReconfigured = false;
  /** When each recent line of progress was printed. */
  readonly #printedMs = new Map<string, number>();

  constructor(options: ScaleJobOptions) {
    this.#options = options;
  }

  async run(): Promise<ScaleOutcome> {
    const { clock, timeoutMs } = this.#options;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    for (;;) {
      const result = await this.#perform(await this.#plan());
      if (result?.type === "done") return { isDone: true, message: result.message };
      if (result?.type === "refuse") return { isDone: false, message: result.message };
      if (clock.monotonicMs() >= deadlineMs) {
        return { isDone: false, message: this.#describeTimeout(result?.message ?? "More steps are needed.") };
      }
      if (result === undefined) continue;
      this.#print(result.message);
      await new Promise<void>((resolve) => clock.setTimer(POLL_INTERVAL_MS, resolve));
    }
  }

  async #plan(): Promise<Step> {
    const { goal } = this.#options;
    const progress = { hasRecorded: this.#hasRecorded, hasReconfigured: this.#hasReconfigured };
    const needsPods =
      this.#release !== undefined && planFromRelease(goal, { ...this.#release, ...progress }) === undefined;
    const previousLeaderZxid = this.#leaderZxid;
    if (needsPods) await this.#queryPods();
    try {
      this.#release = await this.#options.release.read();
    } catch (error) {
      return waitForApi(error);
    }
    const observation = { ...this.#release, ...progress, pods: this.#pods, previousLeaderZxid };
    return needsPods ? planStep(goal, observation) : (planFromRelease(goal, observation) ?? this.#plan());
  }

  /** Queries the existing pods and the members. A lookup of any other pod would put a negative entry into DNS caches. */
  async #queryPods(): Promise<void> {
    const { goal, connect } = this.#options;
    this.#ensemble ??= await connect();
    const ensemble = this.#ensemble;
    const members = [...this.#pods.values()].flatMap((pod) => (pod.isServing ? pod.membership.members : []));
    const existing = this.#release === undefined ? [] : goal.layout.ids(this.#release.replicas);
    const ids = [...new Set([...existing, ...members.map(({ id }) => id)])].sort((a, b) => a - b);
    this.#pods = new Map(await Promise.all(ids.map(async (id) => [id, await ensemble.query(id)] as const)));
    this.#leaderZxid = leadersOf(this.#pods)[0]?.zxid;
  }

  /** Returns undefined after progress, and otherwise the reason to wait or to stop. */
  async #perform(step: Step): Promise<Extract<Step, { type: "wait" | "done" | "refuse" }> | undefined> {
    if (step.type === "reconfigure") return this.#reconfigure(step);
    if (step.type !== "record" && step.type !== "clearOnlyVoter") return step;
    const { release } = this.#options;
    try {
      const isWritten =
        step.type === "record"
          ? await release.replaceRecord(this.#release?.record ?? undefined, step.record)
          : await release.clearOnlyVoter(step.clusterId);
      if (!isWritten) return { type: "wait", message: "The state ConfigMap has changed; retrying." };
      this.#hasRecorded ||= step.type === "record";
      return undefined;
    } catch (error) {
      return waitForApi(error);
    }
  }

  async #reconfigure(step: Reconfiguration) {
    this.#print(step.message);
    try {
      await this.#ensemble?.reconfigure(step);
      this.#hasReconfigured = true;
      // A transfer can be acknowledged and still leave the leader in place, so it must count towards the timeout.
      return "nextLeader" in step.change
        ? ({ type: "wait", message: "Waiting for the new leader." } as const)
        : undefined;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      // After the upgrade, a changed password takes effect when the rolling update reaches the leader.
      const isPermanent =
        error instanceof ReconfigDisabledError ||
        error instanceof BadArgumentsError ||
        (error instanceof NoAuthError && this.#options.goal.phase === "pre");
      if (isPermanent) return { type: "refuse", message: explainChangeFailure(error) ?? error.message } as const;
      // The next observation shows whether a request without a response has taken effect.
      return { type: "wait", message: `The change was not confirmed (${error.message}); checking again.` } as const;
    }
  }

  #print(line: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < (this.#printedMs.get(line) ?? Number.NEGATIVE_INFINITY) + PROGRESS_INTERVAL_MS) return;
    this.#printedMs.set(line, nowMs);
    this.#options.onProgress(line);
  }

  #describeTimeout(reason: string): string {
    const { goal, timeoutMs } = this.#options;
    const members = leadersOf(this.#pods)[0]?.membership.members;
    const podLines = [...this.#pods].map(([id, pod]) => {
      const role = members?.find((member) => member.id === id)?.role;
      const membership = role === undefined ? "not a member" : role === Role.participant ? "voter" : "observer";
      const state = pod.isServing ? (pod.isLeader ? "is the leader" : "is serving") : pod.problem;
      return `  ${goal.layout.name(id)}${members === undefined ? "" : ` (${membership})`} ${state}`;
    });
    const advice =
      goal.phase === "pre"
        ? "No pod has been deleted. Fix the pods above, if necessary with an upgrade that leaves servers and observers unchanged, and then run this upgrade again. A change of the client port, TLS or the superuser's password also needs an upgrade of its own."
        : "Pods that are not members do not vote, and no data is at risk. Fix the pods above, or raise the timeout if they are still copying data, and then run the same upgrade again or roll back. If kubectl scale has deleted voters, scale back up first. If no pod is ready, Kubernetes does not replace them all: delete the pods, so that they get the new values.";
    return [`Timed out after ${timeoutMs / 1000} s. ${reason}`, ...podLines, advice].join("\n");
  }
}

const waitForApi = (error: unknown) =>
  ({ type: "wait", message: `Waiting for the Kubernetes API: ${errorMessage(error)}` }) as const;
