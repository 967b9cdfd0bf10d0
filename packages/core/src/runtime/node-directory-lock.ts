/**
 * Locks a data directory for one process. The operating system holds the lock, so a killed process leaves no stale
 * lock.
 *
 * Linux uses two locks. An flock on the directory works across network and PID namespaces, and therefore between
 * containers. A listening socket in the abstract namespace, named after the directory's device, inode and birth time,
 * works within one network namespace: it also works where flock is unavailable, and `holderOf` can test it without taking
 * it. macOS opens the lock file with an exclusive flag that libuv passes through. Windows uses a named pipe in place of
 * the socket, because no other process could read a file that is opened exclusively there.
 *
 * The file vivarium.lock only describes the holder, so the lock also works on a full disk. Apache ZooKeeper ignores it.
 */
import { once } from "node:events";
import fs from "node:fs";
import { open, readFile, stat, unlink, writeFile } from "node:fs/promises";
import net from "node:net";
import path from "node:path";
import { DirectoryLockedError, type DiskLock, isDiskFull } from "./disk.ts";
import { FileMode } from "./file-modes.ts";
import { flockDirectory } from "./node-flock.ts";

export const LOCK_FILE = "vivarium.lock";

/** The `open` flags that take an exclusive lock, by platform: O_EXLOCK with O_NONBLOCK. */
const EXCLUSIVE: Partial<Record<NodeJS.Platform, number>> = {
  darwin: 0x20 | 0x4,
  freebsd: 0x20 | 0x4,
};

/**
 * Locks a directory for this process.
 *
 * @param flockProgram see `flockDirectory`
 * @throws DirectoryLockedError if the directory is already locked
 */
export async function lockDirectory(
  directory: string,
  holder: string,
  flockProgram?: string,
  platform = process.platform,
): Promise<DiskLock> {
  const file = path.join(directory, LOCK_FILE);
  const text = `process ${process.pid}: ${holder}`;
  const exclusive = EXCLUSIVE[platform];
  try {
    if (platform === "win32") return await lockBySocket(await socketName(directory, platform), file, text);
    return exclusive === undefined
      ? await lockByFlockAndSocket(directory, file, text, flockProgram)
      : await lockByFlag(file, exclusive, text);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code !== "EADDRINUSE" && code !== "EAGAIN" && code !== "EWOULDBLOCK" && code !== "EBUSY") throw error;
    throw await directoryLockedError(directory, file);
  }
}

async function directoryLockedError(directory: string, file: string): Promise<DirectoryLockedError> {
  const holderText = await readFile(file, "utf8").catch(() => "");
  return new DirectoryLockedError(directory, holderText.trim() || "another process");
}

async function lockByFlockAndSocket(
  directory: string,
  file: string,
  text: string,
  program?: string,
): Promise<DiskLock> {
  const name = await socketName(directory, "linux");
  const flock = await flockDirectory(directory, program);
  if (flock.kind === "in use") throw await directoryLockedError(directory, file);
  if (flock.kind === "unavailable") {
    const warning = `${directory}: the lock does not exclude servers in other containers or network namespaces, because flock failed (${flock.reason}). Install util-linux or BusyBox, and use a file system that supports flock.`;
    return { ...(await lockBySocket(name, file, text)), warning };
  }
  try {
    const socket = await lockBySocket(name, file, text);
    return { ...socket, release: () => socket.release().finally(flock.release) };
  } catch (error) {
    await flock.release();
    throw error;
  }
}

/**
 * Returns the process that holds a directory's lock, without taking the lock. A file left by a killed process is
 * ignored, because its PID may have been reused.
 */
export async function holderOf(
  directory: string,
  platform = process.platform,
): Promise<{ pid: number; holder: string } | undefined> {
  const file = path.join(directory, LOCK_FILE);
  const exclusive = EXCLUSIVE[platform];
  try {
    const [, pid, holder = ""] = /^process (\d+): (.*)/.exec(await readFile(file, "utf8")) ?? [];
    const isHeld =
      exclusive === undefined
        ? await isListenedOn(await socketName(directory, platform))
        : await isOpened(file, exclusive);
    return isHeld && pid !== undefined ? { pid: Number(pid), holder } : undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

async function isListenedOn(name: string): Promise<boolean> {
  const socket = net.connect(name);
  // EAGAIN means that the holder is paused and its listen backlog is full.
  const isListening = await once(socket, "connect").then(
    () => true,
    ({ code }) => code === "EAGAIN",
  );
  socket.destroy();
  return isListening;
}

function isOpened(file: string, exclusive: number): Promise<boolean> {
  return open(file, fs.constants.O_RDONLY | exclusive).then(
    (handle) => handle.close().then(() => false),
    () => true,
  );
}

async function socketName(directory: string, platform: NodeJS.Platform): Promise<string> {
  const { dev, ino, birthtimeNs } = await stat(directory, { bigint: true });
  if (platform === "win32") return `\\\\.\\pipe\\vivarium-lock-${dev}-${ino}-${birthtimeNs}`;
  return `\0vivarium/${dev}/${ino}/${birthtimeNs}`;
}

async function lockBySocket(name: string, file: string, text: string): Promise<DiskLock> {
  const server = net.createServer((socket) => socket.on("error", () => {}).end(text));
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    // Exclusive: otherwise the workers of a node:cluster would share one socket.
    server.listen({ path: name, exclusive: true }, resolve);
  });
  server.unref();
  const recordHolder = () => writeFile(file, `${text}\n`, { mode: FileMode.file }).catch(ignoreFullDisk);
  try {
    await recordHolder();
  } catch (error) {
    server.close();
    throw error;
  }
  return {
    recordHolder,
    async release() {
      await unlink(file).catch(() => {});
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

async function lockByFlag(file: string, exclusive: number, text: string): Promise<DiskLock> {
  const handle = await open(file, fs.constants.O_RDWR | fs.constants.O_CREAT | exclusive, FileMode.file);
  await handle.truncate(0);
  const recordHolder = () => handle.write(`${text}\n`, 0).then(() => {}, ignoreFullDisk);
  await recordHolder();
  return {
    recordHolder,
    async release() {
      await handle.close();
    },
  };
}

function ignoreFullDisk(error: unknown): void {
  if (!isDiskFull(error)) throw error;
}
