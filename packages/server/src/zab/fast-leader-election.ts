/**
 * FastLeaderElection: every server tells whom it would follow, adopts better votes, and is done when a quorum agrees.
 *
 *   look ─► tell my vote ─► better one? adopt and tell ─► quorum agrees ─► wait a moment for a better one ─► elected
 *              ▲                                        └ a quorum has a leader already ────────────────────► elected
 *              └── nobody answers: tell again, after ever longer pauses
 *
 * Nobody is waited for who agrees already, or to whom there is no connection: with a leader that was killed, the others
 * are done as soon as they have heard each other. Only before its first leader a server waits for those too of whom it
 * has not heard: they may be starting, as it is.
 *
 * Rounds are numbered (electionEpoch, each server's own count): votes of older rounds do not count, a newer round makes
 * us begin anew. Votes of servers that have a leader are kept apart, because they may be of any round. When the
 * election is over, this machine goes on telling latecomers who leads.
 *
 * A member that is being repaired, or is joining, abstains: it only asks who leads. Its notifications name no candidate and
 * never say FOLLOWING, so no server counts them, Apache's included.
 *
 * Nothing of it is needed for safety, which discovery sees to; a wrong winner only costs time.
 * @see fact sheet "quorum-protocol", section 4; FastLeaderElection
 */
import { NO_VOTE, NOTIFICATION_VERSION, type Notification, ServerState } from "@vivarium/core/protocol";
import type { ElectionInput, ElectionOptions, ElectionOutput, Vote } from "./election-io.ts";
import type { History } from "./foreign-history.ts";
import type { ServerSet } from "./quorum-verifier.ts";
import { allRules, type Rules } from "./rules.ts";
import { isNewer, supports, type ToldVote, toldVote } from "./vote.ts";

const FINALIZE_WAIT_MS = 200;
const MIN_NOTIFICATION_INTERVAL_MS = 200;
const MAX_NOTIFICATION_INTERVAL_MS = 60_000;

/** No server announces the end of an election, so an abstaining member keeps asking, at most this many times more slowly. */
const MAX_ABSTAINING_BACKOFF = 4;

const never = Number.POSITIVE_INFINITY;

export class FastLeaderElection {
  readonly #options: ElectionOptions;
  readonly #rules: Rules;
  #state: ServerState = ServerState.LOOKING;
  #looking = false;
  /** The round: "logical clock". */
  #round = 0;
  /** What this server's disk had when it began to look. */
  #basis = { zxid: NO_VOTE, peerEpoch: NO_VOTE };
  #initial: Vote;
  /** What we tell: the proposal while looking, the outcome after. */
  #vote: Vote;
  /** Votes of this round by server. */
  #received = new Map<number, ToldVote>();
  /** Votes of servers that have a leader, of any round. */
  #settled = new Map<number, ToldVote>();
  /** Voters who may be starting just now: not heard yet, and we have had no leader. */
  readonly #starting: Set<number>;
  /** What each voter last told of itself when it looked for a leader. */
  readonly #histories = new Map<number, History>();
  /** Who was told our vote once more. */
  readonly #repeatedTo = new Set<number>();
  /** When this server may next return to an earlier round of each voter; see `#returnsToRoundOf`. */
  readonly #nextReturnMs = new Map<number, number>();
  #abstains = false;
  /** While abstaining: the leader that each voter has reported since this election began. */
  readonly #reportedLeaders = new Map<number, number>();
  /** The leader that we will join with our own vote, and when; see `#offerOwnVote`. */
  #offer: { readonly vote: ToldVote; readonly atMs: number } | null = null;
  /** The last leader that we joined that way. */
  #lastOffer: Vote | null = null;
  #intervalMs = 0;
  #resendAtMs = never;
  #finalAtMs = never;
  #outputs: ElectionOutput[] = [];

