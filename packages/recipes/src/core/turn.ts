/**
 * The acquisition algorithm shared by locks, semaphores and elections: join the wait queue, watch the blocking node,
 * and check again when that node is deleted or the session is replaced.
 *
 * A waiter usually watches only its nearest blocking predecessor, which avoids a herd effect. Only a node of the
 * client's current session can acquire. After a session is replaced, the waiter rejoins at the end of the queue.
 */
import type { Data, WaitOptions } from "@vivarium/client";
import { type Patience, patiently, untilConnected } from "@vivarium/client/internal";
import { EvictedError } from "./errors.ts";
import { Handle, type HandleOptions } from "./handle.ts";
import type { Joined, Line } from "./line.ts";
import { distance, type Member } from "./node-names.ts";
import { traceTurn } from "./turn-trace.ts";
import { type Look, until } from "./until.ts";

/**
 * Determines what blocks `own`: a specific member, `"anyChange"` to wait for any change of the queue, or null if
 * nothing does.
 */
export type Rule<Kind extends string> = (
  members: readonly Member<Kind>[],
  own: Member<Kind>,
) => Member<Kind> | "anyChange" | null;

/** Returns a rule that waits for the nearest predecessor for which `blocks` is true. */
export function behind<Kind extends string>(blocks: (ahead: Member<Kind>) => boolean): Rule<Kind> {
  return (members, own) => {
    let nearest: Member<Kind> | null = null;
    for (const member of members) {
      if (distance(member, own) >= 0 || !blocks(member)) continue;
      if (nearest === null || distance(member, nearest) > 0) nearest = member;
    }
    return nearest;
  };
}

export interface TurnRequest<Kind extends string> extends WaitOptions, HandleOptions {
  kind: Kind;
  /** The data of the node, which other clients can read. */
  data: Data;
  rule: Rule<Kind>;
  /** If false, return null instead of waiting. Default true. */
  waits?: boolean;
}

/**
 * Joins the queue and waits until `request.rule` reports no blocker.
 * @throws AbortError, RequestTimeoutError, SessionExpiredError, EvictedError, ForeignNodeError, NoAuthError
 */
export async function takeTurn<Kind extends string>(
  queue: Line<Kind>,
  request: TurnRequest<Kind>,
): Promise<Handle | null> {
  const traced = { queue, kind: request.kind, sinceMs: queue.zk.ports.clock.monotonicMs() };
  try {
    const operation = { op: "acquire", path: queue.path };
    const handle = await patiently(queue.zk, request, operation, (deadline) => waitForTurn(queue, request, deadline));
    traceTurn(handle === null ? "gaveUp" : "acquired", { ...traced, node: handle?.path });
    return handle;
  } catch (error) {
    traceTurn("gaveUp", { ...traced, error });
    throw error;
  }
}

async function waitForTurn<Kind extends string>(
  queue: Line<Kind>,
  request: TurnRequest<Kind>,
  deadline: Patience,
): Promise<Handle | null> {
  for (;;) {
    deadline.check();
    const joined = await joinWith(deadline, queue, request);
    const outcome = await stayInLine(queue, joined, request, deadline);
    if (outcome !== "joinAgain") return outcome;
  }
}

/** Joins the queue. If the deadline passes first, the node is deleted in the background once it has been created. */
export async function joinWith<Kind extends string>(
  deadline: Patience,
  queue: Line<Kind>,
  { kind, data }: Pick<TurnRequest<Kind>, "kind" | "data">,
): Promise<Joined<Kind>> {
  const joining = queue.join(kind, data);
  try {
    return await deadline.wait(joining);
  } catch (error) {
    joining.then(({ ownNode }) => queue.leave(ownNode.path)).catch(() => undefined);
    throw error;
  }
}

async function stayInLine<Kind extends string>(
  queue: Line<Kind>,
  { ownNode, children }: Joined<Kind>,
  request: TurnRequest<Kind>,
  deadline: Patience,
): Promise<Handle | null | "joinAgain"> {
  const { zk } = queue;
  const isOurs = (): boolean => ownNode.sessionId === zk.session.id;
  let first = children;
  const look = async (reader: Look): Promise<Handle | null | "joinAgain" | undefined> => {
    let members = first === null ? await queue.members() : queue.membersOf(first);
    first = null;
    for (let isWatched = false; ; ) {
      deadline.check();
      // The node of an abandoned session may still exist on the servers, but it must not acquire.
      if (!isOurs()) return "joinAgain";
      if (!members.some(({ name }) => name === ownNode.name)) throw new EvictedError(ownNode.path);
      const awaited = request.rule(members, ownNode);
      if (awaited === null) {
        const handle = Handle.take(queue, ownNode, request);
        if (handle !== null) return handle;
        await untilConnected(zk);
      } else if (request.waits === false) return null;
      else if (awaited === "anyChange") {
        if (isWatched) return undefined;
        isWatched = true;
        members = queue.membersOf(await reader.children(queue.path));
        continue;
      } else if ((await reader.data(queue.pathOf(awaited))) !== null) return undefined;
      members = await queue.members();
    }
  };
  // A failure is ignored, because the node is deleted at the latest when its session ends.
  const leaveBehind = (): void => void queue.leave(ownNode.path).catch(() => undefined);
  try {
    const outcome = await until(zk, deadline, look);
    if (outcome === null) await queue.leave(ownNode.path);
    if (outcome === "joinAgain") leaveBehind();
    return outcome;
  } catch (error) {
    leaveBehind();
    throw error;
  }
}
