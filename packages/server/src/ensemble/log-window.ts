/** Stretches of the log on disk: for a learner that the committed log in memory cannot serve, and to bring that log back. */
import { internalSizes, isFault } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";
import type { Database } from "../service/index.ts";
import { Damage, DamagedDataError, type Storage } from "../storage/index.ts";
import { CommittedLog, type LogEntry } from "../zab/index.ts";

type OnCorrupt = (error: DamagedDataError) => void;

/**
 * Entries after `from`, up to and including `through`, preceded by one that stands at `from` itself when the log has it.
 * @returns null when the log does not go back that far, or the stretch is larger than `limitBytes`
 */
async function readLogWindow(
  storage: Storage,
  window: { from: Zxid; through: Zxid; limitBytes: number; onCorrupt?: OnCorrupt },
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
    if (isFault(error)) throw error;
    if (error instanceof DamagedDataError && error.damage === Damage.corrupt) window.onCorrupt?.(error);
    // A log that cannot be read that far back is no disaster: the learner gets a snapshot.
    return null;
  }
  return isTooLarge ? null : entries;
}

/** For a learner: a stretch of log is worth reading up to a part of what a snapshot would be. @see zookeeper.snapshotSizeFactor */
export function readLogForLearner(
  { tree, storage }: Database,
  {
    from,
    through,
    snapshotSizeFactor,
    maxBytes,
  }: { from: Zxid; through: Zxid; snapshotSizeFactor: number; maxBytes: number },
  onCorrupt: OnCorrupt,
): Promise<LogEntry[] | null> {
  const worthBytes = Math.max(internalSizes.minLogWindowBytes, tree.nodes.approximateDataSize * snapshotSizeFactor);
  return readLogWindow(storage, { from, through, limitBytes: Math.min(worthBytes, maxBytes), onCorrupt });
}

/** The end of the log on disk, as the committed log in memory would hold it had this server not been restarted. */
export async function recallCommitted(
  storage: Storage,
  { last, limit, keptBytes, maxBytes }: { last: Zxid; limit: number; keptBytes: number; maxBytes: number },
): Promise<CommittedLog> {
  const nothing = new CommittedLog(last, limit, keptBytes, maxBytes);
  if (last <= 0) return nothing;
  const from = Math.max(0, last - limit);
  const [first, ...more] = (await readLogWindow(storage, { from, through: last, limitBytes: maxBytes })) ?? [];
  if (first === undefined) return nothing;
  // The entry at `from` itself is where the log begins; any other first one is part of it.
  const log = new CommittedLog(first.zxid === from ? from : first.zxid - 1, limit, keptBytes, maxBytes);
  if (first.zxid !== from) log.add(first.zxid, first.entry);
  for (const { zxid, entry } of more) log.add(zxid, entry);
  return log.last === last ? log : nothing;
}
