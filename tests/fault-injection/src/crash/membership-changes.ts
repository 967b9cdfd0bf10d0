import {
  formatServerLine,
  type Member,
  type ReconfigRequest,
  Role,
  type VersionedMembership,
} from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import type { EnsembleMember } from "@vivarium/test-support/processes";
import { memberEntryOf } from "./reconfigurable-ensemble.ts";

export interface Change {
  readonly kind: ChangeKind;
  /** The server that the change affects. */
  readonly id: number;
  readonly request: ReconfigRequest;
}

export interface EnsembleState {
  readonly membership: VersionedMembership;
  readonly leaderId: number;
  /** All running servers, including non-members. */
  readonly servers: readonly EnsembleMember[];
}

type ChangeGenerator = (
  state: EnsembleState,
  pick: <T>(all: readonly T[]) => T | undefined,
) => Omit<Change, "kind"> | null;

const request = (part: Partial<ReconfigRequest>): ReconfigRequest => ({
  joiningServers: null,
  leavingServers: null,
  newMembers: null,
  curConfigId: -1,
  ...part,
});
/** Removes a server that does not exist. The members stay the same, but every server persists a new config version. */
export const NO_CHANGE = request({ leavingServers: "99" });
export const joining = (member: Member) =>
  request({ joiningServers: `server.${member.id}=${formatServerLine(member)}` });

const votersOf = ({ membership }: EnsembleState) => membership.members.filter(({ role }) => role === Role.participant);
const observersOf = ({ membership }: EnsembleState) => membership.members.filter(({ role }) => role === Role.observer);
const nonMembersOf = ({ membership, servers }: EnsembleState) =>
  servers.filter(({ id }) => !membership.members.some((member) => member.id === id));

/** Returns the servers that the quorum does not need: writes still commit if any one of them stops logging. */
export function nonEssentialServers(state: EnsembleState): EnsembleMember[] {
  const voters = votersOf(state).map(({ id }) => id);
  return state.servers.filter(({ id }) => voters.length > 2 || !voters.includes(id));
}

/** Returns the ports that a member is not currently using. */
function unusedPorts({ servers }: EnsembleState, member: Member) {
  const server = servers.find(({ id }) => id === member.id);
  if (server === undefined) return null;
  const currentIndex = server.portSets.findIndex(({ quorum }) => quorum === member.addresses[0]?.quorumPort);
  const client = server.portSets.findIndex((ports) => ports.client === member.client?.port);
  return {
    server,
    peerPorts: server.portSets[1 - currentIndex] ?? server.portSets[1],
    client: server.portSets[1 - client] ?? server.portSets[1],
  };
}

const CHANGES = {
  add(state, pick) {
    const server = pick(nonMembersOf(state));
    return server === undefined ? null : { id: server.id, request: joining(memberEntryOf(server)) };
  },
  remove(state, pick) {
    const voters = votersOf(state);
    const leaving = pick(voters.length > 1 ? state.membership.members : observersOf(state));
    return leaving === undefined ? null : { id: leaving.id, request: request({ leavingServers: `${leaving.id}` }) };
  },
  replace(state, pick) {
    const [leaving, server] = [pick(votersOf(state)), pick(nonMembersOf(state))];
    if (leaving === undefined || server === undefined) return null;
    return { id: leaving.id, request: { ...joining(memberEntryOf(server)), leavingServers: `${leaving.id}` } };
  },
  promote(state, pick) {
    const member = pick(observersOf(state));
    return member === undefined ? null : { id: member.id, request: joining({ ...member, role: Role.participant }) };
  },
  demote(state, pick) {
    const voters = votersOf(state);
    const member = voters.length > 1 ? pick(voters) : undefined;
    return member === undefined ? null : { id: member.id, request: joining({ ...member, role: Role.observer }) };
  },
  handOver(state) {
    const voters = votersOf(state);
    const member = voters.length > 1 ? voters.find(({ id }) => id === state.leaderId) : undefined;
    return member === undefined ? null : { id: member.id, request: joining({ ...member, role: Role.observer }) };
  },
  moveLeader(state, pick) {
    const member = pick(votersOf(state).filter(({ id }) => id !== state.leaderId));
    return member === undefined ? null : { id: member.id, request: request({ joiningServers: `leader=${member.id}` }) };
  },
  moveClientPort(state, pick) {
    const member = pick(state.membership.members);
    const unused = member && unusedPorts(state, member);
    if (!member?.client || !unused) return null;
    return { id: member.id, request: joining({ ...member, client: { ...member.client, port: unused.client.client } }) };
  },
  moveServerPorts(state, pick) {
    // A server that is down while the only voter moves has no address left at which to learn the new one.
    const member = pick(votersOf(state).length > 1 ? state.membership.members : observersOf(state));
    const unused = member && unusedPorts(state, member);
    const [address] = member?.addresses ?? [];
    if (!member || !unused || !address) return null;
    const { quorum: quorumPort, election: electionPort } = unused.peerPorts;
    return { id: member.id, request: joining({ ...member, addresses: [{ ...address, quorumPort, electionPort }] }) };
  },
} satisfies Record<string, ChangeGenerator>;

export type ChangeKind = keyof typeof CHANGES;
const KINDS = Object.keys(CHANGES) as ChangeKind[];

/** Returns a random membership change that is valid in the current state of the ensemble. */
export function randomChange(state: EnsembleState, random: SeededRandom): Change {
  const pick = <T>(all: readonly T[]): T | undefined => all[random.int(Math.max(1, all.length))];
  for (;;) {
    const kind = pick(KINDS) ?? "add";
    const change = CHANGES[kind](state, pick);
    if (change !== null) return { kind, ...change };
  }
}
