import { RequestError, RequestTimeoutError, type ZooKeeper } from "@vivarium/client";
import { paced } from "@vivarium/client/internal";
import { type InspectLocksOptions, inspectLocks, type LockHandle, type LockReport, Mutex } from "@vivarium/recipes";
import { inspectFoundLocks } from "@vivarium/recipes/internal";
import { z } from "zod";
import type { GatewaySession } from "../gateway-sessions.ts";
import type { HttpExchange } from "../http/http-exchange.ts";
import { bytesOfNames } from "../name-window.ts";
import { sessionText } from "../node-json.ts";
import { childOf, reserveForParents } from "../node-url.ts";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { consistencyParameters, flag, integerParameter, route, syncIfRequested } from "../route.ts";
import { areLeaves, BATCH_SIZE, UNREADABLE, visibleChildren } from "../walk.ts";

const address = "/v1/locks";
const MAX_WAIT_S = 300;
/** The maximum number of znodes scanned in a recursive search for locks. */
const MAX_SCANNED_NODES = 100_000;

const Contender = z.object({
  path: z.string().describe("The contender's lock node."),
  kind: z.string().describe("exclusive or shared for a lock; otherwise candidate, lease, member, job or unknown."),
  holder: z.string().describe("The name that the contender gave."),
  session: z.string(),
  since: z
    .int()
    .describe(
      "When the contender joined the queue, as Unix time in milliseconds. A holder may have acquired the lock much later.",
    ),
});
export const Deadlocks = z
  .array(z.array(z.object({ session: z.string(), holder: z.string(), waitsFor: z.string() })))
  .describe("Cycles in which each session waits for a lock that the next one holds. No participant is listed twice.");
export const LocksResponse = z.object({
  isComplete: z
    .boolean()
    .describe("False if the subtree is too large to scan completely, or the caller may not read a part of it."),
  locks: z.array(z.object({ path: z.string(), holders: z.array(Contender), waiting: z.array(Contender) })),
  deadlocks: Deadlocks,
});
const AcquiredLock = z.object({
  path: z.string().describe("The holder's lock node."),
  token: z
    .int()
    .describe(
      "A fencing token, which increases with each holder. A store that rejects lower tokens is safe from stale holders.",
    ),
});

const read = route({
  operationId: "listLocks",
  method: "GET",
  address,
  takesNodePath: true,
  summary: "Get the holders and waiters of a lock",
  query: z.strictObject({
    ...consistencyParameters,
    recursive: flag.default(false).describe("Report all locks in the subtree."),
  }),
  responses: { 200: { doc: "Covers every lock format that the recipes support.", schema: LocksResponse } },
  run: ({ zk: client, path, query, walks, exchange, accounts }) =>
    walks.run(exchange, async () => {
      const zk = paced(client);
      await syncIfRequested(zk, path, query);
      const options = chargedTo(exchange, accounts.requestTimeoutMs);
      if (!query.recursive) {
        const report = await inspectLocks(zk, [path], options);
        const isSemaphore = report.locks[0]?.holders[0]?.kind === "lease";
        return jsonReply(
          reportJson(isSemaphore ? await inspectFoundLocks(zk, [path], options) : { ...report, isComplete: true }),
        );
      }
      const { paths, isComplete } = await locksBelow(zk, path, (bytes) => exchange.reserveMemory(bytes));
      const report = await inspectFoundLocks(zk, paths, options);
      return jsonReply(reportJson({ ...report, isComplete: isComplete && report.isComplete }));
    }),
});

