import { utf8Length, utf8Write } from "@vivarium/core/jute";
import { type QuorumPacket, QuorumPacketType, quorumPacket, type Zxid } from "@vivarium/core/protocol";

/** Builds NEWLEADER, which ends a sync and carries the text of the membership. */
export function newLeaderPacket(zxid: Zxid, membership: string): QuorumPacket {
  const bytes = new Uint8Array(utf8Length(membership));
  utf8Write(membership, bytes, 0);
  return quorumPacket(QuorumPacketType.NEWLEADER, zxid, bytes);
}
