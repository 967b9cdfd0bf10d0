/**
 * The limit on open files and sockets. A flood of connections could stop the process from opening its data files, so
 * listeners refuse connections before the limit is reached.
 */
import { closeSync, openSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { devNull } from "node:os";
import { descriptorOf } from "./node-internals.ts";

/** Returns this process's soft limit on open files, which Node.js raises to the hard limit, or -1 if it is unknown. */
export function maxOpenFiles(): number {
  try {
    const limit = /^Max open files +([0-9]+) /m.exec(readFileSync("/proc/self/limits", "utf8"));
    return limit === null ? -1 : Number(limit[1]);
  } catch {
    // This platform has no /proc.
    return -1;
  }
}

/**
 * The open-file limit below which proportionally fewer descriptors are reserved. At most half of the limit is ever
 * reserved.
 */
const LOW_LIMIT = 256;

/**
 * Returns the highest descriptor that a connection may have if `spareDescriptors` are to stay free. The operating
 * system assigns the lowest free number, so a new descriptor's number shows how many the process is using.
 */
export function lastDescriptorFor(spareDescriptors: number): number {
  const limit = maxOpenFiles();
  if (limit === -1 || spareDescriptors === 0) return Number.POSITIVE_INFINITY;
  const spare = spareDescriptors * Math.min(1, limit / LOW_LIMIT);
  return limit - 1 - Math.floor(Math.min(spare, limit / 2));
}

/** Whether a socket that was just accepted uses a descriptor beyond the result of {@link lastDescriptorFor}. */
export function usesSpareDescriptor(socket: Socket, lastDescriptor: number): boolean {
  if (lastDescriptor === Number.POSITIVE_INFINITY) return false;
  return (descriptorOf(socket) ?? lowestFreeDescriptor() - 1) > lastDescriptor;
}

/** Finds the lowest free descriptor by opening a file. All lower ones are in use. */
function lowestFreeDescriptor(): number {
  try {
    const fd = openSync(devNull, "r");
    closeSync(fd);
    return fd;
  } catch (error) {
    // Any other error reveals nothing about descriptors, and must not cause connections to be refused.
    return (error as NodeJS.ErrnoException).code === "EMFILE" ? Number.POSITIVE_INFINITY : 0;
  }
}
