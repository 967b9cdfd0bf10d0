/**
 * Waiting for one's turn in a line: the part that all recipes share in which one goes after the other.
 *
 *   join ─► whom must we wait for? ─ nobody ─► a handle
 *              ▲          └ watch that one
 *              └─ it is gone, or the session was replaced
 *
 * Mostly that is the nearest one ahead who blocks us, so that one leaving wakes one waiting. A turn counts only on a node
 * of the session that the client has now; a node that went with an older session is replaced by one at the end of the line.
 */
import type { Data, WaitOptions } from "@vivarium/client";
import { type Patience, patiently, untilConnected } from "@vivarium/client/internal";
import { EvictedError } from "./errors.ts";
import { Handle, type HandleOptions } from "./handle.ts";
import type { Joined, Line } from "./line.ts";
import { distance, type Member } from "./node-names.ts";
import { traceTurn } from "./turn-trace.ts";
import { type Look, until } from "./until.ts";

/** Whom to wait for: one member, or whoever comes or goes next; null when it is our turn. */
export type Rule<Kind extends string> = (
  members: readonly Member<Kind>[],
  own: Member<Kind>,
) => Member<Kind> | "anybody" | null;

/** The rule of waiting for the nearest one ahead who blocks us. */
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
  /** Put into the node, for others to read. */
  data: Data;
  rule: Rule<Kind>;
  /** False: null when it is not our turn at once. Default true. */
  waits?: boolean;
}

/** @throws AbortError, RequestTimeoutError, SessionExpiredError, EvictedError, ForeignNodeError, NoAuthError */
export async function takeTurn<Kind extends string>(
  line: Line<Kind>,
  request: TurnRequest<Kind>,
): Promise<Handle | null> {
  const traced = { line, kind: request.kind, sinceMs: line.zk.ports.clock.monotonicMs() };
  try {
    const wanted = { op: "acquire", path: line.path };
    const handle = await patiently(line.zk, request, wanted, (patience) => waitForTurn(line, request, patience));
    traceTurn(handle === null ? "gaveUp" : "acquired", { ...traced, node: handle?.path });
    return handle;
  } catch (error) {
    traceTurn("gaveUp", { ...traced, error });
    throw error;
  }
}

async function waitForTurn<Kind extends string>(
  line: Line<Kind>,
  request: TurnRequest<Kind>,
  patience: Patience,
): Promise<Handle | null> {
  for (;;) {
    patience.check();
    const joined = await joinWith(patience, line, request);
    const outcome = await stayInLine(line, joined, request, patience);
    if (outcome !== "joinAgain") return outcome;
  }
}

/** Joins the line, and leaves it again if patience ends meanwhile. */
export async function joinWith<Kind extends string>(
  patience: Patience,
  line: Line<Kind>,
  { kind, data }: Pick<TurnRequest<Kind>, "kind" | "data">,
): Promise<Joined<Kind>> {
  const joining = line.join(kind, data);
  try {
    return await patience.wait(joining);
  } catch (error) {
    joining.then(({ place }) => line.leave(place.path)).catch(() => undefined);
    throw error;
  }
}

async function stayInLine<Kind extends string>(
  line: Line<Kind>,
  { place, children }: Joined<Kind>,
  request: TurnRequest<Kind>,
  patience: Patience,
): Promise<Handle | null | "joinAgain"> {
  const { zk } = line;
  const isOurs = (): boolean => place.sessionId === zk.session.id;
  let first = children;
  const look = async (now: Look): Promise<Handle | null | "joinAgain" | undefined> => {
    let members = first === null ? await line.members() : line.membersOf(first);
    first = null;
    for (let isWatched = false; ; ) {
      patience.check();
      // The servers may still know the session that the client has given up, and its nodes with it.
      if (!isOurs()) return "joinAgain";
      if (!members.some(({ name }) => name === place.name)) throw new EvictedError(place.path);
      const awaited = request.rule(members, place);
      if (awaited === null) {
        const handle = Handle.take(line, place, request);
        if (handle !== null) return handle;
        await untilConnected(zk);
      } else if (request.waits === false) return null;
      else if (awaited === "anybody") {
        if (isWatched) return undefined;
        isWatched = true;
        members = line.membersOf(await now.children(line.path));
        continue;
      } else if ((await now.data(line.pathOf(awaited))) !== null) return undefined;
      members = await line.members();
    }
  };
  // Nobody is told when this fails: the node then goes with its session.
  const leaveBehind = (): void => void line.leave(place.path).catch(() => undefined);
  try {
    const outcome = await until(zk, patience, look);
    if (outcome === null) await line.leave(place.path);
    if (outcome === "joinAgain") leaveBehind();
    return outcome;
  } catch (error) {
    leaveBehind();
    throw error;
  }
}
