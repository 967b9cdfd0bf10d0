/** The file that keeps a digest alarm across restarts. Format: `key=value` lines. */
import { join } from "node:path";
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { readSmallFile, writeFileAtomically } from "./atomic-file.ts";
import { storageErrorFrom } from "./storage-error.ts";

/** The name of the file, beside the snapshots, that exists while a digest alarm is open. Apache ignores it. */
export const DIGEST_ALARM_FILE = "digestAlarm";

const STATES = ["mismatch", "disputed", "quarantined"] as const;
const CAUSES = ["quorum", "gap"] as const;

/**
 * An unresolved digest mismatch. It is kept on disk because a later snapshot would hide the mismatch from the next
 * start.
 */
export interface DigestAlarmRecord {
  /**
   * - `mismatch`: the tree did not match the digest in a transaction or snapshot.
   * - `disputed`: another member recomputed a different digest, and no quorum agreed on either.
   * - `quarantined`: the tree is known to be wrong. The server must not serve or vote.
   */
  readonly state: (typeof STATES)[number];
  /** The reason for a quarantine: a quorum agreed on a different digest, or the replay crossed a gap in the log. */
  readonly cause?: (typeof CAUSES)[number] | undefined;
  /** Where the difference was found. */
  readonly zxid: Zxid;
}

/**
 * Reads the alarm of a snapshot directory; null if there is none. A file that cannot be parsed may have recorded a
 * quarantine, so it counts as one.
 * @throws StorageError
 */
export async function readDigestAlarm(disk: Disk, directory: string): Promise<DigestAlarmRecord | null> {
  const text = await readSmallFile(disk, join(directory, DIGEST_ALARM_FILE));
  if (text === null) return null;
  const [, state, hex = "0", cause] = /^state=(\w+)\nzxid=0x([0-9a-f]{1,14})\n(?:cause=(\w+)\n)?$/.exec(text) ?? [];
  return {
    state: STATES.find((candidate) => candidate === state) ?? "quarantined",
    cause: CAUSES.find((candidate) => candidate === cause),
    zxid: Number.parseInt(hex, 16),
  };
}

/** Describes an alarm, as a sentence without a full stop. */
export function digestAlarmText({ state, cause, zxid }: DigestAlarmRecord): string {
  const at = `at zxid 0x${zxidHex(zxid)}`;
  if (state === "mismatch") return `the tree did not match the digest in the log ${at}`;
  if (state === "disputed") return `another member had a different digest ${at}`;
  if (cause === "quorum") return `it is quarantined because a quorum agreed on a different digest ${at}`;
  if (cause === "gap") return `it is quarantined because its replay crossed a gap in the log ${at}`;
  return `it is quarantined because its ${DIGEST_ALARM_FILE} file is invalid`;
}

/** Durably writes the alarm of a snapshot directory, or removes it if `alarm` is null. @throws StorageError */
export async function writeDigestAlarm(disk: Disk, directory: string, alarm: DigestAlarmRecord | null): Promise<void> {
  const path = join(directory, DIGEST_ALARM_FILE);
  if (alarm !== null) {
    const cause = alarm.cause === undefined ? "" : `cause=${alarm.cause}\n`;
    return writeFileAtomically(disk, path, `state=${alarm.state}\nzxid=0x${zxidHex(alarm.zxid)}\n${cause}`);
  }
  try {
    if ((await disk.stat(path)) === null) return;
    await disk.unlink(path);
    await disk.syncDirectory(directory);
  } catch (error) {
    throw storageErrorFrom(error, path, "removing");
  }
}
