import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import type { CreateOptions } from "./disk.ts";
import { renameWithRetry } from "./node-rename.ts";

/**
 * The permissions of every file and directory that Vivarium creates. Snapshots, logs, backups and exports hold all data
 * regardless of its ACLs, so other users get no access. The group can read, for backup agents and log shippers. The
 * umask can only remove permissions.
 *
 * Existing files and directories keep their mode, and so does a file that is replaced.
 */
export const FileMode = {
  file: 0o640,
  directory: 0o750,
  /** The mode for keys, passwords and one user's private files. */
  secretFile: 0o600,
  secretDirectory: 0o700,
  /** The mode for the process ID file, which holds nothing private and is read by the scripts of other users. */
  publicFile: 0o644,
} as const;

const GROUP_BITS = 0o070;
const OTHER_BITS = 0o007;

/**
 * Creates an empty file and opens it for reading and writing. It never follows a symbolic link, and never reuses an
 * existing file, whose mode may be wider or which another process may have open.
 *
 * @returns the file descriptor
 * @throws EEXIST if there is something at `path`
 */
export async function createExclusively(path: string, { like, isSecret }: CreateOptions = {}): Promise<number> {
  const templateStat = like === undefined ? undefined : await stat(like).catch(ignoreMissing);
  const mode = isSecret || templateStat !== undefined ? FileMode.secretFile : FileMode.file;
  const fd = await new Promise<number>((resolve, reject) => {
    fs.open(path, "wx+", mode, (error, opened) => (error === null ? resolve(opened) : reject(error)));
  });
  if (templateStat === undefined) return fd;
  const hasGroup =
    (await changeOwner(fd, templateStat.uid, templateStat.gid)) || (await changeOwner(fd, -1, templateStat.gid));
  // If the group could not be preserved, limit the new group to the permissions that all other users had.
  const groupMode = hasGroup
    ? templateStat.mode & GROUP_BITS
    : templateStat.mode & ((templateStat.mode & OTHER_BITS) << 3);
  // Ignore errors: fchmod fails on a file system without permission bits. The file then keeps its owner-only mode.
  if (!isSecret) await new Promise((resolve) => fs.fchmod(fd, (templateStat.mode & 0o707) | groupMode, resolve));
  return fd;
}

/**
 * Replaces a file atomically: a reader sees the old content or the new, even after a power failure. The file keeps its
 * mode and, as far as this process may, its owner and group. If `path` is a symbolic link, the link is replaced, not its
 * target.
 */
export async function replaceFile(path: string, content: string | Uint8Array): Promise<void> {
  const tempPath = join(dirname(path), `.vivarium-${randomBytes(12).toString("hex")}.tmp`);
  const fd = await createExclusively(tempPath, { like: path });
  try {
    await promisify(fs.writeFile)(fd, content)
      .then(() => promisify(fs.fsync)(fd))
      .finally(() => promisify(fs.close)(fd));
    await renameWithRetry(tempPath, path);
  } catch (error) {
    await rm(tempPath, { force: true });
    throw error;
  }
}

/** Changes the owner of a file. Returns false if this process lacks permission. */
function changeOwner(fd: number, uid: number, gid: number): Promise<boolean> {
  return new Promise((resolve) => fs.fchown(fd, uid, gid, (error) => resolve(error === null)));
}

/** For `catch`: turns ENOENT into undefined, and rethrows any other error. */
export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
  return undefined;
}
