/**
 * The protocol between the leader and its learners: a stream of QuorumPackets without length prefixes. The only other
 * data is the raw snapshot and its signature, which follow SNAP.
 *
 * @see zookeeper.jute, package quorum
 */
import {
  type Borrowed,
  type BorrowedBytes,
  BorrowedReader,
  bool,
  bufferView,
  type Codec,
  copyOf,
  decode,
  encode,
  handWritten,
  type Infer,
  int,
  long,
  number,
  ProtocolError,
  record,
  vector,
} from "../jute/index.ts";
import { Id } from "./acl.ts";

/** Packet types. Each comment describes the packet's `zxid` and `data` fields. */
export const QuorumPacketType = {
  /** zxid: -1. data: ForwardedRequestHeader and the request. */
  REQUEST: 1,
  /** zxid: the transaction. data: the log entry. */
  PROPOSAL: 2,
  /** zxid: the transaction, or (epoch, 0) in response to NEWLEADER and UPTODATE. No data. */
  ACK: 3,
  /** zxid: the transaction. No data. */
  COMMIT: 4,
  /**
   * zxid: the leader's last proposal, which the learner echoes. data: none from the leader, SessionTouch records from a
   * learner.
   */
  PING: 5,
  /**
   * zxid: -1, or in a reply the transaction that the client's reads must follow, usually the record of the resumption.
   * data: RevalidateRequest from a learner, RevalidateReply from the leader.
   */
  REVALIDATE: 6,
  /** zxid: 0. No data. */
  SYNC: 7,
  /** Sent to observers instead of PROPOSAL and COMMIT. zxid: the transaction. data: the log entry. */
  INFORM: 8,
  /** zxid: the transaction. data: the designated leader. */
  COMMITANDACTIVATE: 9,
  /** zxid: (epoch, 0). data: the membership as text. */
  NEWLEADER: 10,
  /** zxid: (accepted epoch, 0). data: LearnerInfo. */
  FOLLOWERINFO: 11,
  /** zxid: -1. No data. */
  UPTODATE: 12,
  /** zxid: the leader's last committed transaction. No data. */
  DIFF: 13,
  /** zxid: the last transaction to keep. No data. */
  TRUNC: 14,
  /** zxid: that of the snapshot, which follows the packet. No data. */
  SNAP: 15,
  /** The same fields as FOLLOWERINFO. */
  OBSERVERINFO: 16,
  /** zxid: (new epoch, 0). data: the protocol version. */
  LEADERINFO: 17,
  /** zxid: the learner's last logged transaction. data: its current epoch, or -1. */
  ACKEPOCH: 18,
  /** zxid: the transaction. data: the designated leader, then the log entry. */
  INFORMANDACTIVATE: 19,
  // The remaining types are Vivarium extensions. Types 100 and 103 are retired: never reuse them.
  /**
   * Sent only to peers with `Capability.clusterIdentity`. zxid: -1. data: the ClusterId, which the leader has confirmed
   * since LEADERINFO.
   */
  CLUSTERID: 101,
  /**
   * From a leader that hands over, only to learners with `Capability.leadershipTransfer`. zxid: -1. data: the
   * server ID of the next leader.
   */
  HANDOVER: 102,
  /**
   * Sent to a learner after UPTODATE if both ends have announced `Capability.fastFailover`. zxid: -1. data: a boolean that
   * says whether the short timeout applies.
   */
  HEARTBEAT: 104,
  /**
   * Sent only if both ends have announced `Capability.heldConnections`. zxid: -1. data: from a leader that is about to
   * hand over, for how many milliseconds the learner takes no writes; none from a learner that has answered all requests.
   */
  DRAIN: 105,
  /**
   * From a leader, after UPTODATE, only to followers with `Capability.earlyCommits` that form a quorum with it. zxid: the
   * last proposal that is durable on the leader. data: none.
   */
  DURABLE: 106,
} as const;

const names = new Map<number, string>(Object.entries(QuorumPacketType).map(([name, type]) => [type, name]));

/** Returns the name of a packet type, for messages and logs. */
export function quorumPacketName(type: number): string {
  return names.get(type) ?? `packet type ${type}`;
}

const identities: Codec<readonly Id[]> = vector(Id);
/**
 * The codec for a packet's list of identities. It preserves the difference between a null and an empty vector, whose
 * encodings differ. Every packet except REQUEST has a null vector.
 */
const nullableIdentities: Codec<readonly Id[] | null> = {
  write(writer, value) {
    if (value === null) writer.int(-1);
    else identities.write(writer, value);
  },
  read(reader) {
    if (reader.remaining < 4 || reader.view.getInt32(reader.offset) !== -1) return identities.read(reader);
    reader.skip(4);
    return null;
  },
};

