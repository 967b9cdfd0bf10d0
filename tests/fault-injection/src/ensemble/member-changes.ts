import {
  formatServerLine,
  type Member,
  type ReconfigRequest,
  Role,
  type VersionedMembership,
} from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { type ChangingMember, lineOf } from "./changing-members.ts";

export interface Change {
  readonly kind: ChangeKind;
  /** The server that the change affects. */
  readonly id: number;
  readonly request: ReconfigRequest;
}

export interface Situation {
  readonly membership: VersionedMembership;
  readonly leaderId: number;
  /** All running servers, including non-members. */
  readonly servers: readonly ChangingMember[];
}

type Draw = (situation: Situation, pick: <T>(all: readonly T[]) => T | undefined) => Omit<Change, "kind"> | null;

const request = (part: Partial<ReconfigRequest>): ReconfigRequest => ({
  joiningServers: null,
  leavingServers: null,
  newMembers: null,
  curConfigId: -1,
  ...part,
});
/** Removes a server that does not exist. The members stay the same, but every server persists a new config version. */
export const NO_CHANGE = request({ leavingServers: "99" });
const joining = (member: Member) => request({ joiningServers: `server.${member.id}=${formatServerLine(member)}` });

const votersOf = ({ membership }: Situation) => membership.members.filter(({ role }) => role === Role.participant);
const observersOf = ({ membership }: Situation) => membership.members.filter(({ role }) => role === Role.observer);
const strangersOf = ({ membership, servers }: Situation) =>
  servers.filter(({ id }) => !membership.members.some((member) => member.id === id));

/** Returns the servers that can each stop logging without blocking writes. */
export function dispensableIn(situation: Situation): ChangingMember[] {
  const voters = votersOf(situation).map(({ id }) => id);
  return situation.servers.filter(({ id }) => voters.length > 2 || !voters.includes(id));
}

/** Returns the ports that a member is not currently using. */
function elsewhere({ servers }: Situation, member: Member) {
  const place = servers.find(({ id }) => id === member.id);
  if (place === undefined) return null;
  const now = place.doors.findIndex(({ quorum }) => quorum === member.addresses[0]?.quorumPort);
  const client = place.doors.findIndex((doors) => doors.client === member.client?.port);
  return { place, others: place.doors[1 - now] ?? place.doors[1], client: place.doors[1 - client] ?? place.doors[1] };
}

const CHANGES = {
  add(situation, pick) {
    const server = pick(strangersOf(situation));
    return server === undefined ? null : { id: server.id, request: joining(lineOf(server)) };
  },
  remove(situation, pick) {
    const voters = votersOf(situation);
    const leaving = pick(voters.length > 1 ? situation.membership.members : observersOf(situation));
    return leaving === undefined ? null : { id: leaving.id, request: request({ leavingServers: `${leaving.id}` }) };
  },
  replace(situation, pick) {
    const [leaving, server] = [pick(votersOf(situation)), pick(strangersOf(situation))];
    if (leaving === undefined || server === undefined) return null;
    return { id: leaving.id, request: { ...joining(lineOf(server)), leavingServers: `${leaving.id}` } };
  },
  promote(situation, pick) {
    const member = pick(observersOf(situation));
    return member === undefined ? null : { id: member.id, request: joining({ ...member, role: Role.participant }) };
  },
  demote(situation, pick) {
    const voters = votersOf(situation);
    const member = voters.length > 1 ? pick(voters) : undefined;
    return member === undefined ? null : { id: member.id, request: joining({ ...member, role: Role.observer }) };
  },
  handOver(situation) {
    const voters = votersOf(situation);
    const member = voters.length > 1 ? voters.find(({ id }) => id === situation.leaderId) : undefined;
    return member === undefined ? null : { id: member.id, request: joining({ ...member, role: Role.observer }) };
  },
  moveLeader(situation, pick) {
    const member = pick(votersOf(situation).filter(({ id }) => id !== situation.leaderId));
    return member === undefined ? null : { id: member.id, request: request({ joiningServers: `leader=${member.id}` }) };
  },
  moveClientPort(situation, pick) {
    const member = pick(situation.membership.members);
    const door = member && elsewhere(situation, member);
    if (!member?.client || !door) return null;
    return { id: member.id, request: joining({ ...member, client: { ...member.client, port: door.client.client } }) };
  },
  moveServerPorts(situation, pick) {
    const member = pick(situation.membership.members);
    const door = member && elsewhere(situation, member);
    const [address] = member?.addresses ?? [];
    if (!member || !door || !address) return null;
    const { quorum: quorumPort, election: electionPort } = door.others;
    return { id: member.id, request: joining({ ...member, addresses: [{ ...address, quorumPort, electionPort }] }) };
  },
} satisfies Record<string, Draw>;

export type ChangeKind = keyof typeof CHANGES;
const KINDS = Object.keys(CHANGES) as ChangeKind[];

/** Returns a random membership change that is valid in the current state of the ensemble. */
export function drawChange(situation: Situation, random: SeededRandom): Change {
  const pick = <T>(all: readonly T[]): T | undefined => all[random.int(Math.max(1, all.length))];
  for (;;) {
    const kind = pick(KINDS) ?? "add";
    const drawn = CHANGES[kind](situation, pick);
    if (drawn !== null) return { kind, ...drawn };
  }
}
