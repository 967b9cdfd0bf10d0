/**
 * The acquisition algorithm shared by locks, semaphores and elections: join the wait queue, watch the blocking node,
 * and check again when that node is deleted or the session is replaced.
 *
 * A waiter usually watches only its nearest blocking predecessor, which avoids a herd effect. Only a node of the
 * client's current session can acquire. After a session is replaced, the waiter rejoins at the end of the queue.
 */
import type { Data, WaitOptions } from "@vivarium/client";
import { type Deadline, untilConnected, withDeadline } from "@vivarium/client/internal";
import { EvictedError } from "./errors.ts";
import { LockHandle, type LockHandleOptions } from "./lock-handle.ts";
import { traceLock } from "./lock-trace.ts";
import { compareSequence, type Member } from "./node-names.ts";
import { until, type WatchingReader } from "./until.ts";
import type { Joined, WaitQueue } from "./wait-queue.ts";

/**
 * Determines what blocks `own`: a specific member, `"anyChange"` to wait for any change of the queue, or null if
 * nothing does.
 */
export type BlockingRule<Kind extends string> = (
  members: readonly Member<Kind>[],
  own: Member<Kind>,
) => Member<Kind> | "anyChange" | null;

/** Returns a rule that waits for the nearest predecessor for which `blocks` is true. */
export function nearestPredecessor<Kind extends string>(blocks: (ahead: Member<Kind>) => boolean): BlockingRule<Kind> {
  return (members, own) => {
    let nearest: Member<Kind> | null = null;
    for (const member of members) {
      if (compareSequence(member, own) >= 0 || !blocks(member)) continue;
      if (nearest === null || compareSequence(member, nearest) > 0) nearest = member;
    }
    return nearest;
  };
}

export interface AcquireRequest<Kind extends string> extends WaitOptions, LockHandleOptions {
  kind: Kind;
  /** The data of the node, which other clients can read. */
  data: Data;
  rule: BlockingRule<Kind>;
  /** If false, return null instead of waiting. Default true. */
  waits?: boolean;
}

/**
 * Joins the queue and waits until `request.rule` reports no blocker.
 * @throws AbortError, RequestTimeoutError, SessionExpiredError, EvictedError, ForeignNodeError, NoAuthError
 */
export async function acquireInQueue<Kind extends string>(
  queue: WaitQueue<Kind>,
  request: AcquireRequest<Kind>,
): Promise<LockHandle | null> {
  const traced = { queue, kind: request.kind, sinceMs: queue.zk.environment.clock.monotonicMs() };
  try {
    const operation = { op: "acquire", path: queue.path };
    const handle = await withDeadline(
      queue.zk,
      { signal: request.signal, timeoutMs: request.timeoutMs },
      operation,
      (deadline) => joinAndWait(queue, request, deadline),
    );
    traceLock(handle === null ? "gaveUp" : "acquired", { ...traced, node: handle?.path });
    return handle;
  } catch (error) {
    traceLock("gaveUp", { ...traced, error });
    throw error;
  }
}

async function joinAndWait<Kind extends string>(
  queue: WaitQueue<Kind>,
  request: AcquireRequest<Kind>,
  deadline: Deadline,
): Promise<LockHandle | null> {
  for (;;) {
    deadline.check();
    const joined = await joinWithDeadline(deadline, queue, request);
    const outcome = await waitInQueue(queue, joined, request, deadline);
    if (outcome !== "joinAgain") return outcome;
  }
}

/** Joins the queue. If the deadline passes first, the node is deleted in the background once it has been created. */
export async function joinWithDeadline<Kind extends string>(
  deadline: Deadline,
  queue: WaitQueue<Kind>,
  { kind, data }: Pick<AcquireRequest<Kind>, "kind" | "data">,
): Promise<Joined<Kind>> {
  const joining = queue.join(kind, data);
  try {
    return await deadline.wait(joining);
  } catch (error) {
    joining.then(({ ownNode }) => queue.leave(ownNode.path)).catch(() => undefined);
    throw error;
  }
}

async function waitInQueue<Kind extends string>(
  queue: WaitQueue<Kind>,
  { ownNode, children }: Joined<Kind>,
  request: AcquireRequest<Kind>,
  deadline: Deadline,
): Promise<LockHandle | null | "joinAgain"> {
  const { zk } = queue;
  const isCurrentSession = (): boolean => ownNode.sessionId === zk.session.id;
  let first = children;
  const evaluate = async (reader: WatchingReader): Promise<LockHandle | null | "joinAgain" | undefined> => {
    let members = first === null ? await queue.members() : queue.membersOf(first);
    first = null;
    for (let isWatched = false; ; ) {
      deadline.check();
      // If the client has a new session, the node of the old one may still exist on the servers, but must not acquire
      // the lock.
      if (!isCurrentSession()) return "joinAgain";
      if (!members.some(({ name }) => name === ownNode.name)) throw new EvictedError(ownNode.path);
      const blocker = request.rule(members, ownNode);
      if (blocker === null) {
        const handle = LockHandle.take(queue, ownNode, request);
        if (handle !== null) return handle;
        await untilConnected(zk);
      } else if (request.waits === false) return null;
      else if (blocker === "anyChange") {
        if (isWatched) return undefined;
        isWatched = true;
        members = queue.membersOf(await reader.children(queue.path));
        continue;
      } else if ((await reader.data(queue.pathOf(blocker))) !== null) return undefined;
      members = await queue.members();
    }
  };
  // A failure is ignored, because the node is deleted at the latest when its session ends.
  const leaveInBackground = (): void => void queue.leave(ownNode.path).catch(() => undefined);
  try {
    const outcome = await until(zk, deadline, evaluate);
    if (outcome === null) await queue.leave(ownNode.path);
    if (outcome === "joinAgain") leaveInBackground();
    return outcome;
  } catch (error) {
    leaveInBackground();
    throw error;
  }
}