const acquire = route({
  operationId: "acquireLock",
  method: "POST",
  address,
  takesNodePath: true,
  summary: "Acquire a lock for a session",
  query: z.strictObject({
    wait: integerParameter(0, MAX_WAIT_S)
      .prefault(0)
      .describe("How many seconds to wait. Waiters acquire the lock in FIFO order."),
    holder: z
      .string()
      .max(200)
      .optional()
      .describe("The holder name shown to other clients. Defaults to the caller's address."),
  }),
  headers: { "Zookeeper-Session": { doc: "The lock is released when this session ends.", required: true } },
  responses: {
    200: { doc: "Acquired. If the lock is not available in time, the status is 409.", schema: AcquiredLock },
  },
  async run({ zk, path, query, session, exchange, caller, accounts }) {
    const { locks } = requireSession(session);
    const held = locks.get(path);
    // After a jump of the clock, only the server knows whether the lock has survived.
    if (held?.isHeld === false && !held.signal.aborted) await zk.exists(held.path);
    if (held?.isHeld === true) {
      if (query.holder !== undefined && query.holder !== (await zk.getData(held.path)).data?.toString()) {
        throw new Problem(409, "This session holds the lock under another holder name. Release it first.", {
          members: { code: "LOCKED", path },
        });
      }
      return jsonReply({ path: held.path, token: held.token });
    }
    const limit = { timeoutMs: accounts.requestTimeoutMs };
    // A lock that was lost during a disconnection may still have its node, which would block this acquisition.
    await held?.release(limit);
    reserveForParents(path, exchange);
    const mutex = new Mutex(zk, path, { holder: query.holder ?? `${caller.address} via HTTP` });
    const disconnected = new AbortController();
    exchange.onFinished(() => disconnected.abort());
    const outcome = await (query.wait === 0
      ? mutex.tryAcquire(limit)
      : acquireWithin(mutex, query.wait * 1000, disconnected.signal));
    if (outcome === null || outcome instanceof RequestTimeoutError) {
      const report = await inspectLocks(zk, [path], chargedTo(exchange, accounts.requestTimeoutMs));
      const contenders = report.locks.flatMap(({ holders, waiting }) => [...holders, ...waiting]);
      // The node of this request may not have been deleted yet. A concurrent request of its session can be the holder.
      const first = contenders.find((node) => node.sessionId !== zk.session.id || node.path === locks.get(path)?.path);
      // The lock is free, so the servers were slow or unreachable.
      if (first === undefined && outcome !== null) throw outcome;
      throw new Problem(409, `The lock is held by ${first?.holder ?? "another client"}.`, {
        members: { code: "LOCKED", path },
      });
    }
    locks.set(path, outcome);
    return jsonReply({ path: outcome.path, token: outcome.token });
  },
});

