/**
 * Follows a transaction log across files, like `tail -f`. Servers preallocate log files, so the size does not reveal
 * new records. Instead, a file is polled for as long as its modification time is recent.
 */
import type { Reader } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { Clock, Disk } from "@vivarium/core/runtime";
import { type LogFile, listLogs } from "../../storage/index.ts";
import { readLogFile } from "./read-log.ts";

export interface FollowLogOptions<T> {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The version-2 directory of dataLogDir. */
  readonly directory: string;
  /** Stops following when aborted. */
  readonly signal: AbortSignal;
  keep(entry: Reader, zxid: Zxid, offset: number): T | undefined;
}

/** The polling interval. */
const POLL_INTERVAL_MS = 250;
/** Allows for the coarse modification times of some file systems. */
const RECENT_CHANGE_MS = 2000;

/** Yields the transactions that are written after the call. */
export async function* followLog<T>(options: FollowLogOptions<T>): AsyncGenerator<T[], void, undefined> {
  const { disk, clock, directory, signal, keep } = options;
  let current = (await listLogs(disk, directory)).at(-1);
  let position = 0;
  if (current !== undefined) {
    const initialScan = readLogFile({ disk, path: current.path, keep: () => undefined });
    const { value } = await initialScan.next();
    position = (value as { goodBytes: number }).goodBytes;
  }
  // Compare successive modification times, not the current time: the consumer may be slow, and the disk may use a
  // different clock.
  let seenMs: number | undefined;
  let seenAtMs = 0;
  let isIdle = false;
  const mayHaveMore = async (path: string) => {
    const modifiedMs = (await disk.stat(path))?.modifiedMs;
    if (modifiedMs !== seenMs) [seenMs, seenAtMs] = [modifiedMs, clock.monotonicMs()];
    else if (isIdle) return false;
    isIdle = clock.monotonicMs() - seenAtMs > RECENT_CHANGE_MS;
    return modifiedMs !== undefined;
  };
  while (!signal.aborted) {
    // A file that has a successor is complete. Read it one last time, then move on.
    const next: LogFile | undefined = (await listLogs(disk, directory)).find(
      ({ zxid }) => zxid > (current?.zxid ?? -1),
    );
    if (current !== undefined && (next !== undefined || (await mayHaveMore(current.path)))) {
      const reading = readLogFile({ disk, path: current.path, from: position, keep });
      let batch = await reading.next();
      for (; batch.done !== true; batch = await reading.next()) yield batch.value;
      position = batch.value.goodBytes;
    }
    if (next === undefined) await pause(clock, signal);
    else [current, position, isIdle, seenMs] = [next, 0, false, undefined];
  }
}

function pause(clock: Clock, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(POLL_INTERVAL_MS, () => {
      signal.removeEventListener("abort", end);
      resolve();
    });
    const end = (): void => {
      timer.cancel();
      resolve();
    };
    signal.addEventListener("abort", end, { once: true });
  });
}