  constructor(options: ElectionOptions) {
    this.#options = options;
    this.#rules = options.rules ?? allRules;
    this.#starting = new Set(options.membership.voters);
    this.#initial = { leader: NO_VOTE, zxid: NO_VOTE, electionEpoch: 0, peerEpoch: NO_VOTE };
    this.#vote = this.#initial;
  }

  get state(): ServerState {
    return this.#state;
  }

  /** Whom we would follow, or do. */
  get vote(): Vote {
    return this.#vote;
  }

  /** When the next `tick` is due; infinity when none is. */
  get deadlineMs(): number {
    return Math.min(this.#resendAtMs, this.#finalAtMs, this.#offerAtMs);
  }

  /** An election that already has a quorum finishes instead. */
  get #offerAtMs(): number {
    return this.#offer === null || this.#finalAtMs !== never ? never : this.#offer.atMs;
  }

  /** Observers, and servers of another membership, only listen: nobody counts what they say. */
  get #stands(): boolean {
    const { id, membership } = this.#options;
    return !this.#abstains && membership.isVoter(id);
  }

  step(input: ElectionInput, nowMs: number): ElectionOutput[] {
    this.#outputs = [];
    switch (input.type) {
      case "look":
        this.#abstains = input.abstains ?? false;
        this.#reportedLeaders.clear();
        this.#look(input, nowMs);
        break;
      case "notification":
        this.#hear(input.from, input.notification, nowMs);
        if (input.isSuspect && this.#offer?.vote.leader === input.notification.leader) this.#offer = null;
        break;
      case "tick":
        this.#tick(nowMs);
        break;
      case "disconnected":
        if (this.#finalAtMs !== never && !this.#mayHearBetter()) this.#conclude(this.#vote);
        break;
      case "oracle":
        if (this.#looking && this.#stands) this.#checkQuorum(nowMs);
        break;
      case "appointed":
        this.#conclude({
          leader: input.leader,
          zxid: input.zxid,
          electionEpoch: this.#round,
          peerEpoch: input.peerEpoch,
        });
        break;
      case "established":
        this.#vote = { ...this.#vote, peerEpoch: input.epoch };
        break;
    }
    return this.#outputs;
  }

  #look(basis: { zxid: number; peerEpoch: number }, nowMs: number): void {
    const { zxid, peerEpoch } = basis;
    this.#basis = basis;
    const { id, minNotificationIntervalMs, membership } = this.#options;
    if (membership.oracle !== null) membership.oracle.isAlone = true;
    this.#state = ServerState.LOOKING;
    this.#looking = true;
    this.#received.clear();
    this.#settled.clear();
    this.#offer = null;
    this.#finalAtMs = never;
    this.#intervalMs = minNotificationIntervalMs ?? MIN_NOTIFICATION_INTERVAL_MS;
    this.#resendAtMs = nowMs + this.#intervalMs;
    this.#round++;
    this.#initial = this.#stands
      ? { leader: id, zxid, electionEpoch: this.#round, peerEpoch }
      : { leader: NO_VOTE, zxid: NO_VOTE, electionEpoch: this.#round, peerEpoch: NO_VOTE };
    this.#propose(this.#initial, nowMs);
  }

  #tick(nowMs: number): void {
    if (!this.#looking) return;
    if (nowMs >= this.#finalAtMs) {
      this.#conclude(this.#vote);
    } else if (this.#offer !== null && nowMs >= this.#offerAtMs) {
      this.#lastOffer = this.#offer.vote;
      this.#join(this.#offer.vote);
    } else if (nowMs >= this.#resendAtMs) {
      this.#outputs.push({ type: "reconnect" });
      this.#tellAll();
      this.#intervalMs = Math.min(this.#intervalMs * 2, this.#maxIntervalMs);
      this.#resendAtMs = nowMs + this.#intervalMs;
    }
  }

  get #maxIntervalMs(): number {
    const {
      minNotificationIntervalMs: minMs = MIN_NOTIFICATION_INTERVAL_MS,
      maxNotificationIntervalMs: maxMs = MAX_NOTIFICATION_INTERVAL_MS,
    } = this.#options;
    return this.#abstains ? Math.min(maxMs, minMs * MAX_ABSTAINING_BACKOFF) : maxMs;
  }

  #hear(from: number, notification: Notification, nowMs: number): void {
    const { membership, id } = this.#options;
    if (from === id) return;
    this.#starting.delete(from);
    if (from === this.#offer?.vote.leader && notification.state !== ServerState.LEADING) this.#offer = null;
    this.#remember(from, notification);
    this.#learn(from, notification, nowMs);
    const voter = membership.isVoter(from);
    if (this.#abstains) return voter ? this.#hearWhileAbstaining(from, notification, nowMs) : undefined;
    if (this.#needsAnswer(voter, notification)) this.#tell(from);
    if (!this.#looking || !voter || !membership.electorate.includes(notification.leader)) return;
    // Who tells a worse vote may not have heard ours: it must not keep us from telling it again.
    if (!this.#isNewer(this.#vote, notification)) this.#resendAtMs = nowMs + this.#intervalMs;
    if (notification.state === ServerState.LOOKING) this.#hearLooking(from, notification, nowMs);
    else if (notification.state !== ServerState.OBSERVING) this.#hearSettled(from, notification, nowMs);
  }

  /** Accepts only a leader that a quorum of the other voters reports. It never answers and never adopts a vote. */
  #hearWhileAbstaining(from: number, notification: Notification, nowMs: number): void {
    const { state, leader } = notification;
    const hasLeader = state === ServerState.FOLLOWING || state === ServerState.LEADING;
    // The others may still follow this server's previous process.
    if (!hasLeader || leader === this.#options.id) {
      this.#reportedLeaders.delete(from);
      this.#received.delete(from);
      this.#settled.delete(from);
      return;
    }
    this.#reportedLeaders.set(from, leader);
    if (this.#looking) this.#hearSettled(from, notification, nowMs);
  }

  /** Whether every other voter has reported this leader to an abstaining member since its election began. */
  isUnanimous(leader: number): boolean {
    const { id, membership } = this.#options;
    return membership.voters.every((voter) => voter === id || this.#reportedLeaders.get(voter) === leader);
  }

  /** Who was away while the members changed could wait for the votes of servers that are there no longer. */
  #learn(from: number, { config }: Notification, nowMs: number): void {
    const { membership } = this.#options;
    if (!this.#looking || config === null || !membership.members.has(from)) return;
    membership.heard(config);
    if (membership.learned(config)) this.#look(this.#basis, nowMs);
  }

  /** Each begins with a vote for itself, whoever it votes for then. */
  #remember(from: number, { state, leader, zxid, peerEpoch }: Notification): void {
    if (state !== ServerState.LOOKING || leader !== from) return;
    this.#histories.set(from, { currentEpoch: peerEpoch, lastZxid: zxid });
  }

  /** What a voter had when it last looked for a leader; undefined if it has not told us. */
  historyOf(server: number): History | undefined {
    return this.#histories.get(server);
  }

  /**
   * Whoever looks while we have a leader, or is rounds behind us, needs to hear from us; and so does an observer, unless
   * it is rounds ahead, when it would not listen. Apache answers observers always and lets them answer too, which goes
   * back and forth for as long as both look. Who has no vote speaks only to those who do not know how the members changed.
   */
  #needsAnswer(voter: boolean, { state, electionEpoch, config }: Notification): boolean {
    if (state !== ServerState.LOOKING) return false;
    if (!this.#stands) return !this.#looking && this.#options.membership.isLaterThan(config);
    return !this.#looking || electionEpoch < this.#round || (!voter && electionEpoch === this.#round);
  }

  #hearLooking(from: number, notification: Notification, nowMs: number): void {
    if (this.#initial.zxid === -1 || notification.zxid === -1) return;
    if (notification.electionEpoch < this.#round && !this.#returnsToRoundOf(from, nowMs)) return;
    if (notification.electionEpoch !== this.#round) {
      this.#round = notification.electionEpoch;
      this.#received.clear();
      this.#received.set(from, toldVote(notification));
      this.#propose(this.#isNewer(notification, this.#initial) ? notification : this.#initial, nowMs);
      return;
    }
    this.#received.set(from, toldVote(notification));
    if (this.#isNewer(notification, this.#vote)) return this.#propose(notification, nowMs);
    if (this.#isNewer(this.#vote, notification)) this.#repeat(from);
    this.#checkQuorum(nowMs);
  }

  /**
   * A server without a vote has no round of its own. It returns to a voter's earlier round, because that voter may need
   * its support: a change found in the voter's log can give it a vote.
   *
   * It does so once per voter and interval. Each change of round is announced to all voters and answered by them, so
   * partitioned voters in different rounds would otherwise cause an exponentially growing flood of notifications.
   */
  #returnsToRoundOf(voter: number, nowMs: number): boolean {
    if (this.#stands || nowMs < (this.#nextReturnMs.get(voter) ?? nowMs)) return false;
    this.#nextReturnMs.set(voter, nowMs + (this.#options.minNotificationIntervalMs ?? MIN_NOTIFICATION_INTERVAL_MS));
    return true;
  }

  /** Perhaps it had a leader still when it was told our vote. Once, because it may not count what we say, and answer. */
  #repeat(to: number): void {
    if (!this.#stands || this.#repeatedTo.has(to)) return;
    this.#repeatedTo.add(to);
    this.#tell(to);
  }

  #isNewer(vote: Omit<Vote, "electionEpoch">, current: Omit<Vote, "electionEpoch">): boolean {
    return this.#options.membership.weight(vote.leader) > 0 && isNewer(vote, current);
  }

  #hearSettled(from: number, notification: Notification, nowMs: number): void {
    const vote = toldVote(notification);
    if (notification.electionEpoch === this.#round) {
      this.#received.set(from, vote);
      if (this.#isSettled(this.#received, vote)) return this.#conclude(vote);
    }
    this.#settled.set(from, vote);
    if (this.#isSettled(this.#settled, vote)) return this.#join(vote);
    if (this.#wouldVoteFor(notification) && this.#isSettled(this.#settled, vote, true)) this.#offerOwnVote(vote, nowMs);
  }

  #join(vote: ToldVote): void {
    this.#round = vote.electionEpoch;
    this.#conclude(vote);
  }

  /**
   * A server leads, and has a quorum only with our own vote. It may have been elected by a vote of ours from an earlier
   * round that a network partition delayed. Each would then wait for the other until the leader gives up after initLimit.
   *
   * We join it unless the other voters elect a leader first, and only once: its quorum port may be unreachable.
   */
  #offerOwnVote(vote: ToldVote, nowMs: number): void {
    const last = this.#lastOffer;
    if (last?.leader === vote.leader && last.electionEpoch === vote.electionEpoch) return;
    this.#offer ??= { vote, atMs: nowMs + (this.#options.finalizeWaitMs ?? FINALIZE_WAIT_MS) };
  }

  /** Never for a leader that lacks part of our history, or whose membership gives us no vote. */
  #wouldVoteFor({ peerEpoch, zxid, config }: Notification): boolean {
    const own = this.#initial;
    if (!this.#stands || own.zxid === -1) return false;
    const hasOurHistory = peerEpoch > own.peerEpoch || (peerEpoch === own.peerEpoch && zxid >= own.zxid);
    return hasOurHistory && this.#options.membership.isVoterIn(config);
  }

  /**
   * A quorum follows that leader, and it says itself that it leads. Whoever has logged a change of the membership that came
   * to nothing hears of it from the leader, and must not wait for the votes of those who never became members.
   */
  #isSettled(votes: ReadonlyMap<number, ToldVote>, vote: ToldVote, withOwnVote = false): boolean {
    const { id, membership } = this.#options;
    const others = this.#supporters(votes, vote);
    const supporters: ServerSet = (server) => others(server) || (withOwnVote && server === id && vote.leader !== id);
    const isEnough = vote.leader === id ? membership.hasQuorum(supporters) : membership.hasOneQuorum(supporters);
    return isEnough && this.#leads(votes, vote);
  }

  #leads(votes: ReadonlyMap<number, ToldVote>, vote: ToldVote): boolean {
    if (vote.leader === this.#options.id) return vote.electionEpoch === this.#round;
    return !this.#rules.leaderMustLead || votes.get(vote.leader)?.state === ServerState.LEADING;
  }

  #hasQuorum(votes: ReadonlyMap<number, ToldVote>, vote: ToldVote): boolean {
    return this.#options.membership.hasQuorum(this.#supporters(votes, vote));
  }

  #supporters(votes: ReadonlyMap<number, ToldVote>, vote: ToldVote): ServerSet {
    return (id) => {
      const other = votes.get(id);
      return other !== undefined && supports(vote, other, this.#rules.settledVotesByLeaderAndEpoch);
    };
  }

  #ownVote(): ToldVote {
    return { ...this.#vote, state: ServerState.LOOKING, version: NOTIFICATION_VERSION };
  }

  #propose({ leader, zxid, peerEpoch }: Omit<Vote, "electionEpoch">, nowMs: number): void {
    this.#vote = { leader, zxid, peerEpoch, electionEpoch: this.#round };
    this.#repeatedTo.clear();
    this.#finalAtMs = never;
    if (this.#stands) this.#received.set(this.#options.id, this.#ownVote());
    this.#tellAll();
    this.#checkQuorum(nowMs);
  }

  /** Starts, keeps or stops the wait that ends the election. */
  #checkQuorum(nowMs: number): void {
    if (!this.#hasQuorum(this.#received, this.#ownVote())) {
      this.#finalAtMs = never;
    } else if (!this.#rules.finalizeWait || !this.#mayHearBetter()) {
      this.#conclude(this.#vote);
    } else if (this.#finalAtMs === never) {
      this.#finalAtMs = nowMs + (this.#options.finalizeWaitMs ?? FINALIZE_WAIT_MS);
    }
  }

  /** Whether someone who could be heard soon has not voted as we do. */
  #mayHearBetter(): boolean {
    const { id, membership, isReachable = () => true } = this.#options;
    const own = this.#ownVote();
    return membership.voters.some((voter) => {
      const vote = this.#received.get(voter);
      const agrees = vote !== undefined && supports(own, vote, this.#rules.settledVotesByLeaderAndEpoch);
      return voter !== id && !agrees && (isReachable(voter) || this.#starting.has(voter));
    });
  }

  #conclude({ leader, zxid, peerEpoch }: Vote): void {
    const { id, participant } = this.#options;
    const follows = participant && !this.#abstains;
    const state = leader === id ? ServerState.LEADING : follows ? ServerState.FOLLOWING : ServerState.OBSERVING;
    this.#vote = { leader, zxid, peerEpoch, electionEpoch: this.#round };
    this.#state = state;
    this.#looking = false;
    this.#starting.clear();
    this.#resendAtMs = never;
    this.#finalAtMs = never;
    this.#received.clear();
    this.#settled.clear();
    this.#offer = null;
    this.#outputs.push({ type: "elected", state, vote: this.#vote });
  }

  #tellAll(): void {
    for (const id of this.#options.membership.electorate) if (id !== this.#options.id) this.#tell(id);
  }

  #tell(to: number): void {
    const { leader, zxid, electionEpoch, peerEpoch } = this.#vote;
    const config = this.#options.membership.rumouredText;
    const version = NOTIFICATION_VERSION;
    const notification = { state: this.#state, leader, zxid, electionEpoch, peerEpoch, version, config };
    this.#outputs.push({ type: "notify", to, notification });
  }
}
