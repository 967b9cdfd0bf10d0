/** The cases of the queues. */
import assert from "node:assert/strict";
import { json, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { type BaseQueue, DelayQueue, PriorityQueue, Queue, type QueueOptions, ShardedQueue } from "../../index.ts";
import { PATH } from "../scenario.ts";
import {
  codecOf,
  expectRejection,
  type Fields,
  RENAMED_FIELD,
  schemaError,
  type Version,
  type VersionCase,
  valueFrom,
  versionCase,
} from "./deployment.ts";

interface OpenQueue {
  readonly queue: BaseQueue<Fields>;
  put(value: Fields, options?: WaitOptions): Promise<void>;
}

type Create = (zk: ZooKeeper, options: Omit<QueueOptions<Fields>, "format">) => OpenQueue;

const KINDS = {
  Queue(zk, options) {
    const queue = new Queue(zk, PATH, options);
    return { queue, put: (value, wait) => queue.put(value, wait) };
  },
  PriorityQueue(zk, options) {
    const queue = new PriorityQueue(zk, PATH, options);
    return { queue, put: (value, wait) => queue.put(value, { priority: 1, ...wait }) };
  },
  DelayQueue(zk, options) {
    const queue = new DelayQueue(zk, PATH, options);
    return { queue, put: (value, wait) => queue.put(value, { delayMs: 0, ...wait }) };
  },
  ShardedQueue(zk, options) {
    const queue = new ShardedQueue(zk, PATH, options);
    return { queue, put: (value, wait) => queue.put(value, wait) };
  },
} satisfies Record<string, Create>;

const WAIT: WaitOptions = { timeoutMs: 5000 };

function open(create: Create, { zk, onError }: Version<unknown>, options: object = {}): OpenQueue {
  return create(zk, { codec: json(), onError, ...options });
}

/** An item that a worker cannot decode is kept unchanged, and does not block the others. */
function schemaCase(create: Create): VersionCase {
  return versionCase<string>("schema", RENAMED_FIELD, async ({ old, next, until }) => {
    const queueOf = (version: Version<string>) => open(create, version, { codec: codecOf(version) });
    const jobs: Fields[] = [];
    const work = (version: Version<string>): void =>
      version.keepRunning((options) => queueOf(version).queue.run((value) => jobs.push(value), options));
    await queueOf(next).put(valueFrom(next));
    await expectRejection(queueOf(old).queue.take(WAIT), ...schemaError(old));
    await queueOf(old).put(valueFrom(old));
    work(old);
    await until(() => jobs.length === 1 && old.reports.length > 0);
    old.expectReports(...schemaError(old), "dead letter", "redrive");
    await old.leave();
    work(next);
    const { queue } = queueOf(next);
    for (const { name } of await queue.deadLetters()) await queue.redrive(name);
    await until(() => jobs.length === 2);
    assert.deepEqual(jobs, [valueFrom(old), valueFrom(next)]);
  });
}

/** The worker that records a failure applies its own options. */
function retryCase(create: Create): VersionCase {
  const settings = [
    { maxAttempts: 2, retryDelayMs: 1000 },
    { maxAttempts: 4, retryDelayMs: 8000 },
  ] as const;
  return versionCase<(typeof settings)[number]>("maxAttempts and backoff", settings, async (deployment) => {
    const { old, next, nowMs } = deployment;
    const [oldQueue, { queue }] = [open(create, old, old.setting), open(create, next, next.setting)];
    await oldQueue.put({});
    await (await oldQueue.queue.take(WAIT)).fail(new Error("failed"));
    await old.leave();
    let delayMs: number = old.setting.retryDelayMs;
    for (let attempt = 2; attempt <= next.setting.maxAttempts; attempt++) {
      const failedAtMs = nowMs();
      const item = await queue.take();
      const waitedMs = nowMs() - failedAtMs;
      assert.ok(waitedMs > 0.9 * delayMs && waitedMs < 1.4 * delayMs, `waited ${waitedMs} ms, not ${delayMs}`);
      assert.equal(item.attempt, attempt);
      await item.fail(new Error("failed"));
      delayMs = next.setting.retryDelayMs * 2 ** (attempt - 1);
    }
    const attempts = (await queue.deadLetters()).map((letter) => letter.attempts);
    assert.deepEqual(attempts, [next.setting.maxAttempts]);
  });
}

/** Each item of both producers is delivered once. */
function sizeCase(create: Create, option: "maxItems" | "shardItems"): VersionCase {
  return versionCase<number>(option, [2, 5], async ({ old, next, both, sleep, until }) => {
    const queueOf = (version: Version<number>) => open(create, version, { [option]: version.setting });
    const jobs: unknown[] = [];
    let puts = 0;
    const produce = async (version: Version<number>, count = 8): Promise<void> => {
      const { put } = queueOf(version);
      for (let left = count; left > 0; left--) await put({ number: puts++ });
    };
    const producing = Promise.all(both.map((version) => produce(version)));
    await sleep(1000);
    if (option === "maxItems") assert.equal(await queueOf(next).queue.size(), 5);
    for (const version of both) {
      version.keepRunning((options) => queueOf(version).queue.run(({ number }) => jobs.push(number), options));
    }
    await producing;
    await old.leave();
    await produce(next);
    await until(() => jobs.length >= puts);
    assert.deepEqual([jobs.length, new Set(jobs).size], [24, 24]);
  });
}

/** The backlog of another kind of queue must not be stranded in silence. */
function kindCase(kinds: [keyof typeof KINDS, keyof typeof KINDS]): VersionCase {
  return versionCase("the class", kinds, async ({ old, next }) => {
    const [oldQueue, nextQueue] = [open(KINDS[old.setting], old), open(KINDS[next.setting], next)];
    await oldQueue.put({});
    await expectRejection(nextQueue.queue.take(WAIT), "ForeignNodeError", "one recipe per path");
    await (await oldQueue.queue.take(WAIT)).done();
    await old.leave();
    await next.zk.deleteSubtree(PATH);
    await nextQueue.put({});
    await (await nextQueue.queue.take(WAIT)).done();
  });
}

const casesOf = (create: Create, size: "maxItems" | "shardItems"): VersionCase[] => [
  schemaCase(create),
  retryCase(create),
  sizeCase(create, size),
];

export const QUEUE_CASES = {
  DelayQueue: casesOf(KINDS.DelayQueue, "maxItems"),
  PriorityQueue: [...casesOf(KINDS.PriorityQueue, "maxItems"), kindCase(["Queue", "PriorityQueue"])],
  Queue: casesOf(KINDS.Queue, "maxItems"),
  ShardedQueue: [...casesOf(KINDS.ShardedQueue, "shardItems"), kindCase(["Queue", "ShardedQueue"])],
};
