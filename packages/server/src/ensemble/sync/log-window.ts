/**
 * Reads ranges of the log on disk, to sync a learner that is too far behind for the committed log in memory, and to
 * rebuild the committed log.
 */
import { isProgrammingError } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";
import { Damage, DamagedDataError, type Storage } from "../../storage/index.ts";
import { CommittedLog, type LogEntry } from "../../zab/index.ts";

/**
 * Reads the entries after `from` up to and including `through`, preceded by the entry at `from` if the log has it.
 *
 * @returns null if the log does not go back that far, or if the range is larger than `limitBytes`
 */
export async function readLogWindow(
  storage: Storage,
  window: { from: Zxid; through: Zxid; limitBytes: number; onCorrupt?: (error: DamagedDataError) => void },
): Promise<LogEntry[] | null> {
  const entries: LogEntry[] = [];
  let bytes = 0;
  let isTooLarge = false;
  try {
    await storage.readLog(window.from - 1, (reader, zxid) => {
      if (zxid > window.through) return false;
      const entry = reader.bytes.slice(reader.offset, reader.end);
      bytes += entry.length;
      isTooLarge = bytes > window.limitBytes;
      entries.push({ zxid, entry });
      return !isTooLarge;
    });
  } catch (error) {
    if (isProgrammingError(error)) throw error;
    if (error instanceof DamagedDataError && error.damage === Damage.corrupt) window.onCorrupt?.(error);
    // If the log cannot be read that far back, the learner gets a snapshot instead.
    return null;
  }
  return isTooLarge ? null : entries;
}

/** Rebuilds the in-memory committed log from the end of the log on disk, for example after a restart. */
export async function loadCommittedLog(
  storage: Storage,
  { last, limit, keptBytes, maxBytes }: { last: Zxid; limit: number; keptBytes: number; maxBytes: number },
): Promise<CommittedLog> {
  const empty = new CommittedLog(last, limit, keptBytes, maxBytes);
  if (last <= 0) return empty;
  const from = Math.max(0, last - limit);
  const [first, ...laterEntries] = (await readLogWindow(storage, { from, through: last, limitBytes: maxBytes })) ?? [];
  if (first === undefined) return empty;
  // An entry at `from` only marks the start of the committed log. Any other first entry belongs in it.
  const log = new CommittedLog(first.zxid === from ? from : first.zxid - 1, limit, keptBytes, maxBytes);
  if (first.zxid !== from) log.add(first.zxid, first.entry);
  for (const { zxid, entry } of laterEntries) log.add(zxid, entry);
  return log.last === last ? log : empty;
}
