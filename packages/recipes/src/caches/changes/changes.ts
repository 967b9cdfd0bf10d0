import { AbortError, childPath, type Stat, type WatchEvent, type ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryIgnoringNoNode } from "@vivarium/client/internal";
import { type ChangeGap, ChangeTracker } from "./change-tracker.ts";
import type { NodeChange } from "./differences.ts";

/** Reports that all changes up to `zxid` have been delivered. */
export interface CaughtUp {
  /** Always undefined. Declared so that `path` can be read on any {@link ChangeEvent}. */
  readonly path?: undefined;
  /** Identifies the event as a checkpoint. */
  readonly type: "caughtUp";
  /** Pass this as {@link ChangesOptions.since} to resume from here. */
  readonly zxid: number;
}

/** An event yielded by {@link changes}. */
export type ChangeEvent = NodeChange | ChangeGap | CaughtUp;

/** Options for {@link changes}. */
export interface ChangesOptions {
  /** Resume after this zxid. 0 reports every existing node as created. By default, only future changes are reported. */
  since?: number | undefined;
  /** Ends the iteration. */
  signal?: AbortSignal | undefined;
}

const NOTHING = Promise.resolve(null);

/** Resolves to the next event if it has already arrived, otherwise to null. */
const ready = <T>(next: Promise<T>): Promise<T | null> => Promise.race([next, NOTHING]);

/**
 * Streams the changes below a path. No change is dropped silently.
 *
 * ZooKeeper does not replay the events that a persistent watch missed (ZOOKEEPER-4698). After a reconnection, this
 * function therefore rescans the subtree and compares it with what it has already reported. Changes that cannot be
 * reconstructed are reported as a `gap`.
 *
 * The iteration ends when `signal` is aborted, the loop exits, or the client is closed.
 *
 * @throws SessionExpiredError if the session ends and is not renewed
 * @throws NoAuthError if a node is not readable
 * @example
 * for await (const change of changes(zk, "/config")) {
 *   console.log(change.type, change.path, change.zxid);
 * }
 */
export async function* changes(
  zk: ZooKeeper,
  path: string,
  { since, signal }: ChangesOptions = {},
): AsyncGenerator<ChangeEvent, void, undefined> {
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
      // Discard queued events: the scan that follows includes their effects.
      while ((await ready(next))?.done === false) next = watch.next();
      const scan = await readSubtree(zk, path);
      let zxid = zk.session.lastZxid ?? 0;
      if (!isFirst) yield* tracker.compare(scan);
      else if (since === undefined) tracker.begin(scan);
      else yield* tracker.beginSince(path, scan, since);
      for (let isBehind = true; ; ) {
        const event = await (isBehind ? ready(next) : next);
        if (event === null) {
          // All events that arrived during the scan have been reported.
          isBehind = false;
          yield { type: "caughtUp", zxid };
          continue;
        }
        if (event.done === true) return;
        next = watch.next();
        if (!hasZxid(event.value)) break;
        zxid = Math.max(zxid, event.value.zxid);
        yield* tracker.observe(event.value);
      }
    }
  } finally {
    await watch.close();
  }
}

/**
 * Whether the event has a zxid. Servers before ZooKeeper 3.9 send none. Such an event, like a gap, requires a rescan of
 * the subtree.
 */
function hasZxid(event: WatchEvent): event is Exclude<WatchEvent, { type: "gap" }> & { zxid: number } {
  return event.type !== "gap" && event.zxid !== null;
}

/** The maximum number of concurrent requests. Equals the client's default limit on requests in flight. */
const MAX_IN_FLIGHT = 1000;

/**
 * Returns the Stat of every node in a subtree, parents first, or an empty map if `path` does not exist. Each node takes
 * one request, so the result is not an atomic snapshot.
 * @throws NoAuthError
 */
async function readSubtree(zk: ZooKeeper, path: string): Promise<Map<string, Stat>> {
  const scan = new Map<string, Stat>();
  for (let level = [path]; level.length > 0; ) {
    const nextLevel: string[] = [];
    for (let at = 0; at < level.length; at += MAX_IN_FLIGHT) {
      const batch = level.slice(at, at + MAX_IN_FLIGHT);
      const nodes = await Promise.all(
        batch.map((nodePath) => retryIgnoringNoNode(() => zk.getChildren(nodePath, NO_TIMEOUT))),
      );
      for (const [index, node] of nodes.entries()) {
        if (node === null) continue;
        const nodePath = batch[index] as string;
        scan.set(nodePath, node.stat);
        for (const name of node.children) nextLevel.push(childPath(nodePath, name));
      }
    }
    level = nextLevel;
  }
  return scan;
}
