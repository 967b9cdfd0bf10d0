import { Capability } from "@vivarium/core/protocol";
import type { Clock, LogThrottle, Timer } from "@vivarium/core/runtime";
import type { Leader, Membership } from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import type { LearnerStreams } from "../leader/learner-streams.ts";
import { LeadershipCheck } from "./leadership-check.ts";
import { SILENT_HEARTBEATS } from "./silence.ts";

export interface LeaderFailoverOptions {
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly heartbeatMs: number;
  readonly leader: Leader;
  readonly streams: LearnerStreams;
  readonly membership: Membership;
  readonly election: Pick<ElectionDriver, "hasAnnounced">;
  /** See `LeadershipCheckOptions.confirm`. */
  confirm(id: number): void;
}

/**
 * The leader's part of `fastFailover`. It decides whether the short timeout applies to the learners, and tells them
 * in its heartbeats. The leader itself has no short timeout. See docs/internals/fast-failover.md.
 */
export class LeaderFailover {
  readonly check: LeadershipCheck;
  readonly #options: LeaderFailoverOptions;
  /** The servers that prevented the short timeout at the last heartbeat, as in the log; null before the first. */
  #loggedServers: string | null = null;
  #hasShortTimeouts = false;
  #timer: Timer | null = null;

  constructor(options: LeaderFailoverOptions) {
    this.#options = options;
    this.check = new LeadershipCheck(options);
  }

  /** What the latest heartbeat has said. */
  get hasShortTimeouts(): boolean {
    return this.#hasShortTimeouts;
  }

  /** Sends heartbeats until `stop`. */
  start(): void {
    const { clock, heartbeatMs } = this.#options;
    this.#timer = clock.setTimer(heartbeatMs, () => this.#onHeartbeat(), { background: true });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #onHeartbeat(): void {
    const { streams } = this.#options;
    this.start();
    this.#decideTimeouts();
    streams.sendHeartbeats(this.#hasShortTimeouts);
    streams.flush();
    this.check.onHeartbeat(this.#hasShortTimeouts);
  }

  /** Decides whether the short timeout applies now, and logs each change. */
  #decideTimeouts(): void {
    const { log, heartbeatMs } = this.#options;
    const lacking = this.#serversWithoutSetting();
    this.#hasShortTimeouts = lacking.length === 0;
    const servers = lacking.join(",");
    if (servers === this.#loggedServers) return;
    this.#loggedServers = servers;
    if (this.#hasShortTimeouts) log.info("fastFailover applies", { timeoutMs: SILENT_HEARTBEATS * heartbeatMs });
    else log.warn("failover waits for syncLimit, because not every server has announced fastFailover", { servers });
  }

  /** The members and other learners that may lack `fastFailover`. A connection says more than an earlier vote. */
  #serversWithoutSetting(): number[] {
    const { leader, membership, election } = this.#options;
    const { learners } = leader;
    const connected = learners.serverIds;
    const hasSetting = (id: number): boolean =>
      connected.includes(id)
        ? learners.supports(id, Capability.fastFailover)
        : election.hasAnnounced(id, Capability.fastFailover);
    const servers = new Set([...membership.members.keys(), ...connected]);
    return [...servers].filter((id) => id !== membership.id && !hasSetting(id));
  }
}
