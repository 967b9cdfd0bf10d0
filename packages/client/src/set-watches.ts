import type { Writer } from "@vivarium/core/jute";
import { utf8Length } from "@vivarium/core/jute";
import { OpCode, SetWatches, SetWatches2, SpecialXid } from "@vivarium/core/protocol";
import type { WatchLists } from "./watch-registry.ts";

/**
 * The size limit for the paths in one setWatches packet. A server rejects packets above its jute.maxbuffer, so without
 * chunking a session with many watches could never be resumed (ZOOKEEPER-706).
 */
export const SET_WATCHES_CHUNK_BYTES = 128 * 1024;
const KINDS = ["data", "exist", "child", "persistent", "recursive"] as const;

/** Splits the lists into chunks with at most `limitBytes` of paths each. Returns no chunks if there are no watches. */
export function splitWatchLists(lists: WatchLists, limitBytes = SET_WATCHES_CHUNK_BYTES): WatchLists[] {
  const chunks: WatchLists[] = [];
  let chunk = emptyLists();
  let bytes = 0;
  for (const kind of KINDS) {
    for (const path of lists[kind]) {
      const size = 4 + utf8Length(path);
      if (bytes > 0 && bytes + size > limitBytes) {
        chunks.push(chunk);
        chunk = emptyLists();
        bytes = 0;
      }
      chunk[kind].push(path);
      bytes += size;
    }
  }
  if (bytes > 0) chunks.push(chunk);
  return chunks;
}

/** Writes one framed packet. Uses setWatches2 only when needed, because servers before 3.6 do not support it. */
export function writeSetWatches(writer: Writer, lists: WatchLists, relativeZxid: number): void {
  const persistent = lists.persistent.length + lists.recursive.length > 0;
  const at = writer.claim(12);
  const commonFields = {
    relativeZxid,
    dataWatches: lists.data,
    existWatches: lists.exist,
    childWatches: lists.child,
  };
  if (persistent) {
    const { persistent: persistentWatches, recursive: persistentRecursiveWatches } = lists;
    SetWatches2.write(writer, { ...commonFields, persistentWatches, persistentRecursiveWatches });
  } else {
    SetWatches.write(writer, commonFields);
  }
  writer.setSize(at);
  writer.setInt(at + 4, SpecialXid.setWatches);
  writer.setInt(at + 8, persistent ? OpCode.setWatches2 : OpCode.setWatches);
}

function emptyLists(): WatchLists {
  return { data: [], exist: [], child: [], persistent: [], recursive: [] };
}
