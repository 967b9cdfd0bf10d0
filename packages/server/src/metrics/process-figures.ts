/** What the operating system says of this process; -1 where it says nothing. */
import { readdirSync } from "node:fs";
import process from "node:process";

export function openFiles(): number {
  try {
    return readdirSync("/proc/self/fd").length;
  } catch {
    // Not on this platform.
    return -1;
  }
}

export function residentBytes(): number {
  return process.memoryUsage.rss();
}
