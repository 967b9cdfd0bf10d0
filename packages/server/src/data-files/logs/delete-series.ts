/**
 * Finds deletes that a restore point would not undo although they may belong to the same mistake as later ones. A client
 * deletes a subtree from the leaves up, so the tree just before the delete of a parent has that parent without children.
 */
import { OpCode, type Txn, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { listLogs, scanLogFile, withFile } from "../../storage/index.ts";
import { PathMap } from "../../tree/index.ts";
import { recordOf } from "./read-log.ts";
import { isBelow } from "./selection.ts";

/** Deletes in a subtree by one session, with no other write of that session to the subtree between them. */
export interface DeleteSeries {
  readonly session: bigint;
  /** The last transaction before the series. */
  readonly before: Zxid;
  /** The number of nodes that it deleted up to the restore point. */
  readonly count: number;
  /** An ancestor of those nodes that it deleted after the restore point. If there is one, it is a recursive delete. */
  readonly ancestor: string | undefined;
}

/** A longer pause between two deletes starts a new series. */
const MAX_PAUSE_MS = 60_000;

interface OpenSeries {
  readonly session: bigint;
  readonly before: Zxid;
  count: number;
  ancestor: string | undefined;
  lastMs: number;
  /** The ancestors of the nodes that were deleted up to the restore point. */
  readonly ancestors: PathMap<true>;
}

/** Follows the transactions in order. */
export class DeleteSeriesFinder {
  readonly #top: string;
  readonly #point: Zxid;
  readonly #open = new Map<bigint, OpenSeries>();
  #previous: Zxid | undefined;
  #found: OpenSeries | undefined;

  constructor(top: string, point: Zxid) {
    this.#top = top;
    this.#point = point;
  }

  /** A recursive delete that the point interrupts, or else the series that was the last change before the point. */
  get found(): DeleteSeries | undefined {
    return this.#found;
  }

  /** Returns false if no later transaction can change the result. */
  apply({ header, body }: Txn): boolean {
    const { clientId: session, zxid, time } = header;
    const isAfter = zxid > this.#point;
    const before = this.#previous ?? zxid - 1;
    this.#previous = zxid;
    const writes = ("txns" in body ? body.txns : [body]).flatMap((part) =>
      "path" in part && part.type !== OpCode.check && isBelow(part.path, this.#top) ? [part] : [],
    );
    const deleted = writes.filter(({ type }) => type === OpCode.delete).map(({ path }) => path);
    let series = this.#open.get(session);
    const isOtherWrite = writes.length > 0 && deleted.length === 0;
    if (isOtherWrite || body.type === OpCode.closeSession || time - (series?.lastMs ?? time) > MAX_PAUSE_MS) {
      this.#open.delete(session);
      series = undefined;
    }
    if (isAfter) return this.#continue(series, deleted, time);
    // The server deletes an empty container by itself, which can happen at any step of a recursive delete.
    if (isOtherWrite && body.type !== OpCode.deleteContainer) this.#found = undefined;
    if (deleted.length === 0) return true;
    series ??= { session, before, count: 0, ancestor: undefined, lastMs: time, ancestors: new PathMap() };
    series.count += deleted.length;
    series.lastMs = time;
    for (const path of deleted) {
      for (let end = path.lastIndexOf("/"); end > 0; end = path.lastIndexOf("/", end - 1)) {
        const ancestor = path.slice(0, end);
        if (series.ancestors.get(ancestor)) break;
        series.ancestors.set(ancestor, true);
      }
    }
    this.#open.set(session, series);
    this.#found = series;
    return true;
  }

  #continue(series: OpenSeries | undefined, deleted: readonly string[], timeMs: number): boolean {
    if (series !== undefined && deleted.length > 0) {
      series.lastMs = timeMs;
      series.ancestor = deleted.find((path) => series.ancestors.get(path));
      if (series.ancestor !== undefined) {
        this.#found = series;
        return false;
      }
    }
    for (const { session, lastMs } of this.#open.values()) {
      if (timeMs - lastMs <= MAX_PAUSE_MS) return true;
      this.#open.delete(session);
    }
    return false;
  }
}

/**
 * Scans a directory of logs for a series of deletes at or below `top` that began at or before `point`.
 * @see DeleteSeriesFinder.found
 */
export async function findDeleteSeries(
  { disk, logs }: { readonly disk: Disk; readonly logs: string },
  top: string,
  point: Zxid,
): Promise<DeleteSeries | undefined> {
  const finder = new DeleteSeriesFinder(top, point);
  let isDone = false;
  for (const { path } of await listLogs(disk, logs)) {
    await withFile(disk.open(path, "read"), (file) =>
      scanLogFile(file, (entry, zxid, offset) => {
        const { txn } = recordOf(entry, zxid, offset);
        isDone = txn !== undefined && !finder.apply(txn);
        return !isDone;
      }),
    );
    if (isDone) break;
  }
  return finder.found;
}
