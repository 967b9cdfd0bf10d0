/**
 * Vivarium's extension of the messages between servers. It follows the standard data of FOLLOWERINFO, OBSERVERINFO,
 * LEADERINFO and election notifications, where Apache ZooKeeper ignores extra bytes. Between Vivarium servers, it can
 * also be the data of SNAP and TRUNC.
 *
 *   standard data | "VIVA" | int capabilities | (int tag | int length | bytes)…
 *
 * A reader skips unknown tags and extra bytes at the end of a field, so both can be added without a new protocol version.
 * Send anything else that is not standard only to a peer that has announced the capability for it.
 */
import {
  type BorrowedBytes,
  bool,
  type Codec,
  type Infer,
  int,
  number,
  Reader,
  record,
  ustring,
  Writer,
} from "../jute/index.ts";
import { ClusterId, CommonPoint, EarlierRefusal, Refusal } from "./cluster-id.ts";

/** Bits of {@link QuorumExtension.capabilities}. Never reuse a bit. */
export const Capability = {
  /** The server stores the cluster ID, and compares its transaction history with the leader's when it joins. */
  clusterIdentity: 1 << 0,
  // Bits 1 and 2 are retired.
  /**
   * As an observer, the server logs and acknowledges proposals if its leader sends any, so that it can be promoted to a
   * voter.
   */
  observerPromotion: 1 << 3,
  /** The server understands HANDOVER packets. */
  leadershipTransfer: 1 << 4,
  /**
   * The server has the protocol extensions enabled. From a leader or observer master, it means that learners may forward
   * extended writes and write streams.
   */
  protocolExtensions: 1 << 5,
  /**
   * The server understands that an ACK or a COMMIT also covers all earlier proposals. If both ends of a connection
   * announce it, one packet acknowledges or commits a batch.
   */
  cumulativePackets: 1 << 6,
  // Bits 7 and 8 are retired.
  /** The server has `fastFailover` enabled. As a leader it sends HEARTBEAT, and adds syncLimit to each session. */
  fastFailover: 1 << 9,
  /**
   * The server holds client connections across a leader change, and understands DRAIN. As a leader, it logs every
   * resumption of a session. From an observer master, it means that the leader has it too.
   */
  heldConnections: 1 << 10,
  /**
   * The server has `earlyCommits` enabled. As a follower, it understands DURABLE, and commits what is durable both there
   * and on the leader. It counts only together with `cumulativePackets`.
   */
  earlyCommits: 1 << 11,
  /**
   * As a learner, the server answers no read on a resumed connection until it has applied the zxid of the reply to
   * REVALIDATE. That reply may therefore precede the commit of that zxid.
   */
  earlyResumptions: 1 << 12,
  /** The server reads the TLS port in a server line, and stops instead of acknowledging a membership that it cannot read. */
  secureClientPorts: 1 << 13,
  /** The server has `reconfigEnabled`. Only a server with `secureClientPorts` reports this. */
  reconfiguration: 1 << 14,
  /** The server enforces the boundaries and limits of tenants. */
  tenants: 1 << 15,
} as const;

/** The optional fields. Never reuse a tag. */
const FIELDS = {
  clusterId: { tag: 1, codec: ClusterId },
  /**
   * From a learner: the values that it will send in ACKEPOCH, so that the leader can check them before choosing the
   * epoch. In the reply to `wantsReply`, and with `isRestricted` or `isNew`: how far the sender's data reaches, even if it abstains.
   */
  history: { tag: 2, codec: record({ currentEpoch: int, lastZxid: number }) },
  /** From a learner: a permanent refusal that it received from an earlier leader. */
  refused: { tag: 3, codec: EarlierRefusal },
  /** From a leader: the transaction at which the learner must compare its log with the leader's. */
  commonPoint: { tag: 4, codec: CommonPoint },
  /** From a leader: whether a quorum already follows it. In a notification: the sender is under repair, so it had data. */
  isEstablished: { tag: 5, codec: bool },
  /** From a leader: why it refuses the learner. The LEADERINFO packet that carries this field has epoch 0. */
  refusal: { tag: 6, codec: Refusal },
  /** From a leader: the generated secret from which session passwords are derived. */
  sessionSecret: { tag: 9, codec: ustring },
  /** In a notification: the sender's server ID. It shows whether a connection has reached the intended server. */
  serverId: { tag: 10, codec: number },
  /** In a notification: the sender asks for a notification in return, even if no election is in progress. */
  wantsReply: { tag: 11, codec: bool },
  /** In a notification: the sender's disk is stalled. */
  isDiskStalled: { tag: 14, codec: bool },
  /** In a notification from a leader or observer master: whether the recipient is connected to it as a learner. */
  hasLearner: { tag: 15, codec: bool },
  /** In a notification: the sender is in a long synchronous step, and may be silent on its quorum connections. */
  isBusy: { tag: 16, codec: bool },
  /** In a notification: the sender may have lost writes, and votes with `history` if all other voters take part. */
  isRestricted: { tag: 17, codec: bool },
  /** In SNAP and TRUNC: the zxid of the sender's open digest alarm. */
  digestAlarmZxid: { tag: 18, codec: number },
  /** In a notification: nothing has arrived from the sender's leader for the short timeout of `fastFailover`. */
  isLeaderSilent: { tag: 19, codec: bool },
  /** In a notification: like `isRestricted`, but the sender is empty and knows of no existing cluster. */
  isNew: { tag: 20, codec: bool },
  /** In a notification: the sender drains its clients before it stops. It votes, but should not be named as a successor. */
  isStopping: { tag: 21, codec: bool },
} as const;

