/**
 * The queue in which transactions wait for a contended node. See contention.ts for when they join it.
 *
 * ```text
 * /counters/visits
 * /counters/_vivarium-<hash of the path>.waiters    a container, deleted by the last waiter
 *   <random>-<lifetime>ms-0000000007                an ephemeral ticket
 * ```
 *
 * A client has at most one ticket in a queue. Its other calls wait in memory.
 *
 * The owner renews its ticket by writing to it, and waiters delete tickets that are no longer renewed. They tell that
 * from the servers' timestamps, so the time runs for all dead tickets at once, and whether or not a client is waiting.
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
  type Stat,
  type Timer,
  type ZooKeeper,
} from "@vivarium/client";
import { Deadline, ignoring, isTransient, NO_TIMEOUT, parentOf, retry, SEND_ONCE } from "@vivarium/client/internal";
import { KeyedMutex } from "../core/keyed-mutex.ts";
import { aclOption } from "../core/parents.ts";
import { perClient } from "../core/per-client.ts";
import { until, type WatchingReader } from "../core/until.ts";

export const QUEUE_SUFFIX = ".waiters";

const RENEW_INTERVAL_MS = 250;
/**
 * A ticket that has not been renewed for its lifetime is dead. Deleting a live one costs its owner another attempt. An owner
 * that could not renew in time asks for a longer lifetime in that attempt, because it would otherwise starve.
 */
const LIFETIME_MS = { min: 1000, max: 10_000 } as const;

/** The in-memory queues of a client, by the path of the queue on the servers. */
const localQueuesOf = perClient(() => new KeyedMutex());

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
    perms: (perms & (Perms.WRITE | Perms.CREATE)) === 0 ? perms : perms | (Perms.ALL & ~Perms.ADMIN),
  }));
}

/** Returns the paths of the tickets among a queue's children, oldest first. */
function ticketPaths(queue: string, names: readonly string[]): string[] {
  const tickets = names.flatMap((name) => {
    const [, sequence] = /-(-?\d+)$/.exec(name) ?? [];
    return sequence === undefined ? [] : [{ name, sequence: Number(sequence) }];
  });
  // The sequence number is an int32 that wraps around.
  return tickets.sort((a, b) => (a.sequence - b.sequence) | 0).map(({ name }) => childPath(queue, name));
}

function boundedLifetimeMs(ms: number): number {
  return Math.min(LIFETIME_MS.max, Math.max(LIFETIME_MS.min, Math.ceil(ms)));
}

/** Whether a ticket was dead at the time of the write `now`. The leader's clock may have jumped in either direction. */
function isDead(path: string, ticket: Stat | null, now: Stat): boolean {
  const [, requestedMs = 0] = /-(\d+)ms--?\d+$/.exec(path) ?? [];
  const lifetimeMs = boundedLifetimeMs(Number(requestedMs));
  return ticket !== null && ticket.mzxid < now.mzxid && Math.abs(now.mtime - ticket.mtime) >= lifetimeMs;
}

/** The place of one attempt in one or more queues. */
export class Ticket {
  /** The queues that refused the ticket because of an ACL, a quota or a missing parent. */
  readonly refusedBy = new Set<string>();
  readonly queues: readonly string[];
  /** The longest time for which a long round trip or a blocked event loop has prevented a renewal, in this or an earlier attempt. */
  longestGapMs: number;
  readonly #zk: ZooKeeper;
  readonly #prefix: string;
  readonly #limitMs: number;
  /** The ticket's node in each queue, once it is known. */
  readonly #paths = new Map<string, string>();
  /** The earlier ticket whose deletion this one awaits in each queue. */
  readonly #awaitedPaths = new Map<string, string>();
  /** The queues in which a search for dead tickets is in progress. */
  readonly #checkedQueues = new Set<string>();
  readonly #localReleases: (() => void)[] = [];
  /** Ends the wait for earlier tickets. It is set only during that wait. */
  #waiting: AbortController | undefined;
  /** Resolves when the request that creates the ticket has ended. It is set only until then. */
  #joining: Promise<unknown> | undefined;
  #renewalTimer: Timer | undefined;
  #limitTimer: Timer | undefined;
  #needsDeletion = false;
  #gapStart = { atMs: 0, connects: 0 };

  /** @param limitMs How long the ticket may stay at the head of its queues before it leaves them. */
  constructor(zk: ZooKeeper, queues: readonly string[], limitMs: number, longestGapMs: number) {
    this.#zk = zk;
    this.queues = queues;
    this.#limitMs = limitMs;
    this.longestGapMs = longestGapMs;
    const random = Buffer.from(zk.environment.random.bytes(8)).toString("hex");
    this.#prefix = `${random}-${boundedLifetimeMs(2 * longestGapMs)}ms-`;
  }

