/**
 * The membership of an ensemble, as one of its members knows it: who belongs to it, where they are reached, which sets of
 * them decide, and its text. It can change while the server runs. So there is one in force, and perhaps a next one that a
 * reconfiguration has proposed, of which this server does not know whether it was committed.
 *
 *   dynamicConfigFile ─────────────────────────► in force ◄──┐ its transaction is committed; a quorum of both has a
 *   zoo.cfg.dynamic.next, PROPOSAL, NEWLEADER ─► next ───────┘ leader; or another server has it in force already
 *
 * As long as there are two, every decision needs a quorum of both, so that neither decides without the other. With
 * `reconfigEnabled=false` the one of the configuration stays, whatever others say.
 * @see fact sheet "quorum-protocol", section 12; QuorumPeer.processReconfig, known bugs ZOOKEEPER-3829 and 2819
 */
import { broken, invariant } from "@vivarium/core/base";
import {
  formatMembership,
  type Member,
  type MemberAddress,
  parseMembership,
  Role,
  type VersionedMembership,
  type Zxid,
  zxidCounter,
  zxidEpoch,
} from "@vivarium/core/protocol";
import { isPair, Oracle } from "./oracle.ts";
import { type QuorumVerifier, quorumVerifier, type ServerSet } from "./quorum-verifier.ts";

export interface MembershipOptions {
  /** This server's own id. */
  readonly id: number;
  readonly inForce: VersionedMembership;
  /** This server itself, if that does not list it. */
  readonly joiner?: Member | undefined;
  /** From the file of what is proposed; undefined when there is none. */
  readonly next?: VersionedMembership | undefined;
  /** `reconfigEnabled` */
  readonly mayChange: boolean;
  /** `oraclePath`: somebody knows which of two voters may go on alone. Default false. */
  readonly hasOracle?: boolean;
}

export class Membership {
  /** This server's own. */
  readonly id: number;
  readonly mayChange: boolean;
  readonly oracle: Oracle | null;
  /** Of both, by id, with the addresses of both; the same map for good. This server stays in it when the others drop it. */
  readonly members = new Map<number, Member>();
  /** Told of each change, at once. */
  onChange: () => void = () => {};
  #inForce: VersionedMembership;
  #committed: QuorumVerifier;
  /** This server's line in the last one in force that had it, or the one that it was started with. */
  #own: Member | undefined;
  #next: VersionedMembership | null = null;
  #proposed: QuorumVerifier | null = null;
  /** What another member has seen proposed. It decides nothing, but who is voted for may be of it. */
  #rumour: VersionedMembership | null = null;
  /** What the leader of this term goes by; null until it has said so, which those of old do not. */
  #ofLeader: VersionedMembership | null = null;

  constructor({ id, inForce, joiner, next, mayChange, hasOracle = false }: MembershipOptions) {
    this.id = id;
    this.mayChange = mayChange;
    this.oracle = hasOracle ? new Oracle() : null;
    this.#inForce = inForce;
    this.#committed = quorumVerifier(inForce);
    this.#own = joiner;
    this.#list();
    invariant(this.members.has(id), "a member is in its ensemble: the configuration was checked");
    if (next !== undefined && mayChange && next.version > inForce.version) this.#expect(next);
  }

  /** This server, as the others know it. */
  get self(): Member {
    return this.members.get(this.id) ?? broken("a server stays known to itself");
  }

  /** What this server is in its ensemble. One that is not listed, or not any more, follows and does not vote. */
  get role(): Role {
    return this.#inForce.members.find(({ id }) => id === this.id)?.role ?? Role.participant;
  }

  /** The quorums of the one in force alone. */
  get committed(): QuorumVerifier {
    return this.#committed;
  }

  /** The quorums of the next one alone; null while there is none. */
  get proposed(): QuorumVerifier | null {
    return this.#proposed;
  }

