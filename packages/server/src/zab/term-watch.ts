import { type Notification, ServerState } from "@vivarium/core/protocol";
import type { Vote } from "./election-io.ts";
import type { Membership } from "./membership.ts";

/** The shortest timeout. A voter may still be in the election's finalize wait when the leader's term begins. */
const MIN_TIMEOUT_MS = 500;

/** A leader's connection to one learner. */
export interface LearnerProgress {
  /** A number that changes whenever the learner sends a packet or reads a part of its sync. */
  readonly activity: number;
  /** Whether the learner responds to polls, which Apache ZooKeeper does not. */
  readonly isPollable: boolean;
  /** False if the leader waits for ACKEPOCH, and this learner has sent one that does not count. */
  readonly canComplete: boolean;
}

/** What a leader waits for. */
export interface LeaderWait {
  readonly role: "leader";
  /** Whether it stores an epoch, or reads its log for a voter, while its disk is stalled. */
  readonly isBlockedByDisk: boolean;
  learner(serverId: number): LearnerProgress | undefined;
}

/** What a follower or observer waits for before UPTODATE. */
export interface LearnerWait {
  readonly role: "learner";
  /** The leader, or the follower that serves this observer. */
  readonly masterId: number;
  /** Whether FOLLOWERINFO or OBSERVERINFO has been sent. */
  readonly hasSentInfo: boolean;
  readonly receivedBytes: number;
}

export interface TermWatchOptions {
  readonly membership: Membership;
  /** The vote with which the term began. */
  readonly vote: Vote;
  readonly tickTimeMs: number;
  readonly syncLimit: number;
  /** False for a server whose notifications lack Vivarium's extension. */
  isPollable(serverId: number): boolean;
}

/** Either the reason to end the term, or the servers to ask for a notification. */
export type TermVerdict = { readonly reason: string } | { readonly poll: readonly number[] };

/**
 * Ends a term that cannot be established, after syncLimit instead of initLimit.
 *
 * Silence on the quorum connection proves nothing during discovery and sync, so initLimit must be long. But a Vivarium
 * server responds on its election port at any time, also while its disk hangs. A waiting server therefore polls the
 * servers that it needs, and keeps waiting only while they confirm that they work on the same term. An Apache server
 * does not respond to polls, and is trusted while it is connected.
 *
 * A leader gives up only if it lacks a quorum, or if a stalled disk blocks it and a quorum of healthy voters exists. So
 * two candidates cannot keep displacing each other. Ending a term is always safe.
 *
 * Time is counted in checks, so that a pause of this process is not blamed on its peers.
 */
export class TermWatch {
  readonly #options: TermWatchOptions;
  /** The number of checks for which evidence stays valid. */
  readonly #limit: number;
  #checks = 0;
  /** The last check that found nothing to wait for, or 0. All servers count as supporters at that check. */
  #startCheck = 0;
  /** Each server's latest notification since the previous check. */
  readonly #notifications = new Map<number, Notification>();
  /** The activity of each connection at the previous check. A server stays listed after it has disconnected. */
  readonly #activity = new Map<number, number>();
  /** The servers whose latest notification reported a stalled disk. */
  readonly #stalled = new Set<number>();
  /** By server: the last check at which it worked on this term. */
  readonly #supported = new Map<number, number>();
  /** By server: the last check at which it worked on this term and its disk was not stalled. */
  readonly #advanced = new Map<number, number>();
  /** By server: the last check at which it could have taken part in another term. */
  readonly #healthy = new Map<number, number>();

  constructor(options: TermWatchOptions) {
    this.#options = options;
    this.#limit = Math.max(2 * options.syncLimit, Math.ceil(MIN_TIMEOUT_MS / this.intervalMs)) + 1;
  }

  /** The time between two checks. */
  get intervalMs(): number {
    return this.#options.tickTimeMs / 2;
  }

