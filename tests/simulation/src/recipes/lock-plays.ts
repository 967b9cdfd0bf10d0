/** Locks of all kinds: however sessions end, no two write who exclude each other. */
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@vivarium/recipes";
import { checkHolders, checkLimit, evict, someTimeout, writeAsHolder } from "./holders.ts";
import type { Play, Player } from "./play.ts";

const optionsOf = ({ name, dice }: Player) => ({ holder: name, stopAt: dice.pick(["loss", "suspicion"] as const) });

const MUTEX = "/play/mutex-written";

export const mutex: Play = {
  stage: [MUTEX],
  play: async (player) => {
    const { zk, dice } = player;
    const mutex = new Mutex(zk, "/play/mutex", optionsOf(player));
    if (dice.chance(0.15)) return evict(zk, await mutex.contenders());
    const work = (lock: Parameters<typeof writeAsHolder>[0]) => writeAsHolder(lock, [MUTEX], player);
    return mutex.run(work, { timeoutMs: someTimeout(player) });
  },
  check: (truth) => checkHolders(truth, MUTEX),
};

const TABLE = "/play/table-written";

export const readWriteLock: Play = {
  stage: [TABLE],
  play: async (player) => {
    const { zk, dice } = player;
    const lock = new ReadWriteLock(zk, "/play/table", optionsOf(player));
    const timeoutMs = someTimeout(player);
    if (dice.chance(0.6)) return lock.read.run((held) => writeAsHolder(held, [TABLE], player, "reader"), { timeoutMs });
    return lock.write.run(
      async (writer) => {
        await writeAsHolder(writer, [TABLE], player);
        if (dice.chance(0.5)) return;
        const reader = await lock.downgrade(writer);
        try {
          await writeAsHolder(reader, [TABLE], player, "reader");
        } finally {
          await reader.release();
        }
      },
      { timeoutMs },
    );
  },
  check: (truth) => checkHolders(truth, TABLE),
};

const SHELVES = ["a", "b", "c"];
const shelf = (name: string): string => `/play/shelf-${name}-written`;

export const multiLock: Play = {
  stage: SHELVES.map(shelf),
  play: async (player) => {
    const { zk, dice } = player;
    const left = dice.pick(SHELVES);
    const names = SHELVES.filter((name) => name !== left);
    if (dice.chance(0.5)) names.reverse();
    const lock = new MultiLock(
      zk,
      names.map((name) => `/play/shelf-${name}`),
      optionsOf(player),
    );
    return lock.run(
      async (all) => {
        for (const [at, name] of [...names].sort().entries()) {
          const token = all.handles[at]?.token ?? 0;
          await writeAsHolder({ token, guard: (build) => all.guard(build) }, [shelf(name)], player);
        }
      },
      { timeoutMs: someTimeout(player) },
    );
  },
  check: (truth) => {
    for (const name of SHELVES) checkHolders(truth, shelf(name));
  },
};

const POOL = "/play/pool-written";
const LEASES = 2;

export const semaphore: Play = {
  stage: [POOL],
  play: (player) => {
    const pool = new Semaphore(player.zk, "/play/pool", { ...optionsOf(player), limit: LEASES });
    return pool.run((lease) => writeAsHolder(lease, [POOL], player), { timeoutMs: someTimeout(player) });
  },
  check: (truth) => checkLimit(truth, POOL, LEASES),
};
