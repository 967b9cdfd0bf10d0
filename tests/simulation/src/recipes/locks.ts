/** Lock workloads: conflicting holders never write concurrently, however their sessions end. */
import { inspectLocks, type LockHandle, MultiLock, Mutex, ReadWriteLock, Semaphore } from "@vivarium/recipes";
import { checkHolders, checkLimit, evictFirst, hold, writeAsHolder } from "./lock-holders.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";
import { drawTimeout, withinDeadline } from "./waiting.ts";

const optionsOf = ({ name, rng }: RecipeTestContext) => ({
  holder: name,
  stopAt: rng.pick(["loss", "suspended"] as const),
});

const MUTEX = "/play/mutex-written";

export const mutex: RecipeTest = {
  setupPaths: [MUTEX],
  run: async (context) => {
    const { zk, rng } = context;
    const mutex = new Mutex(zk, "/play/mutex", optionsOf(context));
    if (rng.chance(0.15)) return evictFirst(context, await mutex.contenders());
    const work = (lock: LockHandle) => writeAsHolder(lock, [MUTEX], context);
    if (rng.chance(0.5)) return hold(context, (options) => mutex.acquire(options), work);
    return mutex.run(work, { timeoutMs: drawTimeout(context) });
  },
  check: (committedHistory) => checkHolders(committedHistory, MUTEX),
};

const INSPECTED = "/play/inspected";

/** A holder whose guarded write succeeds after an inspection must have been reported as the only holder. */
export const lockInspection: RecipeTest = {
  setupPaths: [`${INSPECTED}-written`],
  run: (context) => {
    const { zk, fail } = context;
    const mutex = new Mutex(zk, INSPECTED, optionsOf(context));
    return hold(
      context,
      (options) => mutex.acquire(options),
      async (lock) => {
        const { locks } = await withinDeadline(context, (options) => inspectLocks(zk, [INSPECTED], options));
        await writeAsHolder(lock, [`${INSPECTED}-written`], context);
        const holders = locks[0]?.holders.map(({ path }) => path).join(" ");
        if (holders !== lock.path) fail(`inspectLocks reported the holders "${holders}" instead of ${lock.path}`);
      },
    );
  },
  check: (committedHistory) => checkHolders(committedHistory, `${INSPECTED}-written`),
};

const TABLE = "/play/table-written";

export const readWriteLock: RecipeTest = {
  setupPaths: [TABLE],
  run: async (context) => {
    const { zk, rng } = context;
    const lock = new ReadWriteLock(zk, "/play/table", optionsOf(context));
    const timeoutMs = drawTimeout(context);
    if (rng.chance(0.6))
      return lock.read.run((handle) => writeAsHolder(handle, [TABLE], context, "reader"), { timeoutMs });
    return lock.write.run(
      async (writer) => {
        await writeAsHolder(writer, [TABLE], context);
        if (rng.chance(0.5)) return;
        const reader = await lock.downgrade(writer);
        try {
          await writeAsHolder(reader, [TABLE], context, "reader");
        } finally {
          await reader.release();
        }
      },
      { timeoutMs },
    );
  },
  check: (committedHistory) => checkHolders(committedHistory, TABLE),
};

const RESOURCES = ["a", "b", "c"];
const outputPathOf = (name: string): string => `/play/shelf-${name}-written`;

export const multiLock: RecipeTest = {
  setupPaths: RESOURCES.map(outputPathOf),
  run: async (context) => {
    const { zk, rng } = context;
    const omittedName = rng.pick(RESOURCES);
    const names = RESOURCES.filter((name) => name !== omittedName);
    if (rng.chance(0.5)) names.reverse();
    const lock = new MultiLock(
      zk,
      names.map((name) => `/play/shelf-${name}`),
      optionsOf(context),
    );
    return hold(
      context,
      (options) => lock.acquire(options),
      async (all) => {
        for (const [at, name] of [...names].sort().entries()) {
          const token = all.handles[at]?.token ?? 0;
          await writeAsHolder({ token, guard: (build) => all.guard(build) }, [outputPathOf(name)], context);
        }
      },
    );
  },
  check: (committedHistory) => {
    for (const name of RESOURCES) checkHolders(committedHistory, outputPathOf(name));
  },
};

const POOL = "/play/pool-written";
const LEASES = 3;

export const semaphore: RecipeTest = {
  setupPaths: [POOL],
  run: async (context) => {
    const { zk, rng } = context;
    const pool = new Semaphore(zk, "/play/pool", { ...optionsOf(context), limit: LEASES });
    const leases = rng.between(1, LEASES);
    const work = (handle: LockHandle) => writeAsHolder(handle, [POOL], context, `${leases}`);
    if (rng.chance(0.3)) return pool.run(work, { leases, timeoutMs: drawTimeout(context) });
    if (rng.chance(0.7)) return hold(context, (options) => pool.acquire({ leases, ...options }), work);
    const handle = await withinDeadline(context, (options) => pool.tryAcquire({ leases, ...options }));
    if (handle !== null) await work(handle).finally(() => handle.release());
  },
  check: (committedHistory) => checkLimit(committedHistory, POOL, LEASES),
};