  onNotification(from: number, notification: Notification): void {
    if (!this.#options.membership.members.has(from)) return;
    this.#notifications.set(from, notification);
    if (notification.extension?.isDiskStalled) this.#stalled.add(from);
    else this.#stalled.delete(from);
  }

  /**
   * Call this every `intervalMs`.
   * @param wait null if the term is established and waits for nothing
   */
  check(wait: LeaderWait | LearnerWait | null): TermVerdict {
    this.#checks++;
    let verdict: TermVerdict = { poll: [] };
    if (wait === null) this.#startCheck = this.#checks;
    else verdict = wait.role === "leader" ? this.#checkLeader(wait) : this.#checkLearner(wait);
    this.#notifications.clear();
    return verdict;
  }

  #checkLearner({ masterId, hasSentInfo, receivedBytes }: LearnerWait): TermVerdict {
    const { vote, isPollable } = this.#options;
    if (!isPollable(masterId)) return { poll: [] };
    const { state, leader, extension } = this.#notifications.get(masterId) ?? {};
    const isInTerm = leader === vote.leader && state !== ServerState.LOOKING;
    // After a power failure or a partition, this end may not notice that the connection is gone.
    const isDisconnected = hasSentInfo && extension?.hasLearner === false;
    if (this.#isActive(masterId, receivedBytes) || (isInTerm && !isDisconnected))
      this.#supported.set(vote.leader, this.#checks);
    if (this.#isRecent(this.#supported, vote.leader)) return { poll: [masterId] };
    return { reason: `server ${masterId} has not confirmed for syncLimit ticks that it is syncing this server` };
  }

  #checkLeader(wait: LeaderWait): TermVerdict {
    const { membership, isPollable } = this.#options;
    const others = membership.voters.filter((id) => id !== membership.id);
    for (const id of others) this.#observe(id, wait.learner(id));
    this.#record(membership.id, { supports: true, isAvailable: true, isStalled: wait.isBlockedByDisk });
    if (membership.hasQuorum((id) => this.#hasLaterLeader(id)))
      return { reason: "a quorum follows another leader in a later epoch" };
    if (!membership.hasQuorum((id) => this.#isRecent(this.#supported, id)))
      return { reason: "too few voters have followed this server for syncLimit ticks" };
    const advances = (id: number): boolean => this.#isRecent(this.#advanced, id);
    const isHealthy = (id: number): boolean => this.#isRecent(this.#healthy, id, Number.NEGATIVE_INFINITY);
    if ((advances(membership.id) && membership.hasQuorum(advances)) || !membership.hasQuorum(isHealthy))
      return { poll: others.filter(isPollable) };
    const owner = advances(membership.id) ? "a follower" : "this server";
    return { reason: `the disk of ${owner} is stalled, and the other voters are a quorum without it` };
  }

  #observe(id: number, link: LearnerProgress | undefined): void {
    const notification = this.#notifications.get(id);
    const state = notification?.state;
    const namesThisLeader = notification?.leader === this.#options.membership.id && state !== ServerState.LOOKING;
    const isStalled = this.#stalled.has(id);
    // A member that abstains or is between two terms has no history to vote with.
    const canVote = notification !== undefined && state !== ServerState.OBSERVING && notification.zxid >= 0;
    if (link === undefined) {
      // A follower may need time to connect, but one that has been disconnected may be refused again and again.
      const isConnecting = namesThisLeader && state === ServerState.FOLLOWING && !this.#activity.has(id);
      return this.#record(id, { supports: isConnecting, isAvailable: canVote, isStalled });
    }
    const isAlive = this.#isActive(id, link.activity) || namesThisLeader || !link.isPollable;
    this.#record(id, { supports: isAlive && link.canComplete, isAvailable: isAlive || canVote, isStalled });
  }

  #record(id: number, evidence: { supports: boolean; isAvailable: boolean; isStalled: boolean }): void {
    const { supports, isAvailable, isStalled } = evidence;
    if (supports) this.#supported.set(id, this.#checks);
    if (supports && !isStalled) this.#advanced.set(id, this.#checks);
    if (isStalled) this.#healthy.delete(id);
    else if (isAvailable) this.#healthy.set(id, this.#checks);
  }

  #hasLaterLeader(id: number): boolean {
    const { membership, vote } = this.#options;
    const notification = this.#notifications.get(id);
    if (notification === undefined || notification.state === ServerState.LOOKING) return false;
    return notification.leader !== membership.id && notification.peerEpoch > vote.peerEpoch;
  }

  #isActive(id: number, activity: number): boolean {
    const previous = this.#activity.get(id) ?? 0;
    this.#activity.set(id, activity);
    return activity !== previous;
  }

  #isRecent(evidence: ReadonlyMap<number, number>, id: number, earliest = this.#startCheck): boolean {
    return this.#checks - Math.max(evidence.get(id) ?? earliest, earliest) < this.#limit;
  }
}
