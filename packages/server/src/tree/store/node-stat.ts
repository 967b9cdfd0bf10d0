/**
 * Serializes a node's Stat from its records. A node without an extra record (see node-record.ts) is unchanged since its
 * creation, so its Stat is determined by czxid and ctime.
 */
import type { NodeId, NodeMemory } from "./node-memory.ts";
import * as at from "./node-record.ts";
import { Kind } from "./node-record.ts";

/** The field offsets that differ between the 60-byte Stat layouts of snapshots and of digests. */
interface StatLayout {
  readonly pzxid: number;
  readonly times: number;
}
const PERSISTED: StatLayout = { pzxid: 52, times: 16 };
const DIGESTED: StatLayout = { pzxid: 16, times: 24 };

/** Writes the 68-byte Stat that clients receive. */
export function copyStat({ records, extras }: NodeMemory, id: NodeId, target: DataView, offset: number): void {
  const record = records.chunk(id);
  const r = records.start(id);
  const dataLength = record[r + at.DATA_LENGTH] as number;
  const extra = record[r + at.EXTRA] as number;
  copyLong(record, r + at.CZXID, target, offset);
  copyLong(record, r + at.CTIME, target, offset + 16);
  target.setInt32(offset + 52, Math.max(0, dataLength));
  if (extra === at.NO_EXTRA) {
    copyLong(record, r + at.CZXID, target, offset + 8);
    copyLong(record, r + at.CTIME, target, offset + 24);
    for (let i = 32; i < 52; i += 4) target.setInt32(offset + i, 0);
    target.setInt32(offset + 56, 0);
    copyLong(record, r + at.CZXID, target, offset + 60);
    return;
  }
  const fields = extras.chunk(extra);
  const f = extras.start(extra);
  const numChildren = fields[f + at.NUM_CHILDREN] as number;
  const isEphemeral = ((fields[f + at.FLAGS] as number) & at.KIND_MASK) === Kind.ephemeral;
  copyLong(fields, f + at.MZXID, target, offset + 8);
  copyLong(fields, f + at.MTIME, target, offset + 24);
  target.setInt32(offset + 32, fields[f + at.VERSION] as number);
  target.setInt32(offset + 36, 2 * (fields[f + at.CVERSION] as number) - numChildren);
  target.setInt32(offset + 40, fields[f + at.AVERSION] as number);
  target.setInt32(offset + 44, isEphemeral ? (fields[f + at.OWNER] as number) : 0);
  target.setInt32(offset + 48, isEphemeral ? (fields[f + at.OWNER + 1] as number) : 0);
  target.setInt32(offset + 56, numChildren);
  copyLong(fields, f + at.PZXID, target, offset + 60);
}

/** Writes the 60-byte StatPersisted that snapshots store. */
export function copyPersistedStat(memory: NodeMemory, id: NodeId, target: DataView, offset: number): void {
  copyStatFields(memory, id, target, offset, PERSISTED);
}

/** Writes the 60 Stat bytes that follow path and data in a node's digest. */
export function copyDigestedStat(memory: NodeMemory, id: NodeId, target: DataView): void {
  copyStatFields(memory, id, target, 0, DIGESTED);
}

function copyStatFields(
  { records, extras }: NodeMemory,
  id: NodeId,
  target: DataView,
  start: number,
  to: StatLayout,
): void {
  const pzxidAt = start + to.pzxid;
  const timesAt = start + to.times;
  const record = records.chunk(id);
  const r = records.start(id);
  const extra = record[r + at.EXTRA] as number;
  copyLong(record, r + at.CZXID, target, start);
  copyLong(record, r + at.CTIME, target, timesAt);
  if (extra === at.NO_EXTRA) {
    copyLong(record, r + at.CZXID, target, start + 8);
    copyLong(record, r + at.CTIME, target, timesAt + 8);
    for (let i = 16; i < 36; i += 4) target.setInt32(timesAt + i, 0);
    copyLong(record, r + at.CZXID, target, pzxidAt);
    return;
  }
  const fields = extras.chunk(extra);
  const f = extras.start(extra);
  copyLong(fields, f + at.MZXID, target, start + 8);
  copyLong(fields, f + at.MTIME, target, timesAt + 8);
  // Version, cversion, aversion and owner are consecutive in both layouts.
  for (let i = 0; i < 5; i++) target.setInt32(timesAt + 16 + 4 * i, fields[f + at.VERSION + i] as number);
  copyLong(fields, f + at.PZXID, target, pzxidAt);
}

/** Copies a 64-bit field in network byte order. */
function copyLong(from: Int32Array, index: number, target: DataView, offset: number): void {
  target.setInt32(offset, from[index] as number);
  target.setInt32(offset + 4, from[index + 1] as number);
}
