/** The identity of a cluster's history, as members exchange and store it. See docs/operations/repair.md#diverged-histories. */
import { bool, type Codec, type Infer, number, ProtocolError, record, ustring } from "../jute/index.ts";
import type { Zxid } from "./zxid.ts";

/**
 * Where a cluster's transaction history began: at a bootstrap of empty servers, or at `vivarium recover` or `vivarium
 * restore`.
 */
export interface HistoryOrigin {
  /** The last transaction taken over from the previous history; 0 for a bootstrap. */
  readonly baseZxid: Zxid;
  /**
   * The first epoch of this history. Transactions after `baseZxid` and before this epoch belong to a different history.
   */
  readonly epoch: number;
}

export interface ClusterId {
  /** 32 lowercase hexadecimal digits. */
  readonly id: string;
  /**
   * Whether the ID is final. A provisional ID has been proposed by a leader, and a later leader may replace it. Only two
   * confirmed IDs are ever compared.
   */
  readonly isConfirmed: boolean;
  /** Where the history began. Null if the cluster already had data when it was assigned the ID. */
  readonly origin: HistoryOrigin | null;
}

/** The length of an ID before it is written in hexadecimal. */
export const CLUSTER_ID_BYTES = 16;

/** Formats the first {@link CLUSTER_ID_BYTES} of `bytes` as an ID. */
export function formatClusterId(bytes: Uint8Array): string {
  return Array.from(bytes.subarray(0, CLUSTER_ID_BYTES), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

export const ClusterId: Codec<ClusterId> = {
  write(writer, { id, isConfirmed, origin }) {
    writer.ustring(id);
    writer.bool(isConfirmed);
    writer.bool(origin !== null);
    if (origin === null) return;
    writer.number(origin.baseZxid);
    writer.int(origin.epoch);
  },
  read(reader) {
    const id = reader.ustring();
    if (!/^[0-9a-f]{32}$/.test(id)) throw new ProtocolError("invalid cluster ID: expected 32 hexadecimal digits");
    const isConfirmed = reader.bool();
    const origin = reader.bool() ? { baseZxid: reader.number(), epoch: reader.int() } : null;
    return { id, isConfirmed, origin };
  },
};

/** Identifies one transaction. */
export interface TxnMark {
  readonly zxid: Zxid;
  /** Two members with different values at one zxid have different histories. */
  readonly stableChecksum: number;
}

/**
 * The leader's latest transaction at or before a learner's last zxid. The learner compares its log with the leader's at
 * this point.
 */
export interface CommonPoint {
  readonly zxid: Zxid;
  /** The transaction's {@link TxnMark.stableChecksum}. Null if the transaction is no longer in the log. */
  readonly checksum: number | null;
  /** Whether the leader is certain that it has no transaction between this zxid and the learner's last zxid. */
  readonly isLast: boolean;
}

const nullableInt: Codec<number | null> = {
  write(writer, value) {
    writer.bool(value !== null);
    if (value !== null) writer.int(value);
  },
  read: (reader) => (reader.bool() ? reader.int() : null),
};

export const CommonPoint: Codec<CommonPoint> = record({ zxid: number, checksum: nullableInt, isLast: bool });

/** The reason why a leader refuses a learner. */
export const Refusal = record({
  /** A phrase whose subject is the learner, such as "has cluster ID …". */
  reason: ustring,
  /** Whether the refusal is permanent. If so, the learner records it and stops voting. */
  isFinal: bool,
});
export type Refusal = Infer<typeof Refusal>;

/**
 * A permanent refusal that a learner recorded earlier. The learner reports it to the next leader that it connects to.
 */
export const EarlierRefusal = record({ reason: ustring, lastChecksum: nullableInt });
