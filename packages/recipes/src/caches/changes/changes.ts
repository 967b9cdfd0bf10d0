/**
 * What happens below a path, without silent gaps:
 *
 *   for await (const change of changes(zk, "/config")) …
 *
 *   watch ─► read everything ─► events, one by one ─► (connection replaced) ─► read everything again, compare ─► …
 *
 * ZooKeeper does not replay what a persistent watch has missed (ZOOKEEPER-4698). So after every time without events the whole
 * subtree is read again and compared with what was told before. What cannot be known is told as a `gap`.
 *
 * A server that can replay from its log would take the place of `readSubtree` here; nothing else would change.
 *
 * This is a recipe and no method of the client, because it is made of the client's operations alone and keeps a state of its own
 * for every node.
 */
import { AbortError, type WatchEvent, type ZooKeeper } from "@vivarium/client";
import { ChangeTracker, type Gap } from "./change-tracker.ts";
import type { NodeChange } from "./differences.ts";
import { readSubtree } from "./subtree.ts";

/** Everything up to this zxid has been told: who stops here can go on with `since` there. */
export interface CaughtUp {
  readonly path?: undefined;
  readonly type: "caughtUp";
  readonly zxid: number;
}

export type Change = NodeChange | Gap | CaughtUp;

export interface ChangesOptions {
  /**
   * Everything up to this zxid is known already; 0 for nothing, which tells every node that is there. Default: begins now.
   */
  since?: number | undefined;
  /** Ends the iteration. */
  signal?: AbortSignal | undefined;
}

const NOTHING = Promise.resolve(null);

/** An event that is there already, or null. */
const ready = <T>(next: Promise<T>): Promise<T | null> => Promise.race([next, NOTHING]);

/**
 * Ends when `signal` fires, when the loop is left, or when the client is closed.
 * @throws SessionExpiredError when the client has no session any more; NoAuthError for a node that may not be read
 */
export async function* changes(
  zk: ZooKeeper,
  path: string,
  { since, signal }: ChangesOptions = {},
): AsyncGenerator<Change, void, undefined> {
  const watch = await zk
    .addWatch(path, { recursive: true, ...(signal === undefined ? {} : { signal }) })
    .catch((error) => {
      if (error instanceof AbortError) return null;
      throw error;
    });
  if (watch === null) return;
  const tracker = new ChangeTracker();
  try {
    let next = watch.next();
    for (let isFirst = true; !watch.closed; isFirst = false) {
      // What has come until now is in what is read from now on.
      while ((await ready(next))?.done === false) next = watch.next();
      const found = await readSubtree(zk, path);
      let zxid = zk.session.lastZxid ?? 0;
      if (!isFirst) yield* tracker.compare(found);
      else if (since === undefined) tracker.begin(found);
      else yield* tracker.beginSince(path, found, since);
      for (let isBehind = true; ; ) {
        const event = await (isBehind ? ready(next) : next);
        if (event === null) {
          // What came while we read has been told.
          isBehind = false;
          yield { type: "caughtUp", zxid };
          continue;
        }
        if (event.done === true) return;
        next = watch.next();
        if (!isExact(event.value)) break;
        zxid = Math.max(zxid, event.value.zxid);
        yield* tracker.observe(event.value);
      }
    }
  } finally {
    await watch.close();
  }
}

/** Servers before 3.9 do not say which transaction is behind an event: then, as after a gap, only reading tells. */
function isExact(event: WatchEvent): event is Exclude<WatchEvent, { type: "gap" }> & { zxid: number } {
  return event.type !== "gap" && event.zxid !== null;
}
