import { Capability } from "@vivarium/core/protocol";
import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import type { Lease } from "../../connections/index.ts";
import type { Leader, Membership } from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import { LeaseGrantor } from "./lease-grantor.ts";
import type { LeaseTiming } from "./lease-timing.ts";

export interface LeaderLeaseOptions {
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly timing: LeaseTiming;
  readonly lease: Lease;
  readonly leader: Leader;
  readonly membership: Membership;
  readonly election: Pick<ElectionDriver, "hasAnnounced">;
  isExcused(serverId: number): boolean;
}

/** Renews the leader's lease from the pings that a quorum has answered, and decides whether short timeouts apply. */
export class LeaderLease {
  readonly grantor: LeaseGrantor;
  readonly #options: LeaderLeaseOptions;
  /** The servers that prevented short timeouts at the last grant, as in the log; null before the first grant. */
  #loggedServers: string | null = null;

  constructor(options: LeaderLeaseOptions) {
    this.#options = options;
    this.grantor = new LeaseGrantor({ ...options, hasShortTimeouts: () => this.#decideTimeouts() });
  }

  /** What the latest grant has said. */
  get hasShortTimeouts(): boolean {
    return this.#loggedServers === "";
  }

  /** Call this once per turn of the event loop in which the leader had input. */
  renew(): void {
    const { clock, timing, lease, leader } = this.#options;
    const nowMs = clock.monotonicMs();
    lease.extend(leader.confirmedMs(nowMs) + timing.leaseMs, nowMs);
    this.grantor.grant();
  }

  /** Returns whether short timeouts apply now, and logs each change. */
  #decideTimeouts(): boolean {
    const { log, timing } = this.#options;
    const servers = this.#serversWithoutLeases().join(",");
    if (servers !== this.#loggedServers) {
      if (servers === "") log.info("fastFailover applies", { timeoutMs: timing.timeoutMs });
      else log.warn("failover waits for syncLimit, because not every server has announced fastFailover", { servers });
    }
    this.#loggedServers = servers;
    return servers === "";
  }

  /** The members and other learners that may serve clients without a lease. A connection says more than an earlier vote. */
  #serversWithoutLeases(): number[] {
    const { leader, membership, election } = this.#options;
    const { learners } = leader;
    const connected = learners.serverIds;
    const hasLeases = (id: number): boolean =>
      connected.includes(id) ? learners.supports(id, Capability.leases) : election.hasAnnounced(id, Capability.leases);
    const servers = new Set([...membership.members.keys(), ...connected]);
    return [...servers].filter((id) => id !== membership.id && !hasLeases(id));
  }
}
