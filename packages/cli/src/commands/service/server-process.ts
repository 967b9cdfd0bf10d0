// A server as a process that outlives this one. Whether it runs is told by the lock on its data directory, which cannot be stale.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, readFileSync } from "node:fs";
import { mkdir, open } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as wait } from "node:timers/promises";
import { FileMode, holderOf } from "@vivarium/core/runtime";

const LOOK_AGAIN_MS = 50;

/** The process that serves from this directory. */
export async function serverIn(dataDir: string): Promise<number | undefined> {
  const found = await holderOf(dataDir);
  return found?.holder.startsWith("vivarium server") ? found.pid : undefined;
}

/**
 * Resolves when it has read its data and listens, or has ended instead. What it says beside its log is in `logDir`/vivarium.out.
 * @param words for Node.js
 */
export async function startInBackground(
  words: readonly string[],
  logDir: string,
): Promise<{ pid: number } | { exitCode: number; said: string }> {
  await mkdir(logDir, { recursive: true, mode: FileMode.directory });
  const path = join(logDir, "vivarium.out");
  const out = await open(path, "a", FileMode.file);
  try {
    const { size } = await out.stat();
    const child = spawn(process.execPath, words, { detached: true, stdio: ["ignore", "ignore", out.fd, "ipc"] });
    const [outcome] = await Promise.race([once(child, "message"), once(child, "exit")]);
    if (outcome !== "ready")
      return { exitCode: outcome || 1, said: await text(createReadStream(path, { start: size })) };
    child.disconnect();
    child.unref();
    return { pid: child.pid as number };
  } finally {
    await out.close();
  }
}

export async function hasEndedWithin(pid: number, timeoutMs: number): Promise<boolean> {
  for (let waitedMs = 0; isRunning(pid); waitedMs += LOOK_AGAIN_MS) {
    if (waitedMs > timeoutMs) return false;
    await wait(LOOK_AGAIN_MS);
  }
  return true;
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // In a container whose first process collects no children, one that has ended keeps its number.
    return process.platform !== "linux" || !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
