import { encode, number, ProtocolError, Reader, utf8Length, utf8Write } from "@vivarium/core/jute";
import {
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  quorumPacketName,
  type Zxid,
  zxidEpoch,
} from "@vivarium/core/protocol";

/** The size of the designated leader's ID, which precedes the log entry in INFORMANDACTIVATE. */
const LEADER_BYTES = 8;

/**
 * Checks the zxid of a packet that changes a learner's history. Logging a zxid of a later epoch than the leader's would
 * leave files that contradict `acceptedEpoch`, and the server could not start again.
 *
 * @param epoch the leader's
 * @throws ProtocolError
 */
export function checkZxid({ type, zxid }: QuorumPacket, epoch: number): void {
  switch (type) {
    case QuorumPacketType.PROPOSAL:
    case QuorumPacketType.INFORM:
    case QuorumPacketType.INFORMANDACTIVATE:
    case QuorumPacketType.TRUNC:
    case QuorumPacketType.SNAP:
      // A leader without any data sends its empty tree as SNAP -1.
      if (zxid >= (type === QuorumPacketType.SNAP ? -1 : 0) && zxidEpoch(zxid) <= epoch) return;
      throw new ProtocolError(
        `${quorumPacketName(type)} with zxid ${zxid.toString(16)}, which is outside epochs 0 to ${epoch} of this leader`,
      );
  }
}

const TXN_PACKET_TYPES: readonly number[] = [
  QuorumPacketType.PROPOSAL,
  QuorumPacketType.COMMIT,
  QuorumPacketType.COMMITANDACTIVATE,
  QuorumPacketType.INFORM,
  QuorumPacketType.INFORMANDACTIVATE,
];

/** Whether a packet proposes or commits the transaction with its zxid. */
export function isTxnPacket({ type }: QuorumPacket): boolean {
  return TXN_PACKET_TYPES.includes(type);
}

/** The log entry of a transaction. */
export function entryOf({ type, data }: QuorumPacket): Uint8Array {
  if (data === null) throw new ProtocolError(`${quorumPacketName(type)} without data`);
  return type === QuorumPacketType.INFORMANDACTIVATE ? data.subarray(LEADER_BYTES) : data;
}

/** The designated leader in COMMITANDACTIVATE or INFORMANDACTIVATE, or undefined for other packets. */
export function designatedLeader({ type, data }: QuorumPacket): number | undefined {
  if (type !== QuorumPacketType.COMMITANDACTIVATE && type !== QuorumPacketType.INFORMANDACTIVATE) return undefined;
  if (data === null) throw new ProtocolError(`${quorumPacketName(type)} without data`);
  return new Reader(data).number();
}

export function commitAndActivate(zxid: Zxid, leader: number): QuorumPacket {
  return quorumPacket(QuorumPacketType.COMMITANDACTIVATE, zxid, encode(number, leader));
}

export function informAndActivate(zxid: Zxid, leader: number, entry: Uint8Array): QuorumPacket {
  const data = new Uint8Array(LEADER_BYTES + entry.length);
  data.set(encode(number, leader));
  data.set(entry, LEADER_BYTES);
  return quorumPacket(QuorumPacketType.INFORMANDACTIVATE, zxid, data);
}

/** Builds NEWLEADER, which ends a sync and carries the text of the membership. */
export function newLeaderPacket(zxid: Zxid, membership: string): QuorumPacket {
  const bytes = new Uint8Array(utf8Length(membership));
  utf8Write(membership, bytes, 0);
  return quorumPacket(QuorumPacketType.NEWLEADER, zxid, bytes);
}

/** @throws ProtocolError if the zxid of a digest alarm is one that this server could not read back from its alarm file */
export function checkAlarmZxid(zxid: Zxid | undefined): void {
  if (zxid !== undefined && zxid < 0)
    throw new ProtocolError(`the sync reports a digest alarm at invalid zxid ${zxid}`);
}
