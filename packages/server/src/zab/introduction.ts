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
  if (data === null) throw new ProtocolError("a learner without LearnerInfo: it is older than 3.4");
  const { serverid, protocolVersion, configVersion } = readLearnerInfo(data);
  if (protocolVersion < QUORUM_PROTOCOL_VERSION) {
    throw new ProtocolError(`server ${serverid} speaks protocol ${protocolVersion}: it is older than 3.4`);
  }
  if (serverid === id) throw new ProtocolError(`another server has my id ${id}: give it its own in its myid file`);
  if (configVersion > membership.version) {
    throw new ProtocolError(`server ${serverid} knows a later membership than this leader`);
  }
  return serverid;
}
