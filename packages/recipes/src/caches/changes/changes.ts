import {
  AbortError,
  ClosedError,
  type WaitOptions,
  type Watch,
  type WatchEvent,
  type ZooKeeper,
} from "@vivarium/client";
import { Deadline, type OptionNames, WAIT_OPTIONS } from "@vivarium/client/internal";
import { checkRecipeArguments, describeValue } from "../../core/arguments.ts";
import { awaitCleanUpBriefly } from "../../core/clean-up.ts";
import { isMarker } from "../../core/markers.ts";
import { checkChroot } from "../../core/parents.ts";
import { addPersistentWatch, throwWatchLost } from "../persistent-watch.ts";
import { type ChangeGap, ChangeTracker, WatchReplayPosition } from "./change-tracker.ts";
import { type CaughtUp, Checkpoints } from "./checkpoints.ts";
import type { NodeChange } from "./differences.ts";
import { scanSubtree } from "./scan.ts";

/** An event yielded by {@link changes}. */
export type ChangeEvent = NodeChange | ChangeGap | CaughtUp;

/** Options for {@link changes}. */
export interface ChangesOptions extends WaitOptions {
  /**
   * Resume after this zxid. Use that of a `caughtUp` event: the zxid of a change would skip the rest of its transaction.
   * 0 reports every existing node as created. By default, only future changes are reported.
   */
  since?: number | undefined;
}

const OPTIONS: OptionNames<ChangesOptions> = { ...WAIT_OPTIONS, since: true };

/**
 * Streams the changes below a path. No change is dropped silently.
 *
 * A Vivarium server replays the changes after `since`, and those missed during a disconnection. Apache ZooKeeper does not
 * (ZOOKEEPER-4698), and Vivarium's history is limited. This function then scans the subtree and compares it with what it
 * has already reported. Changes that cannot be reconstructed are reported as a `gap`.
 *
 * A `caughtUp` event gives the position from which to resume. It follows the initial watch replay and each scan, and then
 * comes about once a second between changes, and five seconds after the last one.
 *
 * During an outage it waits for a connection. The iteration ends when `signal` is aborted, the loop exits, or the client
 * is closed.
 *
 * @throws RequestTimeoutError when `timeoutMs` has elapsed since the iteration began
 * @throws SessionExpiredError if the session ends and is not renewed
 * @throws NoAuthError if `path` is not readable, or a scan finds an unreadable node
 * @throws MissingChrootError, or TypeError if an argument is invalid
 * @example
 * for await (const change of changes(zk, "/config")) {
 *   console.log(change.type, change.path, change.zxid);
 * }
 */
export async function* changes(
  zk: ZooKeeper,
  path: string,
  options: ChangesOptions = {},
): AsyncGenerator<ChangeEvent, void, undefined> {
  checkRecipeArguments("changes", zk, path);
  const deadline = new Deadline(zk, options, { op: "changes", path, optionNames: OPTIONS });
  let watch: Watch | undefined;
  try {
    const { since } = options;
    checkSince(since);
    const resumes = since !== undefined && since > 0;
    watch = await addPersistentWatch(zk, deadline, path, { recursive: true, ...(resumes && { since }) });
    // Remove the watch at the deadline, even if the consumer never asks for another event.
    deadline.signal?.addEventListener("abort", () => void watch?.close());
    for await (const event of follow(zk, watch, deadline, since)) {
      deadline.check();
      yield event;
    }
    await deadline.retry(() => throwWatchLost(zk, path));
  } catch (error) {
    const isAborted = error instanceof AbortError && options.signal?.aborted === true;
    if (!(isAborted || error instanceof ClosedError)) throw error;
  } finally {
    deadline.stop();
    if (watch !== undefined) await awaitCleanUpBriefly({ zk, recipe: "changes", path }, watch.close());
  }
}

function checkSince(since: number | undefined): void {
  if (since === undefined || (Number.isInteger(since) && since >= 0)) return;
  throw new TypeError(`changes: since is ${describeValue(since)}; expected 0 or the zxid of a caughtUp event`);
}

