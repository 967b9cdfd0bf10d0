import {
  formatHostAndPort,
  type Member,
  parseNonNegativeInteger,
  Role,
  zxidCounter,
  zxidEpoch,
  zxidHex,
} from "@vivarium/core/protocol";
import type { ObserverLink, ServerStatus } from "@vivarium/server/internal/service";
import {
  CHANGES_COUNTERS,
  type Command,
  type CommandContext,
  type CommandResponse,
  type Data,
  errorResponse,
  SHOWS_STATUS,
} from "./command.ts";

/** Commands about the ensemble: the leader, the membership and this server's Zab state. */
export const ensembleCommands: readonly Command[] = [
  {
    names: ["leader", "lead"],
    access: SHOWS_STATUS,
    run(_, { status: { ensemble } }) {
      if (ensemble === undefined) return { error: "server is not initialized" };
      const { leaderId, membership } = ensemble;
      return {
        is_leader: leaderId === membership.self.id,
        leader_id: leaderId ?? -1,
        leader_ip: leaderId === null ? "" : (membership.members.get(leaderId)?.addresses[0]?.host ?? ""),
      };
    },
  },
  { names: ["voting_view"], access: SHOWS_STATUS, run: (_, { status }) => ({ current_config: votingView(status) }) },
  { names: ["zabstate"], access: SHOWS_STATUS, always: true, run: ({ status }) => zabState(status) },
  {
    names: ["observers", "obsr"],
    access: SHOWS_STATUS,
    run(_, { status: { ensemble } }) {
      const observers = ensemble?.observers ?? [];
      return { synced_observers: observers.length, observers: observers.map(observer) };
    },
  },
  {
    names: ["learner_master"],
    access: { origin: "vivarium", exposes: "nothing", changes: "service" },
    method: "POST",
    respond: (_, context) => learnFrom(context),
  },
  // Vivarium keeps no resettable statistics for observer connections.
  { names: ["observer_connection_stat_reset", "orst"], access: CHANGES_COUNTERS, run: () => ({}) },
  {
    names: ["last_snapshot", "lsnp"],
    access: SHOWS_STATUS,
    run(_, { status: { lastSnapshot } }) {
      const { zxid, wallMs } = lastSnapshot ?? { zxid: -1, wallMs: 0 };
      return { zxid: zxid < 0 ? "ffffffffffffffff" : zxidHex(zxid), timestamp: Math.floor(wallMs / 1000) };
    },
  },
];

/**
 * Makes this observer sync from the server given by `?id=`. Apache ZooKeeper offers this as the JMX attribute
 * LearnerMaster.
 */
function learnFrom({ query, running }: CommandContext): CommandResponse {
  const id = parseNonNegativeInteger(query.get("id") ?? undefined);
  if (id === undefined) return errorResponse(400, "missing or invalid server ID: use learner_master?id=2, for example");
  const refusal = running.learnFrom === undefined ? "this server is standalone" : running.learnFrom(id);
  return refusal === null ? { data: { learner_master: id } } : errorResponse(409, refusal);
}

function votingView({ ensemble, clientPort, config }: ServerStatus): ReadonlyMap<number, unknown> {
  if (ensemble === undefined) return new Map();
  const { membership } = ensemble;
  const voters = membership.voters.flatMap((id) => membership.members.get(id) ?? []);
  const ownClientAddress = formatHostAndPort({ host: config.clientPortAddress ?? "0.0.0.0", port: clientPort });
  return new Map(
    voters.map((member) => [
      member.id,
      {
        server_addresses: addresses(member, "quorumPort"),
        election_addresses: addresses(member, "electionPort"),
        client_address:
          member.id === membership.self.id
            ? ownClientAddress
            : (member.client && formatHostAndPort(member.client)) || "",
        learner_type: member.role,
      },
    ]),
  );
}

function addresses({ addresses }: Member, port: "quorumPort" | "electionPort"): string[] {
  return addresses.map((address) => formatHostAndPort({ host: address.host, port: address[port] }));
}

function zabState({ server, ensemble, clientPort, config }: ServerStatus): Data {
  if (server === null || ensemble === undefined) return { voting: false, zabstate: "" };
  const { self } = ensemble.membership;
  const zxid = server.lastZxid;
  return {
    myid: self.id,
    is_leader: ensemble.leaderId === self.id,
    quorum_address: multipleAddressesJson(self, "quorumPort"),
    election_address: multipleAddressesJson(self, "electionPort"),
    client_address: formatHostAndPort({ host: config.clientPortAddress ?? "0.0.0.0", port: clientPort }),
    voting: self.role === Role.participant,
    last_zxid: `0x${zxidHex(zxid)}`,
    zab_epoch: zxidEpoch(zxid),
    zab_counter: zxidCounter(zxid),
    zabstate: "broadcast",
  };
}

/** The fields that Apache ZooKeeper serializes for a `MultipleAddresses` object. */
function multipleAddressesJson(member: Member, port: "quorumPort" | "electionPort"): Data {
  const all = addresses(member, port);
  const ports = member.addresses.map((address) => address[port]);
  return {
    empty: all.length === 0,
    all_addresses: all,
    wildcard_addresses: ports.map((one) => `0.0.0.0:${one}`),
    all_ports: ports,
    all_host_strings: member.addresses.map(({ host }) => host),
    reachable_address: all[0],
    all_reachable_addresses: all,
    all_reachable_addresses_or_all: all,
    reachable_or_one: all[0],
    one: all[0],
  };
}

function observer(learner: ObserverLink): Data {
  return {
    remote_socket_address: `/${learner.address}`,
    sid: learner.serverId,
    established: learner.connectedWallMs,
    queued_packets: 0,
    queued_packets_size: learner.queuedBytes,
    packets_received: learner.packetsReceived,
    packets_sent: learner.packetsSent,
  };
}