export const QuorumPacket = handWritten(
  {
    type: int,
    zxid: number,
    /** The packet's payload. It is read as a zero-copy view of the received bytes, so copy it before keeping it. */
    data: bufferView,
    /** The client's identities. Only REQUEST has them. */
    authinfo: nullableIdentities,
  },
  {
    write(writer, { type, zxid, data, authinfo }) {
      writer.int(type);
      writer.number(zxid);
      writer.buffer(data);
      nullableIdentities.write(writer, authinfo);
    },
    read(reader) {
      const type = reader.int();
      const zxid = reader.number();
      const data = reader.bufferView();
      return { type, zxid, data, authinfo: nullableIdentities.read(reader) };
    },
  },
);
export type QuorumPacket = Infer<typeof QuorumPacket>;
/** A received packet, whose data is borrowed from the connection. `copyOfPacket` returns one that may be kept. */
export type BorrowedPacket = Borrowed<QuorumPacket>;

export function quorumPacket(type: number, zxid: number, data: Uint8Array | null = null): QuorumPacket {
  return { type, zxid, data, authinfo: null };
}

/** The current protocol version. Earlier versions have neither LEADERINFO nor ACKEPOCH. */
export const QUORUM_PROTOCOL_VERSION = 0x10000;
/** The string that follows a completely streamed snapshot. */
export const SNAPSHOT_SIGNATURE = "BenWasHere";

export const LearnerInfo = record({
  serverid: number,
  protocolVersion: int,
  /** The version of the learner's last committed membership. */
  configVersion: number,
});
export type LearnerInfo = Infer<typeof LearnerInfo>;

/** Reads LearnerInfo, including the shorter forms of older Apache learners: without configVersion, or with only the ID. */
export function readLearnerInfo(data: BorrowedBytes): LearnerInfo {
  const reader = new BorrowedReader(data);
  const serverid = reader.number();
  const protocolVersion = reader.remaining >= 4 ? reader.int() : 1;
  const configVersion = reader.remaining >= 8 ? reader.number() : 0;
  return { serverid, protocolVersion, configVersion };
}

/**
 * The header of a request that a learner forwards to the leader. In the data of REQUEST, the request's record follows
 * it.
 */
export const ForwardedRequestHeader = handWritten(
  { sessionId: long, cxid: int, type: int },
  {
    write(writer, { sessionId, cxid, type }) {
      writer.long(sessionId);
      writer.int(cxid);
      writer.int(type);
    },
    read(reader) {
      const sessionId = reader.long();
      const cxid = reader.int();
      return { sessionId, cxid, type: reader.int() };
    },
  },
);
export type ForwardedRequestHeader = Infer<typeof ForwardedRequestHeader>;

/** Reports that a session on a learner is active. The data of a learner's PING is a sequence of these. */
export const SessionTouch = record({ sessionId: long, timeOut: int });
export type SessionTouch = Infer<typeof SessionTouch>;

export function readSessionTouches(data: BorrowedBytes | null): SessionTouch[] {
  const touches: SessionTouch[] = [];
  const reader = new BorrowedReader(data ?? new Uint8Array(0));
  while (reader.remaining > 0) touches.push(SessionTouch.read(reader));
  return touches;
}

export function encodeSessionTouches(touches: readonly SessionTouch[]): Uint8Array {
  return encode(vector(SessionTouch), touches).subarray(4);
}

/** @alias */
export const RevalidateRequest = SessionTouch;
export type RevalidateRequest = SessionTouch;
export const RevalidateReply = record({ sessionId: long, valid: bool });
export type RevalidateReply = Infer<typeof RevalidateReply>;

/** The data of ACKEPOCH and of LEADERINFO: one int. */
export function encodeInt(value: number): Uint8Array {
  return encode(int, value);
}

/**
 * Decodes the data of a packet as a single value.
 *
 * @throws ProtocolError if the data is missing or malformed
 */
export function packetData<T>(codec: Codec<T>, { type, data }: BorrowedPacket): Borrowed<T> {
  if (data === null) throw new ProtocolError(`${quorumPacketName(type)} without data`);
  return decode(codec, data);
}

/** A copy that owns its data. The data of a received packet is borrowed from the connection's buffer. */
export function copyOfPacket(packet: BorrowedPacket): QuorumPacket {
  const { data } = packet;
  return { ...packet, data: data === null ? null : copyOf(data, 0, data.length) };
}