/** Yields the changes that scans and the events of `watch` reveal, until the watch is closed. */
async function* follow(
  zk: ZooKeeper,
  watch: Watch,
  deadline: Deadline,
  since: number | undefined,
): AsyncGenerator<ChangeEvent, void, undefined> {
  const { path } = watch;
  const tracker = new ChangeTracker();
  let position: WatchReplayPosition | undefined;
  if (since !== undefined && since > 0) {
    position = new WatchReplayPosition(since);
    yield* followWatchReplay(zk, watch, deadline, position);
    if (watch.closed) return;
  }
  let next = nextEvent(watch);
  for (let isFirst = true; ; isFirst = false) {
    // Discard queued events: the scan that follows includes their effects.
    while ((await ifArrived(next))?.done === false) next = nextEvent(watch);
    const scan = await deadline.retry((limits) => scanSubtree(zk, path, limits));
    let zxid = zk.session.lastZxid ?? 0;
    if (!isFirst) yield* tracker.compare(scan);
    else if (position !== undefined) yield* position.handOver(tracker, path, scan);
    else if (since === undefined) tracker.begin(scan);
    else yield* tracker.beginSince(path, scan, since);
    const checkpoints = new Checkpoints(zk, watch, deadline);
    for (let isBehind = true, isConfirmed = false; ;) {
      const event = isBehind ? await ifArrived(next) : yield* checkpoints.until(next);
      if (event === null && !isConfirmed && watch.zxid < zxid) {
        // The last transaction may have more events. A response proves that they have arrived.
        await deadline.retry((limits) => zk.exists(path, limits));
        isConfirmed = true;
        continue;
      }
      if (event === null || (isBehind && (isConfirmed || checkpoints.isDue) && isPast(event, zxid))) {
        // All events that arrived during the scan have been reported.
        isBehind = false;
        yield* checkpoints.report(zxid);
        continue;
      }
      if (event.done === true) return;
      next = nextEvent(watch);
      if (!hasZxid(event.value)) break;
      zxid = Math.max(zxid, event.value.zxid);
      if (!isMarker(event.value.path)) yield* tracker.observe(event.value);
    }
  }
}

/** Yields replayed and then live changes, without a scan, until the watch reports a gap or is closed. */
async function* followWatchReplay(
  zk: ZooKeeper,
  watch: Watch,
  deadline: Deadline,
  position: WatchReplayPosition,
): AsyncGenerator<ChangeEvent, void, undefined> {
  let caughtUpZxid: number | undefined = zk.session.lastZxid ?? 0;
  // The response also proves that all events up to `caughtUpZxid` have arrived.
  await deadline.retry(async (limits) => {
    if ((await zk.exists(watch.path, limits)) === null) await checkChroot(zk);
  });
  const checkpoints = new Checkpoints(zk, watch, deadline);
  for (;;) {
    const next = nextEvent(watch);
    if (caughtUpZxid !== undefined && isPast(await ifArrived(next), caughtUpZxid)) {
      position.complete(caughtUpZxid);
      yield* checkpoints.report(caughtUpZxid);
      caughtUpZxid = undefined;
    }
    const { done, value: event } = caughtUpZxid === undefined ? yield* checkpoints.until(next) : await next;
    if (done === true) return;
    if (event.type === "gap") position.complete(event.zxid);
    if (!hasZxid(event)) return;
    if (!isMarker(event.path)) yield* position.observe(event);
  }
}

/** Whether the next event, which is null if none has arrived, shows that there are no more changes up to `zxid`. */
function isPast(next: IteratorResult<WatchEvent, undefined> | null, zxid: number): boolean {
  return next === null || (next.done !== true && hasZxid(next.value) && next.value.zxid > zxid);
}

/** Requests the next event ahead of time. */
function nextEvent(watch: Watch): Promise<IteratorResult<WatchEvent, undefined>> {
  const next = watch.next();
  // The session may expire while the consumer is busy. The error is thrown when `next` is awaited.
  next.catch(() => undefined);
  return next;
}

/** Resolves to the next event if it has already arrived, otherwise to null. */
function ifArrived<T>(next: Promise<T>): Promise<T | null> {
  return Promise.race([next, null]);
}

/**
 * Whether the event has a zxid. Servers before ZooKeeper 3.9 send none. Such an event, like a gap, requires a rescan of
 * the subtree.
 */
function hasZxid(event: WatchEvent): event is Exclude<WatchEvent, { type: "gap" }> & { zxid: number } {
  return event.type !== "gap" && event.zxid !== null;
}
