/**
 * The queue in which transactions wait for a contended node. See contention.ts for when they join it.
 *
 * ```text
 * /counters/visits
 * /counters/_vivarium-<hash of the path>.waiters    a container, deleted by the last waiter
 *   <session id>-<random>-<time limit>-0000000007   an ephemeral ticket
 * ```
 */
import { createHash } from "node:crypto";
import {
  type ACL,
  CreateMode,
  childPath,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  Perms,
  QuotaExceededError,
  RequestError,
  type ZooKeeper,
} from "@vivarium/client";
import { type Deadline, ignoring, isTransient, NO_TIMEOUT, retry, SEND_ONCE } from "@vivarium/client/internal";
import { aclOption, parentOf } from "../core/parents.ts";
import { until, type WatchingReader } from "../core/until.ts";

export const QUEUE_SUFFIX = ".waiters";

/** Waiters further back check less often whether the head has stalled, by up to this factor. */
const MAX_CHECK_FACTOR = 5;

/** Returns the path below `parent` of the queue for the node at `path`. It is the same node for every chroot. */
export function writerQueuePath({ chrootPath }: ZooKeeper, parent: string, path: string): string {
  const serverPath = `${chrootPath}${path}`.split("/").filter(Boolean).join("/");
  const hash = createHash("sha256").update(serverPath).digest("hex").slice(0, 32);
  return childPath(parent, `_vivarium-${hash}${QUEUE_SUFFIX}`);
}

/** Lets all identities that may write under the recipe's ACL use a queue. */
function queueAcl(recipeAcl: ACL[] | undefined): ACL[] | undefined {
  return recipeAcl?.map(({ id, perms }) => ({
    id,
    perms: (perms & (Perms.WRITE | Perms.CREATE)) === 0 ? perms : perms | Perms.READ | Perms.CREATE | Perms.DELETE,
  }));
}

/** Returns the tickets among a queue's children, oldest first. */
function parseTickets(names: readonly string[]) {
  const tickets = names.flatMap((name) => {
    const [, session, limitMs, sequence] = /^(\w+)-\w+-(\d+)-(-?\d+)$/.exec(name) ?? [];
    return session === undefined ? [] : [{ name, session, limitMs: Number(limitMs), sequence: Number(sequence) }];
  });
  // The sequence number is an int32 that wraps around.
  return tickets.sort((a, b) => (a.sequence - b.sequence) | 0);
}

/** The place of one attempt in one or more queues. */
export class Ticket {
  /** The queues that refused the ticket because of an ACL, a quota or a missing parent. */
  readonly refusedBy = new Set<string>();
  readonly queues: readonly string[];
  readonly #zk: ZooKeeper;
  readonly #prefix: string;
  /** The ticket's node in each queue, once it is known. */
  readonly #paths = new Map<string, string>();

  /** @param limitMs How long the ticket may stay at the head of a queue before another waiter deletes it. */
  constructor(zk: ZooKeeper, queues: readonly string[], limitMs: number) {
    const random = Buffer.from(zk.environment.random.bytes(8)).toString("hex");
    this.#zk = zk;
    this.queues = queues;
    this.#prefix = `${BigInt.asUintN(64, zk.session.id).toString(16)}-${random}-${Math.ceil(limitMs)}-`;
  }

