import { ProtocolError } from "@vivarium/core/jute";
import { QUORUM_PROTOCOL_VERSION, type QuorumPacket, readLearnerInfo } from "@vivarium/core/protocol";
import type { LinkOptions } from "./link-io.ts";

/**
 * Validates a learner's FOLLOWERINFO or OBSERVERINFO.
 * @returns the learner's server ID
 * @throws ProtocolError if the leader cannot accept the learner
 * @see LearnerHandler.run
 */
export function introducedServer({ data }: QuorumPacket, { id, membership }: LinkOptions): number {
  if (data === null) throw new ProtocolError("the learner sent no LearnerInfo: versions before ZooKeeper 3.4 are not supported");
  const { serverid, protocolVersion, configVersion } = readLearnerInfo(data);
  if (protocolVersion < QUORUM_PROTOCOL_VERSION) {
    throw new ProtocolError(`server ${serverid} uses protocol ${protocolVersion}: versions before ZooKeeper 3.4 are not supported`);
  }
  if (serverid === id) throw new ProtocolError(`another server uses this server's ID ${id}: give each server a unique myid`);
  if (configVersion > membership.version) {
    throw new ProtocolError(`server ${serverid} knows a later membership than this leader`);
  }
  return serverid;
}
