import { hostname } from "node:os";
import process from "node:process";
import type { GetDataResult } from "@vivarium/client";
import { BULK, type Deadline, NO_TIMEOUT, retryIgnoringNoNode, withJson } from "@vivarium/client/internal";
import { compareSequence, type Member } from "./node-names.ts";
import type { WaitQueue } from "./wait-queue.ts";

/** A holder of, or waiter for, a lock, lease or leadership. */
export interface Contender<Kind extends string = string> {
  /** The path of the contender's node. */
  readonly path: string;
  /** The kind of node, such as "lock", "read", "write", "lease" or "candidate". */
  readonly kind: Kind;
  /** The contender's `holder` option; by default its host name and process id. */
  readonly holder: string;
  /** The session that owns the node. */
  readonly sessionId: bigint;
  /** The fencing token; see {@link LockHandle.token}. */
  readonly token: number;
  /** When the contender joined, according to the server's clock. */
  readonly since: Date;
}

/** The default holder id, which lets an operator find the process. */
export const DEFAULT_HOLDER = `${hostname()}/${process.pid}`;

/** The number of nodes that are read concurrently. It bounds memory, because each read can return a megabyte. */
const MAX_CONCURRENT_READS = 32;

/** Returns all contenders in queue order, omitting those that leave while they are being read. */
export function contendersOf<Kind extends string>(
  queue: WaitQueue<Kind>,
  deadline: Deadline,
  onContender?: (contender: Contender<Kind>) => void,
): Promise<Contender<Kind>[]> {
  return deadline.retry(async () => {
    await deadline.untilConnected();
    return readContenders(queue, deadline, onContender);
  });
}

async function readContenders<Kind extends string>(
  queue: WaitQueue<Kind>,
  deadline: Deadline,
  onContender: ((contender: Contender<Kind>) => void) | undefined,
): Promise<Contender<Kind>[]> {
  const read = async (member: Member<Kind>) => {
    const node = await retryIgnoringNoNode(
      queue.zk,
      () => queue.zk.getData(queue.pathOf(member), { ...NO_TIMEOUT, ...BULK }),
      deadline,
    );
    if (node === null) return [];
    const contender = contenderAt(queue, member, node);
    onContender?.(contender);
    return [{ member, contender }];
  };
  const found: { member: Member<Kind>; contender: Contender<Kind> }[] = [];
  for await (const members of queue.memberPages(deadline)) {
    members.sort(compareSequence);
    for (let at = 0; at < members.length; at += MAX_CONCURRENT_READS) {
      found.push(...(await Promise.all(members.slice(at, at + MAX_CONCURRENT_READS).map(read))).flat());
    }
  }
  return found.sort((a, b) => compareSequence(a.member, b.member)).map(({ contender }) => contender);
}

/** Builds a contender from a queue member and its node. */
export function contenderAt<Kind extends string>(
  queue: WaitQueue<Kind>,
  member: Member<Kind>,
  { data, stat }: GetDataResult,
): Contender<Kind> {
  return withJson({
    path: queue.pathOf(member),
    kind: member.kind,
    holder: data?.toString("utf8") ?? "",
    sessionId: stat.ephemeralOwner,
    token: stat.czxid,
    since: new Date(stat.ctime),
  });
}