  /**
   * Joins the queues and waits for the earlier tickets. Call `leave` afterwards, whatever the outcome.
   * @throws RequestError
   */
  async wait(acl: ACL[] | undefined, deadline: Deadline): Promise<void> {
    const joining = this.#join(queueAcl(acl));
    // The first listings are pipelined behind the creation of the ticket.
    const listings = this.queues.map((queue) => this.#zk.getChildren(queue, NO_TIMEOUT).catch(ignoring(RequestError)));
    const [, ...nodes] = await deadline.wait(Promise.all([joining, ...listings]));
    await Promise.all(this.queues.map((queue, index) => this.#waitIn(queue, nodes[index]?.children, deadline)));
  }

  #noteFailure(queue: string, error: unknown): void {
    if (error instanceof QuotaExceededError || !isTransient(this.#zk, error)) this.refusedBy.add(queue);
  }

  /** Joins all queues in one transaction. Tickets thus have the same order everywhere, and cannot deadlock. */
  async #join(acl: ACL[] | undefined): Promise<void> {
    const zk = this.#zk;
    const { queues } = this;
    const creations = queues.map((queue) =>
      zk
        .create(queue, null, { mode: CreateMode.CONTAINER, ...aclOption(acl), ...SEND_ONCE })
        .catch(ignoring(NodeExistsError))
        .catch((error) => this.#noteFailure(queue, error)),
    );
    const tx = zk.multi();
    const pathIn = (queue: string): string => childPath(queue, this.#prefix);
    for (const queue of queues)
      tx.create(pathIn(queue), null, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, ...aclOption(acl) });
    // A ticket that cannot be deleted would delay all writers until its session ends, so test that permission.
    for (const queue of queues) tx.create(pathIn(queue), null, aclOption(acl));
    for (const queue of queues) tx.delete(pathIn(queue));
    try {
      const results: readonly { path: string }[] = await tx.commit(SEND_ONCE);
      for (const { path } of results.slice(0, queues.length)) this.#paths.set(parentOf(path), path);
    } catch (error) {
      await Promise.all(creations);
      const queue = error instanceof RequestError ? queues[(error.index ?? 0) % queues.length] : undefined;
      // NoNodeError is not a refusal: the last waiter may just have deleted the queue.
      if (queue !== undefined && !(error instanceof NoNodeError)) this.#noteFailure(queue, error);
      throw error;
    }
  }

  async #waitIn(queue: string, firstListing: string[] | undefined, deadline: Deadline): Promise<void> {
    const zk = this.#zk;
    let listing = firstListing;
    let previous: { reader: WatchingReader; head: string; isNext: boolean } | undefined;
    await until(zk, deadline, async (reader) => {
      const hasAdvanced = previous?.reader.firstEvent !== undefined;
      if (hasAdvanced && previous?.isNext === true) return true;
      for (;;) {
        const tickets = parseTickets(listing ?? (await zk.getChildren(queue, NO_TIMEOUT)).children);
        listing = undefined;
        const position = tickets.findIndex(({ name }) => name.startsWith(this.#prefix));
        const [head] = tickets;
        if (position <= 0 || head === undefined) return true;
        if (!hasAdvanced && previous?.head === head.name) {
          // The head's process may have crashed, and its other tickets would then stall the queue in the same way.
          const stalled = tickets.slice(0, position).filter(({ session }) => session === head.session);
          await Promise.all(stalled.map(({ name }) => this.#delete(childPath(queue, name))));
          continue;
        }
        // Watching two places ahead lets the next listing overlap with the predecessor's attempt.
        const watched = tickets[position - 2] ?? head;
        if (await reader.watchIfExists(childPath(queue, watched.name))) {
          previous = { reader, head: head.name, isNext: position === 1 };
          reader.wakeAfter(head.limitMs * Math.min(position, MAX_CHECK_FACTOR));
          return undefined;
        }
        if (watched === head) listing = tickets.slice(1).map(({ name }) => name);
      }
    });
  }

  #delete(path: string): Promise<unknown> {
    return this.#zk.delete(path, NO_TIMEOUT).catch(ignoring(NoNodeError));
  }

  /** Deletes the ticket in the background. If an ACL prevents that, the other waiters or the session's end delete it. */
  leave(): void {
    for (const queue of this.queues) retry(this.#zk, () => this.#leave(queue)).catch(ignoring(RequestError));
  }

  async #leave(queue: string): Promise<void> {
    const path = this.#paths.get(queue) ?? (await this.#find(queue));
    const deletion = path === undefined ? undefined : this.#delete(path);
    await Promise.all([deletion, this.#delete(queue).catch(ignoring(NotEmptyError, NoAuthError))]);
  }

  /** Finds a ticket whose creation was not acknowledged. */
  async #find(queue: string): Promise<string | undefined> {
    const zk = this.#zk;
    const [, { children }] = await Promise.all([zk.sync(queue, NO_TIMEOUT), zk.getChildren(queue, NO_TIMEOUT)]);
    const name = children.find((child) => child.startsWith(this.#prefix));
    return name === undefined ? undefined : childPath(queue, name);
  }
}