  /**
   * Waits for this client's earlier calls, then joins the queues and waits for the earlier tickets. Call `leave`
   * afterwards, whatever the outcome.
   * @throws RequestError
   */
  async wait(acl: ACL[] | undefined, deadline: Deadline): Promise<void> {
    const zk = this.#zk;
    // All in-memory queues are joined in one step, so calls have the same order in each, and cannot deadlock.
    const acquiring = this.queues.map((queue) => localQueuesOf(zk).acquire(queue, deadline));
    for (const result of await Promise.allSettled(acquiring)) {
      if (result.status === "fulfilled") this.#localReleases.push(result.value);
    }
    await deadline.untilConnected();
    deadline.check();
    this.#waiting = new AbortController();
    const waiting = new Deadline(zk, { signal: this.#waiting.signal }, { op: "wait for other writers" });
    this.#needsDeletion = true;
    this.#startGap();
    this.#scheduleRenewal();
    const joining = this.#join(queueAcl(acl));
    this.#joining = joining.catch(() => undefined).then(() => (this.#joining = undefined));
    const waitIn = async (queue: string): Promise<void> => {
      // The first listing is pipelined behind the creation of the ticket.
      const [now, tickets] = await Promise.all([joining, this.#list(queue)]);
      // This also runs if the caller has given up, so that the next caller finds no dead tickets.
      if (tickets[0] !== this.#paths.get(queue)) this.#inBackground(queue, this.#check(queue, tickets[0], now));
      await this.#waitIn(queue, tickets, waiting).catch((error) => this.#giveUp(queue, error));
    };
    await deadline.wait(Promise.all(this.queues.map(waitIn)));
    waiting.check();
    this.#waiting = undefined;
    this.#limitTimer = zk.environment.clock.setTimer(this.#limitMs, () => this.leave());
  }

  #noteFailure(queue: string, error: unknown): void {
    if (error instanceof QuotaExceededError || !isTransient(this.#zk, error)) this.refusedBy.add(queue);
  }

  /**
   * Joins all queues in one transaction. Tickets thus have the same order everywhere, and cannot deadlock.
   * @returns The Stat of a write in that transaction.
   */
  async #join(acl: ACL[] | undefined): Promise<Stat> {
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
    // Test the permissions to renew and to delete a ticket.
    for (const queue of queues) tx.create(pathIn(queue), null, aclOption(acl));
    for (const queue of queues) tx.setData(pathIn(queue), null);
    for (const queue of queues) tx.delete(pathIn(queue));
    try {
      const results: readonly unknown[] = await tx.commit(SEND_ONCE);
      const created = results.slice(0, queues.length) as { path: string }[];
      for (const { path } of created) this.#paths.set(parentOf(path), path);
      return results[2 * queues.length] as Stat;
    } catch (error) {
      await Promise.all(creations);
      const queue = error instanceof RequestError ? queues[(error.index ?? 0) % queues.length] : undefined;
      // NoNodeError is not a refusal: the last waiter may just have deleted the queue.
      if (queue !== undefined && !(error instanceof NoNodeError)) this.#noteFailure(queue, error);
      throw error;
    }
  }

  /** Returns the paths of a queue's tickets, oldest first. A queue that cannot be listed counts as empty. */
  async #list(queue: string): Promise<string[]> {
    try {
      return ticketPaths(queue, (await this.#zk.getChildren(queue, NO_TIMEOUT)).children);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      return [];
    }
  }

  async #waitIn(queue: string, firstListing: string[], deadline: Deadline): Promise<void> {
    let listing: string[] | undefined = firstListing;
    let previous: { reader: WatchingReader; isNext: boolean } | undefined;
    await until(this.#zk, deadline, async (reader) => {
      if (previous?.isNext === true && previous.reader.firstEvent !== undefined) return true;
      for (;;) {
        const tickets: string[] = listing ?? (await this.#list(queue));
        listing = undefined;
        const position = tickets.indexOf(this.#paths.get(queue) ?? "");
        // Watching two places ahead lets the next listing overlap with the predecessor's attempt.
        const awaited = tickets[Math.max(0, position - 2)];
        if (position <= 0 || awaited === undefined) return true;
        if (await reader.watchDeletion(awaited)) {
          previous = { reader, isNext: position === 1 };
          this.#awaitedPaths.set(queue, awaited);
          return undefined;
        }
        if (position <= 2) listing = tickets.slice(1);
      }
    });
    this.#awaitedPaths.delete(queue);
  }

  #scheduleRenewal(): void {
    const zk = this.#zk;
    this.#renewalTimer = zk.environment.clock.setTimer(RENEW_INTERVAL_MS, () => {
      this.#scheduleRenewal();
      // The first renewal must wait for the ticket's path.
      if (this.#joining !== undefined) return;
      this.#endGap();
      if (zk.state !== "connected") return;
      for (const [queue, path] of this.#paths) {
        const renew = async (): Promise<void> => {
          const now = await zk.setData(path, null, SEND_ONCE);
          await this.#check(queue, this.#awaitedPaths.get(queue), now);
        };
        this.#inBackground(queue, renew());
      }
    });
  }

  #startGap(): void {
    this.#gapStart = { atMs: this.#zk.environment.clock.monotonicMs(), connects: this.#zk.counters.connects };
  }

  /** A longer lifetime would only delay the other writers if the gap was an outage, or is too long for any lifetime. */
  #endGap(): void {
    const start = this.#gapStart;
    this.#startGap();
    const gapMs = this.#gapStart.atMs - start.atMs;
    const wasConnected = this.#zk.state === "connected" && this.#gapStart.connects === start.connects;
    if (wasConnected && gapMs < LIFETIME_MS.max) this.longestGapMs = Math.max(this.longestGapMs, gapMs);
  }

  /** Deletes all dead tickets of a queue if the one at `suspectPath` is dead. */
  async #check(queue: string, suspectPath: string | undefined, now: Stat): Promise<void> {
    if (suspectPath === undefined || this.#checkedQueues.has(queue)) return;
    const isDeadAt = async (path: string): Promise<boolean> =>
      isDead(path, await this.#zk.exists(path, SEND_ONCE), now);
    this.#checkedQueues.add(queue);
    try {
      if (!(await isDeadAt(suspectPath))) return;
      const tickets = await this.#list(queue);
      const areDead = await Promise.all(tickets.map(isDeadAt));
      const deadTickets = tickets.filter((_, index) => areDead[index]);
      await this.#delete(queue, deadTickets);
    } finally {
      this.#checkedQueues.delete(queue);
    }
  }

  #inBackground(queue: string, task: Promise<void>): void {
    void task.catch((error) => this.#giveUp(queue, error));
  }

  /** Ends the wait after a failed request. A waiter that cannot detect or delete dead tickets would wait for too long. */
  #giveUp(queue: string, error: unknown): void {
    if (!(error instanceof RequestError)) throw error;
    if (error instanceof NoAuthError || error instanceof QuotaExceededError) this.refusedBy.add(queue);
    this.#waiting?.abort();
  }

  /**
   * Lets the next waiters proceed, and deletes the ticket in the background. If an ACL prevents that, the other waiters
   * or the session's end delete it. Further calls have no effect.
   */
  leave(): void {
    this.#waiting?.abort();
    this.#renewalTimer?.cancel();
    this.#limitTimer?.cancel();
    // Otherwise calls that time out together would each create a ticket before the previous one is deleted.
    if (this.#joining !== undefined) {
      void this.#joining.then(() => this.leave());
      return;
    }
    if (this.#needsDeletion) {
      this.#endGap();
      for (const queue of this.queues) retry(this.#zk, () => this.#leave(queue)).catch(ignoring(RequestError));
    }
    this.#needsDeletion = false;
    for (const release of this.#localReleases.splice(0)) release();
  }

  async #leave(queue: string): Promise<void> {
    const path = this.#paths.get(queue) ?? (await this.#find(queue));
    await this.#delete(queue, path === undefined ? [] : [path]);
  }

  /** Deletes tickets, and then their queue if it is empty. */
  async #delete(queue: string, tickets: readonly string[]): Promise<void> {
    const remove = (path: string): Promise<unknown> => this.#zk.delete(path, NO_TIMEOUT).catch(ignoring(NoNodeError));
    await Promise.all([...tickets.map(remove), remove(queue).catch(ignoring(NotEmptyError, NoAuthError))]);
  }

  /** Finds a ticket whose creation was not acknowledged. */
  async #find(queue: string): Promise<string | undefined> {
    const zk = this.#zk;
    const [, { children }] = await Promise.all([zk.sync(queue, NO_TIMEOUT), zk.getChildren(queue, NO_TIMEOUT)]);
    const name = children.find((child) => child.startsWith(this.#prefix));
    return name === undefined ? undefined : childPath(queue, name);
  }
}
