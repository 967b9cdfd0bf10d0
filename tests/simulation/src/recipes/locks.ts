/** Lock workloads: conflicting holders never write concurrently, however their sessions end. */
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@vivarium/recipes";
import { checkHolders, checkLimit, drawTimeout, evict, writeAsHolder } from "./lock-holders.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";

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
    if (rng.chance(0.15)) return evict(zk, await mutex.contenders());
    const work = (lock: Parameters<typeof writeAsHolder>[0]) => writeAsHolder(lock, [MUTEX], context);
    return mutex.run(work, { timeoutMs: drawTimeout(context) });
  },
  check: (committedHistory) => checkHolders(committedHistory, MUTEX),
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
    return lock.run(
      async (all) => {
        for (const [at, name] of [...names].sort().entries()) {
          const token = all.handles[at]?.token ?? 0;
          await writeAsHolder({ token, guard: (build) => all.guard(build) }, [outputPathOf(name)], context);
        }
      },
      { timeoutMs: drawTimeout(context) },
    );
  },
  check: (committedHistory) => {
    for (const name of RESOURCES) checkHolders(committedHistory, outputPathOf(name));
  },
};

const POOL = "/play/pool-written";
const LEASES = 2;

export const semaphore: RecipeTest = {
  setupPaths: [POOL],
  run: (context) => {
    const pool = new Semaphore(context.zk, "/play/pool", { ...optionsOf(context), limit: LEASES });
    return pool.run((lease) => writeAsHolder(lease, [POOL], context), { timeoutMs: drawTimeout(context) });
  },
  check: (committedHistory) => checkLimit(committedHistory, POOL, LEASES),
};
