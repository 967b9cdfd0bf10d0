/** Checks the queues in a namespace that has reached its hard quota. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { QuotaExceededError, text, type ZooKeeper } from "@vivarium/client";
import {
  type BaseQueue,
  DelayQueue,
  PriorityQueue,
  Queue,
  type QueueOptions,
  ShardedQueue,
  UnrecoverableError,
} from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";

const PATH = "/team/jobs";
const QUOTA = "/zookeeper/quota/team";
const FIRST = "a".repeat(100);
const ITEMS = [FIRST, ...["b", "c", "d", "e", "f"].map((letter) => letter.repeat(100))];
const onError = (): void => undefined;
const ENFORCED = { settings: { enforceQuota: true } };

type Options = Omit<QueueOptions<string>, "codec" | "format">;
type Open = (zk: ZooKeeper, options?: Options) => { queue: BaseQueue<string>; put(value: string): Promise<void> };

const KINDS: Readonly<Record<"Queue" | "PriorityQueue" | "DelayQueue" | "ShardedQueue", Open>> = {
  Queue: (zk, options) => {
    const queue = new Queue(zk, PATH, { codec: text, onError, ...options });
    return { queue, put: (value) => queue.put(value) };
  },
  PriorityQueue: (zk, options) => {
    const queue = new PriorityQueue(zk, PATH, { codec: text, format: "kazoo", onError, ...options });
    return { queue, put: (value) => queue.put(value, { priority: 1 }) };
  },
  DelayQueue: (zk, options) => {
    const queue = new DelayQueue(zk, PATH, { codec: text, onError, ...options });
    return { queue, put: (value) => queue.put(value, { delayMs: 1 }) };
  },
  ShardedQueue: (zk, options) => {
    const queue = new ShardedQueue(zk, PATH, { codec: text, onError, ...options });
    return { queue, put: (value) => queue.put(value) };
  },
};

/** Returns a function that sets a hard limit to the current usage plus `free`. */
async function createQuota({
  zk,
  advance,
}: TestContext): Promise<(unit: "count" | "bytes", free: number) => Promise<void>> {
  await zk.create("/team");
  await zk.create(`${QUOTA}/zookeeper_limits`, "count=-1,bytes=-1", { makeParents: true });
  await zk.create(`${QUOTA}/zookeeper_stats`, "count=0,bytes=0");
  return async (unit, free) => {
    // Idle markers are deleted within this time.
    await advance(1000);
    const { data } = await zk.getData(`${QUOTA}/zookeeper_stats`, { codec: text });
    const limit = Number(new RegExp(`${unit}=(\\d+)`).exec(data)?.[1]) + free;
    const name = unit === "count" ? "countHardLimit" : "byteHardLimit";
    await zk.setData(`${QUOTA}/zookeeper_limits`, `count=-1,bytes=-1,${name}=${limit}`);
  };
}

/** Starts a worker whose job fails for the values in `failing`. */
function startWorker({ server }: TestContext, queue: BaseQueue<string>, failing: readonly string[] = []) {
  const stop = new AbortController();
  const jobs: string[] = [];
  const work = (value: string): void => {
    jobs.push(value);
    if (failing.includes(value)) throw new Error("invalid job");
  };
  const running = queue.run(work, { signal: stop.signal });
  running.catch(() => undefined);
  return {
    jobs,
    stop: () => {
      stop.abort();
      return server.advanceUntil(running);
    },
  };
}

/** Fills a queue, and then sets a hard limit. */
async function fill(context: TestContext, open: Open, unit: "count" | "bytes", free: number, options?: Options) {
  const setQuota = await createQuota(context);
  const { queue, put } = open(context.zk, options);
  for (const value of ITEMS) await put(value);
  await setQuota(unit, free);
  return { queue, put, setQuota };
}

const LIMITS = [
  ["count", 1],
  ["bytes", 0],
  ["bytes", -20],
] as const;

