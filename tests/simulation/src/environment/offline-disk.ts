import { type Clock, MemoryDisk, SeededRandom } from "@vivarium/core/runtime";

/** File contents by absolute path. */
export type Files = ReadonlyMap<string, Uint8Array>;

const settled = Promise.resolve();

/** A clock outside the simulation: time does not advance, timers never fire, and deferred work runs as a microtask. */
export const offlineClock: Clock = {
  monotonicMs: () => 0,
  wallMs: () => 0,
  setTimer: () => ({ cancel: () => {} }),
  defer: (callback) => void settled.then(callback),
};

/**
 * A disk with a copy of `files`. Using it takes no simulated time and draws none of the simulation's random numbers.
 */
export function offlineDisk(files: Files): MemoryDisk {
  const disk = new MemoryDisk({ clock: offlineClock, random: new SeededRandom(0) });
  for (const [path, content] of files) disk.setContent(path, content);
  return disk;
}