/** Acquires the mutex. Returns the error on timeout, and null on abort. */
async function acquireWithin(
  mutex: Mutex,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<LockHandle | RequestTimeoutError | null> {
  try {
    return await mutex.acquire({ timeoutMs, signal });
  } catch (error) {
    // The servers have refused the requests, for example at a quota, so the lock may well be free.
    if (error instanceof RequestTimeoutError && error.cause instanceof RequestError) throw error.cause;
    if (error instanceof RequestTimeoutError) return error;
    if (signal.aborted) return null;
    throw error;
  }
}

const release = route({
  operationId: "releaseLock",
  method: "DELETE",
  address,
  takesNodePath: true,
  summary: "Release a lock",
  headers: { "Zookeeper-Session": { doc: "The session that holds the lock.", required: true } },
  responses: { 204: { doc: "Released." } },
  async run({ path, session, accounts }) {
    const { locks } = requireSession(session);
    const handle = locks.get(path);
    if (handle === undefined) throw new Problem(409, `This session does not hold ${path}.`, { members: { path } });
    await handle.release({ timeoutMs: accounts.requestTimeoutMs });
    locks.delete(path);
    return { status: 204 };
  },
});

function requireSession(session: GatewaySession | undefined): GatewaySession {
  if (session !== undefined) return session;
  throw new Problem(
    400,
    "A lock needs a session: open one at /v1/sessions and send its ID in the Zookeeper-Session header.",
  );
}

/** The estimated memory of a contender in the report, and in the search for deadlocks. */
const CONTENDER_BYTES = 512;
/** The estimated memory for each character of its path and holder name, which the search for deadlocks copies. */
const CHARACTER_BYTES = 4;

/** Returns the options that charge a lock report to the request. Any client can make a holder name a megabyte long. */
function chargedTo(exchange: Pick<HttpExchange, "reserveMemory">, timeoutMs: number | undefined): InspectLocksOptions {
  return {
    timeoutMs,
    onContender: ({ path, holder }) =>
      exchange.reserveMemory(CONTENDER_BYTES + CHARACTER_BYTES * (path.length + holder.length)),
  };
}

/**
 * Searches breadth-first for candidate lock paths: znodes with sequential children. Large queues, whose children are
 * persistent, are skipped.
 */
async function locksBelow(
  zk: ZooKeeper,
  top: string,
  reserveMemory: (bytes: number) => void,
): Promise<{ paths: string[]; isComplete: boolean }> {
  const searchResult = { paths: [] as string[], isComplete: true };
  const queue = [top];
  const scan = async (path: string) => {
    const children = await visibleChildren(zk, path, {
      from: "",
      count: MAX_SCANNED_NODES,
      reserveMemory,
    });
    if (children === UNREADABLE) searchResult.isComplete = false;
    const { names, numChildren } = children;
    const sequential = names.filter((name) => /\d{10}$/.test(name));
    const namesBytes = bytesOfNames(names);
    reserveMemory(namesBytes);
    if (await mayBeLockNodes(zk, path, sequential)) searchResult.paths.push(path);
    const hasOnlyLeaves = await areLeaves(zk, path, numChildren);
    reserveMemory(-namesBytes);
    if (hasOnlyLeaves) return;
    if (queue.length + numChildren > MAX_SCANNED_NODES) {
      searchResult.isComplete = false;
      return;
    }
    reserveMemory(namesBytes + names.length * path.length);
    for (const name of names) queue.push(childOf(path, name));
  };
  for (let at = 0; at < queue.length;) {
    const batch = queue.slice(at, at + BATCH_SIZE);
    at += batch.length;
    await Promise.all(batch.map(scan));
  }
  searchResult.paths.sort();
  return searchResult;
}

/**
 * Whether the sequential children may be lock nodes. A short list always qualifies; a long one only if a sampled child
 * is ephemeral.
 */
async function mayBeLockNodes(zk: ZooKeeper, path: string, sequential: readonly string[]): Promise<boolean> {
  const sample = sequential[BATCH_SIZE];
  if (sample === undefined) return sequential.length > 0;
  return (await zk.exists(childOf(path, sample)))?.ephemeralOwner !== 0n;
}

export function deadlocksJson(deadlocks: LockReport["deadlocks"]): z.output<typeof Deadlocks> {
  return deadlocks.map((cycle) =>
    cycle.map(({ sessionId, holder, waitsFor }) => ({ session: sessionText(sessionId), holder, waitsFor })),
  );
}

function reportJson({
  locks,
  deadlocks,
  isComplete,
}: LockReport & { isComplete: boolean }): z.output<typeof LocksResponse> {
  const contenderJson = ({ path, kind, holder, sessionId, since }: LockReport["locks"][number]["holders"][number]) => ({
    path,
    kind,
    holder,
    session: sessionText(sessionId),
    since: since.getTime(),
  });
  const held = locks.filter(({ holders }) => holders.some(({ sessionId }) => sessionId !== 0n));
  return {
    locks: held.map(({ path, holders, waiting }) => ({
      path,
      holders: holders.map(contenderJson),
      waiting: waiting.map(contenderJson),
    })),
    deadlocks: deadlocksJson(deadlocks),
    isComplete,
  };
}

/** Routes that acquire, release and inspect distributed locks, with deadlock detection. */
export const lockRoutes = [read, acquire, release];
