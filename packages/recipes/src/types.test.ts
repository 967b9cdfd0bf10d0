/**
 * Compile-time tests of the public types. The compiler performs the checks; the test at the end only adds them to the
 * count.
 */
import { test } from "node:test";
import type { CreateResult, Stat, Transaction } from "@vivarium/client";
import type { LeaderLatch, LockHandle, MultiLock, MultiLockHandle, Mutex, PreparedPut, QueueItem } from "./index.ts";

/** Contains uses that the compiler must reject. It is never called. */
export async function wrongUsesDoNotCompile(mutex: Mutex, multiLock: MultiLock, latch: LeaderLatch): Promise<void> {
  const lock: LockHandle = await mutex.acquire();
  const [created, stat] = await lock.guard((tx) => tx.create("/a", "1").setData("/b", "2"));
  const path: string = created.path;
  const changed: Stat = stat;
  // @ts-expect-error the lock check is not among the results
  await lock.guard((tx) => tx.setData("/b", path)).then(([, second]) => second);
  // @ts-expect-error tryAcquire may return null
  await (await mutex.tryAcquire()).release();
  // @ts-expect-error only a recipe can create a handle
  const forged: LockHandle = { path, token: changed.czxid };
  // @ts-expect-error `within` does not accept the handle of a MultiLock
  await mutex.acquire({ within: await multiLock.acquire() });
  // @ts-expect-error leadership may be null
  latch.leadership.token;
  void forged;
}

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const resultsOf = <Actual>(_call: Promise<Actual>) => ({ are: <Expected>(_: Equal<Actual, Expected>) => undefined });

/** Contains the callbacks that `guard` and `done` must accept. It is never called. */
export function synchronousCallbacksCompile(
  { lock, locks, item }: { lock: LockHandle; locks: MultiLockHandle; item: QueueItem<string> },
  put: PreparedPut,
  isDue: boolean,
): void {
  resultsOf(lock.guard((tx) => tx.create("/a").setData("/b", ""))).are<[CreateResult, Stat]>(true);
  resultsOf(locks.guard((tx) => put.addTo(tx).delete("/b"))).are<[CreateResult, undefined]>(true);
  resultsOf(lock.guard((tx) => (isDue ? tx.create("/a") : tx.delete("/a")))).are<[CreateResult] | [undefined]>(true);
  resultsOf(lock.guard((tx) => isDue && tx.setData("/a", ""))).are<[Stat] | unknown[]>(true);
  const addIfDue = (tx: Transaction): void => {
    if (isDue) tx.setData("/a", "");
  };
  resultsOf(lock.guard(addIfDue)).are<unknown[]>(true);
  resultsOf(locks.guard((tx): unknown => addIfDue(tx))).are<unknown[]>(true);
  void item.done(addIfDue, { timeoutMs: 1 });
  void item.done(isDue ? addIfDue : undefined);
  void item.done((tx) => isDue && put.addTo(tx));
  void item.done((tx) => (isDue ? tx.create("/a") : tx.delete("/a")));
}

/** Passes on the results of a callback whose type is generic. It is never called. */
export function guardKeepsGenericResults<Results extends readonly unknown[]>(
  lock: LockHandle,
  build: (tx: Transaction) => Transaction<Results>,
): Promise<Results> {
  return lock.guard(build);
}

/** Contains the callbacks that `guard` and `done` must reject. It is never called. */
export function asynchronousCallbacksDoNotCompile(
  { lock, locks, item }: { lock: LockHandle; locks: MultiLockHandle; item: QueueItem<string> },
  thenable: PromiseLike<void> | undefined,
): void {
  // @ts-expect-error an async function
  void lock.guard(async (tx) => tx.create("/a"));
  // @ts-expect-error an async function that returns nothing
  void locks.guard(async () => {});
  // @ts-expect-error the callback must not commit
  void lock.guard((tx) => tx.create("/a").commit());
  // @ts-expect-error it may return a thenable
  void lock.guard(() => thenable);
  // @ts-expect-error an async function
  void item.done(async (tx) => tx.create("/a"));
  // @ts-expect-error it may return a thenable
  void item.done(() => thenable, {});
}

test("wrong uses of handles do not compile", () => undefined);
