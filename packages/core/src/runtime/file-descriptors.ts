/**
 * How many files and sockets this process may have open. Whoever fills them with connections would keep it from opening
 * its own files, so listeners refuse connections before that.
 */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";

/** The soft limit of this process, which Node.js has raised to the hard one; -1 where the system does not say. */
export function maxOpenFiles(): number {
  try {
    const limit = /^Max open files +([0-9]+) /m.exec(readFileSync("/proc/self/limits", "utf8"));
    return limit === null ? -1 : Number(limit[1]);
  } catch {
    // Not on this platform.
    return -1;
  }
}

/** Where fewer may be open than this, proportionally fewer stay free; and never more than half of all. */
const FEW_FILES = 256;

/**
 * Up to which descriptor connections may come, if so many are to stay free. The system gives the lowest number that is
 * free, so that the number of a new one tells how many are taken, by whatever part of the process.
 */
export function lastDescriptorFor(spareDescriptors: number): number {
  const limit = maxOpenFiles();
  if (limit === -1 || spareDescriptors === 0) return Number.POSITIVE_INFINITY;
  const spare = spareDescriptors * Math.min(1, limit / FEW_FILES);
  return limit - 1 - Math.floor(Math.min(spare, limit / 2));
}

/** The descriptor of an accepted socket; -1 where it has none, as on Windows. */
export function descriptorOf(socket: Socket): number {
  const { _handle: handle } = socket as Socket & { _handle?: { fd?: number } | null };
  return handle?.fd ?? -1;
}
