/**
 * Compile-time tests of the public types. The compiler performs the checks; the test at the end only adds them to the
 * count.
 */
import { test } from "node:test";
import type { Stat } from "@vivarium/client";
import type { LeaderLatch, LockHandle, MultiLock, Mutex } from "./index.ts";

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

test("wrong uses of handles do not compile", () => undefined);
