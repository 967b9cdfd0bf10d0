/** The messages of a digest comparison between members; see docs/operations/digests.md. */
import { encode, type Infer, int, long, number, record, vector } from "../jute/index.ts";
import { type QuorumPacket, QuorumPacketType, quorumPacket } from "./quorum-packet.ts";
import type { Zxid } from "./zxid.ts";

/** The steps of a digest comparison. A receiver ignores kinds that it does not know. */
export const DigestMessageKind = {
  /** To the leader: the sender has an active digest mismatch alarm and requests a comparison. */
  request: 1,
  /** From the leader: recompute the digest at the packet's zxid. */
  start: 2,
  /** To the leader: the sender's own report, or no report if it has no digest at that zxid. */
  report: 3,
  /** From the leader: the reports that it collected. Each member evaluates them independently. */
  results: 4,
} as const;
export type DigestMessageKind = (typeof DigestMessageKind)[keyof typeof DigestMessageKind];

/** The digest that one member recomputed. */
export const DigestReport = record({ serverId: number, digest: long });
export type DigestReport = Infer<typeof DigestReport>;

/** The data of a DIGEST packet. */
export const DigestMessage = record({ kind: int, reports: vector(DigestReport) });

/** Builds a DIGEST packet. */
export function digestPacket(kind: DigestMessageKind, zxid: Zxid, reports: readonly DigestReport[] = []): QuorumPacket {
  return quorumPacket(QuorumPacketType.DIGEST, zxid, encode(DigestMessage, { kind, reports: [...reports] }));
}