  /** Everyone who may vote: in an election, for and in both memberships. */
  get voters(): number[] {
    return [...new Set([...this.#committed.voters, ...(this.#proposed?.voters ?? [])])];
  }

  /** Whose votes matter to us, and to whom ours may matter. */
  get electorate(): number[] {
    return [...new Set([...this.voters, ...votersOf(this.#rumour)])];
  }

  isVoter(id: number): boolean {
    return this.#committed.voters.includes(id) || (this.#proposed?.voters.includes(id) ?? false);
  }

  /** Whether the active membership lists that server as an observer. */
  isObserver(id: number): boolean {
    return this.#inForce.members.some((member) => member.id === id && member.role === Role.observer);
  }

  /** Whether the membership in another server's notification lists this server as a voter. True if it sent none. */
  isVoterIn(text: string | null): boolean {
    if (text === null || text === "") return true;
    const membership = parseMembership(text);
    return !("problem" in membership) && votersOf(membership).includes(this.id);
  }

  /** A server of weight 0 never leads. */
  weight(id: number): number {
    const isRumoured = votersOf(this.#rumour).includes(id) && (this.#rumour?.weights.get(id) ?? 1) > 0;
    return Math.max(this.#committed.weight(id), this.#proposed?.weight(id) ?? 0, isRumoured ? 1 : 0);
  }

  /** A quorum of every membership that matters now. */
  hasQuorum(set: ServerSet): boolean {
    return this.#decides(this.#committed, set) && (this.#proposed === null || this.#decides(this.#proposed, set));
  }

  #decides({ voters, hasQuorum }: QuorumVerifier, set: ServerSet): boolean {
    return hasQuorum(set) || (set(this.id) && (this.oracle?.letsDecide(voters, this.id) ?? false));
  }

  /** A quorum of one of them: enough to believe that somebody leads, which is no decision. Where one of two may, one is. */
  hasOneQuorum(set: ServerSet): boolean {
    return [this.#committed, this.#proposed].some((verifier) => {
      if (verifier === null) return false;
      return verifier.hasQuorum(set) || (this.oracle !== null && isPair(verifier.voters) && verifier.voters.some(set));
    });
  }

  get inForce(): VersionedMembership {
    return this.#inForce;
  }

  /** The zxid of the change that made the one in force; 0 for one that was only ever configured. */
  get version(): Zxid {
    return this.#inForce.version;
  }

  /** As in /zookeeper/config. */
  get text(): string {
    return formatMembership(this.#inForce);
  }

  /** As in notifications: what is proposed stands in front of it, as comments, which Apache's servers pass over. */
  get rumouredText(): string {
    if (this.#next === null) return this.text;
    return `${formatMembership(this.#next).replace(/^/gm, RUMOUR)}\n${this.text}`;
  }

  get lastSeen(): VersionedMembership {
    return this.#next ?? this.#inForce;
  }

  // A change

  /** A reconfiguration is proposed: from now on its quorums are needed as well. */
  propose(text: string): void {
    const membership = this.#read(text);
    if (membership !== null && membership.version > this.lastSeen.version) this.#expect(membership);
  }

  /** The transaction of this zxid is committed, and the membership that it proposes is in force. */
  commit(zxid: Zxid): void {
    if (this.#next?.version === zxid) this.#activate(this.#next);
  }

  /**
   * Whether that server can lead on when the last one seen is in force: it votes, and is reached where it is now.
   * @see Leader.getDesignatedLeader
   */
  keepsLeader(id: number): boolean {
    const next = this.lastSeen.members.find((member) => member.id === id);
    const now = id === this.id ? this.self : this.#inForce.members.find((member) => member.id === id);
    if (next === undefined || now === undefined || next.role === Role.observer) return false;
    return quorumDoors(next) === quorumDoors(now);
  }

  // A term

  /** A term begins, led by this server or by another. */
  beginTerm({ leads }: { leads: boolean }): void {
    this.#ofLeader = leads ? this.lastSeen : null;
  }

  /**
   * A membership that was only ever configured gets a version with its first leader, so that it counts more than what the
   * files of a newcomer say. @see ZOOKEEPER-1783
   */
  beginEpoch(zxid: Zxid): void {
    if (!this.mayChange || this.lastSeen.version > 0) return;
    this.#expect({ ...this.#inForce, version: zxid });
    this.#ofLeader = this.lastSeen;
  }

  /** As NEWLEADER carries it: what this server goes by as a leader. Whoever accepts it has seen it too. */
  get newLeaderText(): string {
    return formatMembership(this.#ofLeader ?? this.#inForce);
  }

  /** This term's leader makes known what it goes by; it may have been committed. */
  seen(text: string): void {
    const membership = this.#read(text);
    this.#ofLeader = membership;
    // What was proposed beside it is unknown to a quorum, or the leader would know it.
    const isNext = membership !== null && membership.version > this.version;
    if (isNext && membership.version !== this.lastSeen.version) this.#expect(membership);
  }

  /**
   * A quorum follows this term's leader, so that what it began with is committed. An Apache leader in service also tells
   * newcomers what is proposed just now: that is not in force before its transaction.
   * @param delivered the last transaction that this server knows to be committed
   */
  established({ epoch, delivered }: { epoch: number; delivered: Zxid }): void {
    const membership = this.#ofLeader;
    if (membership === null) return;
    const { version } = membership;
    const isOfThisEpoch = zxidEpoch(version) === epoch && zxidCounter(version) > 0;
    if (!(isOfThisEpoch && version > delivered)) this.#activate(membership);
  }

  /**
   * A change of the members may be in the log of some, and unknown to others, when its leader goes. If one of those who come
   * by it has the longest log, it must be voted for by all, and be found.
   */
  heard(text: string): void {
    const lines = text.split("\n").filter((line) => line.startsWith(RUMOUR));
    const membership =
      lines.length === 0 ? null : this.#read(lines.map((line) => line.slice(RUMOUR.length)).join("\n"));
    if (membership === null || membership.version <= (this.#rumour ?? this.lastSeen).version) return;
    this.#rumour = membership;
    this.#list();
  }

  /** Whether who says this goes by an older one. */
  isLaterThan(text: string | null): boolean {
    const membership = text === null ? null : this.#read(text);
    return membership !== null && membership.version < this.version;
  }

  /** A server that looks for a leader hears which one another server has in force. Returns whether it goes by that now. */
  learned(text: string): boolean {
    const membership = text === this.text ? null : this.#read(text);
    if (membership === null || membership.version <= this.version) return false;
    const later = this.#next !== null && this.#next.version > membership.version ? this.#next : null;
    this.#activate(membership);
    // It may be committed too, and this server one of those who made it so.
    if (later !== null) this.#expect(later);
    return true;
  }

  #read(text: string): VersionedMembership | null {
    const membership = this.mayChange ? parseMembership(text) : null;
    return membership === null || "problem" in membership || membership.members.length === 0 ? null : membership;
  }

  #expect(membership: VersionedMembership): void {
    this.#next = membership;
    this.#proposed = quorumVerifier(membership);
    this.#list();
    this.onChange();
  }

  /** It is known to be committed: it is in force alone, and what was seen beside it is void. An older one changes nothing. */
  #activate(membership: VersionedMembership): void {
    if (!this.mayChange || membership.version < this.version) return;
    const isNews = membership.version > this.version;
    if (!isNews && this.#next === null) return;
    if (isNews) this.#inForce = membership;
    if (this.#ofLeader !== null) this.#ofLeader = this.#inForce;
    this.#committed = quorumVerifier(this.#inForce);
    this.#next = this.#proposed = this.#rumour = null;
    this.#list();
    this.onChange();
  }

  #list(): void {
    this.members.clear();
    for (const member of this.#inForce.members) this.members.set(member.id, member);
    this.#own = this.members.get(this.id) ?? this.#own;
    if (this.#own !== undefined && !this.members.has(this.id)) {
      // The others know a joiner by the proposal alone, and may elect it: it must be where that says.
      const { addresses } = this.#next?.members.find(({ id }) => id === this.id) ?? this.#own;
      this.members.set(this.id, { ...this.#own, addresses });
    }
    for (const member of [...(this.#next?.members ?? []), ...(this.#rumour?.members ?? [])]) {
      const now = this.members.get(member.id);
      if (now === undefined) this.members.set(member.id, member);
      else if (member.id !== this.id) this.members.set(member.id, { ...now, addresses: ofBoth(now, member) });
    }
  }
}

const RUMOUR = "#proposed: ";

function votersOf(membership: VersionedMembership | null): number[] {
  return (membership?.members ?? []).filter(({ role }) => role === Role.participant).map(({ id }) => id);
}

const doorOf = ({ host, quorumPort, electionPort }: MemberAddress): string => `${host} ${quorumPort} ${electionPort}`;

/** It may have moved already, or not yet: whoever looks for it tries all. */
function ofBoth(now: Member, next: Member): MemberAddress[] {
  const known = new Set(now.addresses.map(doorOf));
  return [...now.addresses, ...next.addresses.filter((address) => !known.has(doorOf(address)))];
}

function quorumDoors({ addresses }: Member): string {
  return addresses
    .map(({ host, quorumPort }) => `${host} ${quorumPort}`)
    .sort()
    .join();
}
