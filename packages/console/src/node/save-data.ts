/**
 * Replaces the data of a znode without disturbing a queue. A consumer makes an entry's version odd while it runs the item, and
 * counts an odd version without a lock as a crash (see `claim.ts` in the recipes).
 */
import { toBase64 } from "@vivarium/tree-sync";
import { multi, type Node, nameOf, readNode, writeNode } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";

/** Covers the entry names of every kind of queue. Only Curator's entries can be recognized by their data. */
const ENTRY_NAME = /^(queue-|qn-|entry-\d{3}-).*\d{9}$/;
/** Larger data is not sent twice, which could exceed the size limit of a request. */
const MAX_REPEATED_BYTES = 64 << 10;

const isQueueEntry = ({ path, stat }: Node): boolean => stat.ephemeralOwner === "0x0" && ENTRY_NAME.test(nameOf(path));

/** Returns why the data of a znode must not be replaced now, or undefined if it may be. */
export function whyUnchangeable(node: Node): string | undefined {
  if (!isQueueEntry(node) || node.stat.version % 2 === 0) return undefined;
  return "A consumer has taken this item, and could not complete it after a change. You can edit it when it is waiting again, or dead.";
}

/**
 * Whether two reads of a znode saw the same write. A recreated znode can repeat a version, and a server that has lost
 * its data repeats zxids.
 */
export const hasSameVersion = (a: Node, b: Node): boolean =>
  a.stat.mzxid === b.stat.mzxid && a.stat.mtime === b.stat.mtime;

class StaleDataError extends Error {}

/** Whether {@link saveData} failed because the znode had changed. */
export const isConflict = (error: unknown): boolean =>
  error instanceof StaleDataError || hasErrorCode(error, "BADVERSION");

/** Sets the data of a znode. Fails if it has been changed or recreated since `node` was read. */
export async function saveData(node: Node, bytes: Uint8Array): Promise<void> {
  const { path, stat, etag } = node;
  if (!isQueueEntry(node)) return writeNode(path, bytes, etag);
  const problem = whyUnchangeable(node);
  if (problem !== undefined) throw new Error(problem);
  // A transaction compares only the version.
  if (!hasSameVersion(node, await readNode(path)))
    throw new StaleDataError(`Another client has changed ${path}. Check its current data, then try again.`);
  const base64 = toBase64(bytes);
  // Two writes in one transaction keep the version even.
  await multi([
    { op: "set", path, version: stat.version, ...(bytes.length <= MAX_REPEATED_BYTES && { base64 }) },
    { op: "set", path, base64 },
  ]);
}
