/**
 * Storage faults: ways in which a disk, a file system or an operator can damage a file that was written and synced
 * correctly.
 */
import { basename, dirname } from "node:path";
import type { Zxid } from "@vivarium/core/protocol";
import { readWatermark, scanLogFile } from "@vivarium/server/internal/storage";
import { type Files, offlineDisk } from "../environment/offline-disk.ts";
import type { Rng } from "../environment/rng.ts";

export interface FileDamage {
  readonly path: string;
  /** The file's contents after the damage, or null if the file is deleted. */
  readonly content: Uint8Array | null;
  /** A description for traces, such as "bit 3 of byte 17 flipped in log.1". */
  readonly description: string;
  /** Set if no power failure can leave a file like that. */
  readonly isBitFlip?: true;
}

const SECTOR_BYTES = 512;
/** The combined size of a log record's checksum, length and end mark. */
const RECORD_OVERHEAD_BYTES = 13;

type Corruption = (content: Uint8Array, offset: number, rng: Rng) => Omit<FileDamage, "path">;

const flipBit: Corruption = (original, offset, rng) => {
  const bit = rng.int(8);
  const content = original.with(offset, (original[offset] as number) ^ (1 << bit));
  return { content, description: `bit ${bit} of byte ${offset} flipped in`, isBitFlip: true };
};

const zeroSector: Corruption = (original, within) => {
  const offset = within - (within % SECTOR_BYTES);
  const content = original.slice().fill(0, offset, offset + SECTOR_BYTES);
  return {
    content,
    description: `the sector at ${offset} zeroed in`,
  };
};

const loseTail: Corruption = (original, within) => {
  const offset = within - (within % SECTOR_BYTES);
  return { content: original.slice(0, offset), description: `the sectors from ${offset} on lost in` };
};

const loseFile: Corruption = () => ({ content: null, description: "no" });

const CORRUPTIONS = [flipBit, zeroSector, loseTail, loseFile];

export const DATA_FILE = /^\/(data|logs)\/version-2\/[^/]+(?<!\.tmp)$/;
export const LOG = /\/log\.[0-9a-f]+$/;
export const SNAPSHOT = /\/snapshot\.[0-9a-f]+(\.\w+)?$/;

/** Chooses a file of a data directory and a way to damage it. Returns null if there is no file of the chosen kind. */
export function drawDamage(rng: Rng, files: Files): FileDamage | null {
  const paths = [...files.keys()].filter((path) => DATA_FILE.test(path));
  const logs = logsOf(files);
  const snapshots = snapshotsOf(files);
  const metadata = paths.filter((path) => !LOG.test(path) && !SNAPSHOT.test(path));
  // Favor the newest files, because recovery depends on them. After a SNAP sync, the newest snapshot is the only copy
  // of part of the history.
  const candidates = rng.pick([
    logs,
    logs.slice(0, 2),
    snapshots,
    snapshots.slice(0, 1),
    snapshots.slice(0, 1),
    metadata,
  ]);
  if (candidates.length === 0) return null;
  const path = rng.pick(candidates);
  const original = files.get(path) as Uint8Array;
  const usedBytes = usedPart(original).length;
  const corrupt = usedBytes === 0 ? loseFile : rng.pick(CORRUPTIONS);
  const { description, ...damage } = corrupt(original, rng.int(Math.max(usedBytes, 1)), rng);
  return { ...damage, path, description: `${description} ${basename(path)}` };
}

/** Flips a bit in the last intact record of the log. Returns null if there is no record. */
export async function corruptLastRecord(rng: Rng, files: Files): Promise<FileDamage | null> {
  const disk = offlineDisk(files);
  for (const path of logsOf(files)) {
    const last = { start: 0, bytes: 0 };
    await scanLogFile(await disk.open(path, "read"), (entry, _zxid, start) => {
      Object.assign(last, { start, bytes: RECORD_OVERHEAD_BYTES + entry.remaining });
      return true;
    });
    if (last.bytes === 0) continue;
    const { description, ...damage } = flipBit(files.get(path) as Uint8Array, last.start + rng.int(last.bytes), rng);
    return { ...damage, path, description: `${description} ${basename(path)}` };
  }
  return null;
}

/**
 * Whether the damage affects a log record beyond the watermark, the zxid up to which the server has recorded that its
 * log is durable. After an unclean stop, recovery truncates such a record. It cannot distinguish a lost sector there from
 * a torn write, but a flipped bit must restrict a member's vote.
 *
 * @param files The files before the damage.
 */
export async function isBeyondWatermark({ path, content }: FileDamage, files: Files): Promise<boolean> {
  if (!LOG.test(path)) return false;
  const disk = offlineDisk(files);
  const { watermark } = await readWatermark(disk, { logs: dirname(path), snapshots: dirname(path) });
  const original = files.get(path) as Uint8Array;
  let isBeyond = false;
  // The file header counts as part of the first record.
  let from = 0;
  await scanLogFile(await disk.open(path, "read"), (entry, zxid, start) => {
    const to = start + RECORD_OVERHEAD_BYTES + entry.remaining;
    const isTouched = content === null || Buffer.compare(content.subarray(from, to), original.subarray(from, to)) !== 0;
    isBeyond = isTouched && zxid > (watermark?.zxid ?? -1);
    from = to;
    return !isBeyond;
  });
  return isBeyond;
}

/**
 * Whether the damage turns an epoch file into another number that the watermark does not contradict.
 *
 * @param files The files before the damage.
 */
export async function leavesPlausibleEpoch({ path, content }: FileDamage, files: Files): Promise<boolean> {
  const name = basename(path);
  if (name !== "currentEpoch" && name !== "acceptedEpoch") return false;
  const text = Buffer.from(content ?? []).toString("latin1");
  const { watermark } = await readWatermark(offlineDisk(files), { logs: dirname(path), snapshots: dirname(path) });
  return /^\d+$/.test(text) && Number(text) >= (watermark?.[name] ?? 0);
}

/** The paths of the log files, newest first. */
export function logsOf(files: Files): string[] {
  return newestFirst([...files.keys()].filter((path) => DATA_FILE.test(path) && LOG.test(path)));
}

/** The paths of the snapshot files, newest first. */
export function snapshotsOf(files: Files): string[] {
  return newestFirst([...files.keys()].filter((path) => DATA_FILE.test(path) && SNAPSHOT.test(path)));
}

/** The zxid in the name of a log or snapshot file. */
export function zxidInName(path: string): Zxid {
  return Number.parseInt(basename(path).split(".")[1] as string, 16);
}

/** The content without the preallocated zeros at its end. */
export function usedPart(content: Uint8Array): Uint8Array {
  return content.subarray(0, content.findLastIndex((byte) => byte !== 0) + 1);
}

function newestFirst(paths: readonly string[]): string[] {
  return paths.toSorted((a, b) => zxidInName(b) - zxidInName(a));
}
