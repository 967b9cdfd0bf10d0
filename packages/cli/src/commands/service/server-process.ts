// Manages a server process that outlives this one. A running server is detected by the lock on its data directory,
// which, unlike a PID file, cannot be stale.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, readFileSync } from "node:fs";
import { mkdir, open } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as wait } from "node:timers/promises";
import { FileMode, holderOf } from "@vivarium/core/runtime";

const POLL_INTERVAL_MS = 50;

/** Returns the PID of the server that uses this directory, if any. */
export async function serverPidFor(dataDir: string): Promise<number | undefined> {
  const lockHolder = await holderOf(dataDir);
  return lockHolder?.holder.startsWith("vivarium server") ? lockHolder.pid : undefined;
}

/**
 * Starts a detached server. Resolves when it has loaded its data and is listening, or has exited. Its standard error
 * goes to vivarium.out in `logDir`.
 *
 * @param args the arguments for Node.js
 */
export async function startInBackground(
  args: readonly string[],
  logDir: string,
): Promise<{ pid: number } | { exitCode: number; output: string }> {
  await mkdir(logDir, { recursive: true, mode: FileMode.directory });
  const path = join(logDir, "vivarium.out");
  const out = await open(path, "a", FileMode.file);
  try {
    const { size } = await out.stat();
    const child = spawn(process.execPath, args, {
      detached: true,
      windowsHide: true,
      stdio: ["ignore", "ignore", out.fd, "ipc"],
    });
    const [outcome] = await Promise.race([once(child, "message"), once(child, "exit")]);
    if (outcome !== "ready")
      return { exitCode: outcome || 1, output: await text(createReadStream(path, { start: size })) };
    child.disconnect();
    child.unref();
    return { pid: child.pid as number };
  } finally {
    await out.close();
  }
}

export async function hasExitedWithin(pid: number, timeoutMs: number): Promise<boolean> {
  for (let waitedMs = 0; isRunning(pid); waitedMs += POLL_INTERVAL_MS) {
    if (waitedMs > timeoutMs) return false;
    await wait(POLL_INTERVAL_MS);
  }
  return true;
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // In a container whose init process does not reap children, an exited process remains as a zombie.
    return process.platform !== "linux" || !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** How long a command waits for a server to exit: a minute, or longer if the server may drain its clients for longer. */
export function stopWithinMs(shutdownTimeoutMs = 0): number {
  return Math.max(60_000, shutdownTimeoutMs + 5000);
}