type FieldName = keyof typeof FIELDS;

export type QuorumExtension = { readonly capabilities: number } & {
  readonly [Name in FieldName]?: Infer<(typeof FIELDS)[Name]["codec"]> | undefined;
};

/** Every capability of this version. */
export const OWN_CAPABILITIES = Object.values(Capability).reduce((all: number, bit) => all | bit, 0);

/** The capabilities that a server with these settings announces. */
export function ownCapabilities(settings: {
  extensionsEnabled: boolean;
  fastFailover: boolean;
  connectionHoldMs: number;
  earlyCommits: boolean;
  reconfigEnabled: boolean;
}): number {
  const withoutExtensions = settings.extensionsEnabled ? 0 : Capability.protocolExtensions;
  const withoutFailover = settings.fastFailover ? 0 : Capability.fastFailover;
  const withoutHold = settings.connectionHoldMs > 0 ? 0 : Capability.heldConnections;
  const withoutEarlyCommits = settings.earlyCommits ? 0 : Capability.earlyCommits;
  const withoutReconfig = settings.reconfigEnabled ? 0 : Capability.reconfiguration;
  const disabled = withoutExtensions | withoutFailover | withoutHold | withoutEarlyCommits | withoutReconfig;
  return OWN_CAPABILITIES & ~disabled;
}

/** The ASCII bytes "VIVA", which mark the start of the extension. */
const MAGIC = 0x5649_5641;
const HEADER_BYTES = 8;

const fields = Object.entries(FIELDS) as [FieldName, { tag: number; codec: Codec<unknown> }][];

/** Whether a peer has announced a capability. `extension` is null for a peer that sent none. */
export function hasCapability(extension: QuorumExtension | null | undefined, capability: number): boolean {
  return ((extension?.capabilities ?? 0) & capability) !== 0;
}

/** Returns `data` followed by the extension, or `data` itself if there is none. */
export function withExtension(data: Uint8Array, extension: QuorumExtension | undefined): Uint8Array {
  if (extension === undefined) return data;
  const writer = new Writer();
  const at = writer.claim(data.length);
  writer.bytes.set(data, at);
  writer.int(MAGIC);
  writer.int(extension.capabilities);
  for (const [name, { tag, codec }] of fields) {
    const value = extension[name];
    if (value === undefined) continue;
    writer.int(tag);
    const sizeAt = writer.claim(4);
    codec.write(writer, value);
    writer.setSize(sizeAt);
  }
  return writer.copy();
}

/**
 * Reads the extension that follows the standard data. The result shares no memory with `data`.
 *
 * @param offset the length of the standard data
 * @returns null if the sender added none
 * @throws ProtocolError if it is malformed
 */
export function readExtension(data: BorrowedBytes | null, offset: number): QuorumExtension | null {
  if (data === null || data.length < offset + HEADER_BYTES) return null;
  // No field contains bytes, so no view of `data` leaves this function.
  const reader = new Reader(data as Uint8Array, offset);
  if (reader.int() !== MAGIC) return null;
  const extension: { capabilities: number } & Record<string, unknown> = { capabilities: reader.int() };
  while (reader.remaining > 0) {
    const tag = reader.int();
    const bytes = reader.bufferView();
    const field = fields.find(([, known]) => known.tag === tag);
    if (field !== undefined && bytes !== null) extension[field[0]] = field[1].codec.read(new Reader(bytes));
  }
  return extension;
}

/** The extension in the data of FOLLOWERINFO or OBSERVERINFO, after the 20 bytes of LearnerInfo. */
export function readLearnerExtension(data: BorrowedBytes | null): QuorumExtension | null {
  return readExtension(data, 20);
}

/** The extension in the data of LEADERINFO, after the 4 bytes of the protocol version. */
export function readLeaderExtension(data: BorrowedBytes | null): QuorumExtension | null {
  return readExtension(data, 4);
}