for (const [name, open] of Object.entries(KINDS)) {
  for (const [unit, free] of LIMITS) {
    const title = `${name}, ${unit} limit with ${free} free`;
    recipeTest(
      `${title}: put rejects, and a worker drains the queue`,
      async (context) => {
        const { queue, put } = await fill(context, open, unit, free);
        await assert.rejects(context.server.advanceUntil(put("g")), {
          name: "QuotaExceededError",
          mayHaveHappened: false,
        });
        const worker = startWorker(context, open(await context.connect()).queue);
        await context.advance(20_000);
        await worker.stop();
        assert.deepEqual([worker.jobs, await queue.size()], [ITEMS, 0]);
      },
      ENFORCED,
    );

    recipeTest(
      `${title}: take and done drain the queue`,
      async (context) => {
        const { queue } = await fill(context, open, unit, free);
        for (const value of ITEMS) {
          const item = await context.server.advanceUntil(queue.take());
          assert.equal(item.value, value);
          await context.server.advanceUntil(item.done());
        }
        assert.equal(await queue.size(), 0);
      },
      ENFORCED,
    );

    for (const maxAttempts of [1, 2]) {
      recipeTest(
        `${title}: a job that fails ${maxAttempts} times does not block the others`,
        async (context) => {
          const { queue } = await fill(context, open, unit, free, { maxAttempts });
          const worker = startWorker(context, queue, [FIRST]);
          await context.advance(30_000);
          await worker.stop();
          const letters = (await queue.deadLetters()).map(({ value, attempts, error }) => [value, attempts, error]);
          assert.deepEqual(letters, [[FIRST, maxAttempts, "Error: invalid job"]]);
          assert.deepEqual(worker.jobs.sort(), maxAttempts === 1 ? ITEMS : [FIRST, ...ITEMS]);
        },
        ENFORCED,
      );
    }

    for (const [problem, maxAttempts, fail, description] of [
      ["times out", 1, () => new Promise(() => undefined), /timed out/],
      ["is unrecoverable", 5, () => Promise.reject(new UnrecoverableError("no")), /^UnrecoverableError: no$/],
    ] as const) {
      recipeTest(
        `${title}: a job that ${problem} becomes a dead letter after one attempt`,
        async (context) => {
          const { queue } = await fill(context, open, unit, free, { maxAttempts });
          const running = queue.run((value) => value === FIRST && fail(), { jobTimeoutMs: 1000, timeoutMs: 30_000 });
          await assert.rejects(context.server.advanceUntil(running), /still waiting/);
          const [letter] = await queue.deadLetters();
          assert.deepEqual([letter?.attempts, await queue.size()], [1, 0]);
          assert.match(letter?.error ?? "", description);
        },
        ENFORCED,
      );
    }

    recipeTest(
      `${title}: the item of a crashed consumer does not block the others`,
      async (context) => {
        const { server, connect, advance } = context;
        const { queue, setQuota } = await fill(context, open, "count", 100, { maxAttempts: 1 });
        const crashing = await connect();
        await server.advanceUntil(open(crashing).queue.take());
        await server.expireSession(crashing);
        await setQuota(unit, free);
        for (const value of ITEMS.slice(1)) {
          const item = await server.advanceUntil(queue.take());
          assert.equal(item.value, value);
          await item.done();
        }
        await advance(30_000);
        assert.equal(await queue.tryTake(), null);
        assert.deepEqual([await queue.size(), (await queue.deadLetters()).length], [0, 1]);
      },
      ENFORCED,
    );
  }

  recipeTest(
    `${name}: without a free node, a worker logs one warning, and continues in order when the quota is raised`,
    async (context) => {
      const { setQuota } = await fill(context, open, "count", 0);
      const warnings: string[] = [];
      const ignore = (): void => undefined;
      const logger = { debug: ignore, info: ignore, warn: (message: string) => warnings.push(message) };
      const { queue } = open(await context.connect({ logger }));
      assert.equal((await context.server.advanceUntil(queue.peek()))?.value, FIRST);
      await assert.rejects(context.server.advanceUntil(queue.tryTake()), QuotaExceededError);
      const worker = startWorker(context, queue);
      await context.advance(20_000);
      assert.deepEqual([worker.jobs, warnings.length], [[], 1]);
      await setQuota("count", 100);
      await context.advance(20_000);
      await worker.stop();
      assert.deepEqual(worker.jobs, ITEMS);
    },
    ENFORCED,
  );
}

const TENANTS_PATH = "/zookeeper/tenants";
const SUPERUSER = "super:secret";
const superDigest = `super:${createHash("sha1").update(SUPERUSER).digest("base64")}`;

/** Makes /team a tenant of which every client is a member. */
async function createTenant({ connect }: TestContext, limits: { znodes?: number; bytes?: number }): Promise<void> {
  const admin = await connect();
  await admin.addAuth("digest", SUPERUSER);
  const members = [{ scheme: "ip", id: "0.0.0.0/0" }];
  const definition = JSON.stringify({ version: 1, path: "/team", members, limits, isRemoved: false });
  await admin.multi().create("/team").create(TENANTS_PATH).create(`${TENANTS_PATH}/team`, definition).commit();
}

for (const [name, open] of Object.entries(KINDS)) {
  for (const limits of [{ znodes: 12 }, { bytes: 600 }]) {
    recipeTest(
      `${name}: two workers drain a queue that has filled a tenant's limit of ${Object.keys(limits)}`,
      async (context) => {
        await createTenant(context, limits);
        const { queue, put } = open(context.zk);
        const values: string[] = [];
        const fillUp = async (): Promise<void> => {
          while (values.length < 20) {
            const value = String(values.length).padStart(100, "0");
            await put(value);
            values.push(value);
          }
        };
        await assert.rejects(context.server.advanceUntil(fillUp()), QuotaExceededError);
        assert.ok(values.length >= 5);
        const workers = [queue, open(await context.connect()).queue].map((each) => startWorker(context, each));
        await context.advance(20_000);
        for (const worker of workers) await worker.stop();
        assert.deepEqual(workers.flatMap(({ jobs }) => jobs).sort(), values);
      },
      { settings: { "DigestAuthenticationProvider.superDigest": superDigest } },
    );
  }
}

for (const znodes of [11, 12, 13]) {
  recipeTest(
    `many workers drain the small shards that many producers have filled up to ${znodes} nodes`,
    async (context) => {
      await createTenant(context, { znodes });
      const queues: ShardedQueue<string>[] = [];
      for (let i = 0; i < 5; i++)
        queues.push(new ShardedQueue(await context.connect(), PATH, { codec: text, onError, shardItems: 2 }));
      const values: string[] = [];
      for (let round = 0; round < 10; round++) {
        const puts = queues.map(async (queue, i) => {
          await queue.put(`${round}-${i}`);
          values.push(`${round}-${i}`);
        });
        await context.server.advanceUntil(Promise.allSettled(puts));
      }
      assert.ok(values.length > 0 && values.length < znodes);
      const workers = queues.map((queue) => startWorker(context, queue));
      await context.advance(30_000);
      for (const worker of workers) await worker.stop();
      assert.deepEqual(workers.flatMap(({ jobs }) => jobs).sort(), values.sort());
    },
    { settings: { "DigestAuthenticationProvider.superDigest": superDigest } },
  );
}

for (const name of ["Queue", "DelayQueue"] as const) {
  recipeTest(
    `${name}: with its locks and markers outside the quota, a queue that exceeds it drains`,
    async (context) => {
      await fill(context, KINDS[name], "count", -3);
      const { queue } = KINDS[name](await context.connect(), { lockPath: "/free/locks", journalPath: "/free/markers" });
      const worker = startWorker(context, queue);
      await context.advance(1000);
      await worker.stop();
      assert.deepEqual(worker.jobs, ITEMS);
    },
    ENFORCED,
  );
}

recipeTest(
  "fail rejects at the quota, and leaves the item held",
  async (context) => {
    const { queue } = await fill(context, KINDS.Queue, "bytes", 0, { maxAttempts: 1 });
    const item = await queue.take();
    await assert.rejects(context.server.advanceUntil(item.fail("no")), QuotaExceededError);
    assert.equal(item.isHeld, true);
    await item.release();
  },
  ENFORCED,
);

recipeTest(
  "a producer that keeps trying does not occupy the last free node",
  async (context) => {
    const { put } = await fill(context, KINDS.Queue, "count", 1);
    const worker = startWorker(context, KINDS.Queue(await context.connect()).queue);
    for (let tries = 0; tries < 20; tries++) {
      await put("more").catch((error) => assert.ok(error instanceof QuotaExceededError));
      await context.advance(100);
    }
    assert.deepEqual(worker.jobs.slice(0, ITEMS.length), ITEMS);
    await worker.stop();
  },
  ENFORCED,
);

recipeTest(
  "a dead letter can be deleted without a free node",
  async (context) => {
    const { queue, setQuota } = await fill(context, KINDS.Queue, "count", 100, { maxAttempts: 1 });
    await (await queue.take()).fail("no");
    await setQuota("count", 0);
    await assert.rejects(queue.redrive("dead-0000000000"), QuotaExceededError);
    assert.equal(await queue.deleteDeadLetter("dead-0000000000"), true);
  },
  ENFORCED,
);

recipeTest(
  "a large abandoned item can be locked at a byte limit",
  async (context) => {
    const { server, zk, connect, advance } = context;
    const setQuota = await createQuota(context);
    const { queue, put } = KINDS.PriorityQueue(zk);
    for (const value of ["x".repeat(600_000), "small"]) await put(value);
    const crashing = await connect();
    await KINDS.PriorityQueue(crashing).queue.take();
    await server.expireSession(crashing);
    await setQuota("bytes", 0);
    const worker = startWorker(context, queue);
    await advance(5000);
    await worker.stop();
    assert.deepEqual([worker.jobs.map(({ length }) => length).sort(), await queue.size()], [[5, 600_000], 0]);
  },
  ENFORCED,
);

recipeTest(
  "one free node is enough even if the parent of the locks is missing",
  async (context) => {
    const { queue, setQuota } = await fill(context, KINDS.Queue, "count", 100);
    await context.zk.delete(`${PATH}-locks`);
    await setQuota("count", 1);
    const workers = [queue, KINDS.Queue(await context.connect()).queue].map((each) => startWorker(context, each));
    await context.advance(5000);
    for (const worker of workers) await worker.stop();
    assert.deepEqual(workers.flatMap(({ jobs }) => jobs).sort(), ITEMS);
  },
  ENFORCED,
);
