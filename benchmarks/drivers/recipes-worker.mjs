// Runs one task of `npm run bench -- --only recipes` in a separate process and prints the results as JSON.
// tests/interop/java/src/RecipeSpeed.java does the same with Curator.
// Usage: node recipes-worker.mjs CHECKOUT HOST:PORT TASK SECONDS CONCURRENCY BATCH BACKLOG
import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { hasStoppedRising, SPAN_SECONDS } from "../src/comparison/steady-rate.ts";

const [checkout, address, task] = process.argv.slice(2);
const [seconds, concurrency, batch, backlog] = process.argv.slice(5).map(Number);
/** The warm-up of the shared counter, whose rate depends on round trips only. */
const WARM_UP_SECONDS = 3;
const MAX_WARM_UP_MS = 40_000;
const COUNTING_CLIENTS = 3;
const DAY_MS = 86_400_000;

const entryPoint = (name) => join(checkout, "packages", name, "dist", "index.js");
/** @type {typeof import("@vivarium/client")} */
const { connect, text } = await import(entryPoint("client"));
/** @type {typeof import("@vivarium/recipes")} */
const { AtomicLong, DelayQueue, Mutex, PriorityQueue, Queue } = await import(entryPoint("recipes"));
// `--compare` may run an older commit, in which the caches were a separate package.
/** @type {typeof import("@vivarium/recipes")} */
const { TreeCache } = await import(
  entryPoint(existsSync(join(checkout, "packages", "caches", "package.json")) ? "caches" : "recipes")
);

const times = (count, callback) => Promise.all(Array.from({ length: count }, callback));

async function lockAndUnlock() {
  const mutex = new Mutex(await connect(address), "/recipes/lock");
  return async () => (await mutex.acquire()).release();
}

/**
 * Fills a queue, and returns a step that adds `count` items and lets a worker process as many, so that the backlog stays.
 * @param {object} oldOptions The options of `put` for the backlog.
 * @param {object} newOptions The options of `put` in a step.
 */
async function besideBacklog(Recipe, count, oldOptions, newOptions) {
  const path = `/recipes/queue-${process.pid}`;
  const [producer, consumer] = await times(2, async () => {
    return new Recipe(await connect(address), path, { codec: text, maxItems: 2 * backlog });
  });
  await times(backlog, () => producer.put("value", oldOptions));
  let remaining = 0;
  let started = Promise.withResolvers();
  let done = Promise.withResolvers();
  const work = async () => {
    while (remaining === 0) await started.promise;
    if (--remaining > 0) return;
    started = Promise.withResolvers();
    done.resolve(undefined);
  };
  void consumer.run(work, { concurrency });
  const step = async () => {
    await times(count, () => producer.put("value", newOptions));
    remaining = count;
    done = Promise.withResolvers();
    started.resolve(undefined);
    await done.promise;
  };
  return [count, step];
}

/**
 * The benchmark tasks by name. Each returns the number of operations in one step, and a function that runs one step.
 */
const steps = {
  lock: async () => [1, await lockAndUnlock()],
  /**
   * Measures a contended lock. Each waiter has a separate session, and a step ends when every waiter has held the lock
   * once.
   */
  async passedLock() {
    const waiters = await times(concurrency, lockAndUnlock);
    return [concurrency, () => Promise.all(waiters.map((waiter) => waiter()))];
  },
  async queue() {
    // An earlier run exits before its last items are acknowledged.
    const path = `/recipes/queue-${process.pid}`;
    const [producer, consumer] = await times(2, async () => {
      return new Queue(await connect(address), path, { codec: text });
    });
    let remaining = 0;
    let resolveDone;
    const work = () => --remaining === 0 && resolveDone();
    void consumer.run(work, { concurrency });
    const step = async () => {
      remaining = batch;
      const done = new Promise((resolve) => {
        resolveDone = resolve;
      });
      await times(batch, () => producer.put("value"));
      await done;
    };
    return [batch, step];
  },
  queueBacklog: () => besideBacklog(Queue, batch, {}, {}),
  priorityBacklog: () => besideBacklog(PriorityQueue, concurrency, { priority: 1 }, { priority: 1 }),
  delayBacklog: () => besideBacklog(DelayQueue, 1, { delayMs: DAY_MS }, { at: new Date(1) }),
  async count() {
    const count = new AtomicLong(await connect(address), "/recipes/count");
    return [1, () => count.increment()];
  },
  async countAtOnce() {
    const count = new AtomicLong(await connect(address), "/recipes/count");
    return [concurrency, () => times(concurrency, () => count.increment())];
  },
};

/**
 * Runs steps sequentially and returns operations per second. Uses the median step time, which is less sensitive to
 * other load on the machine.
 */
async function perSecond(forSeconds, [operations, step]) {
  const tookMs = [];
  const endMs = performance.now() + forSeconds * 1000;
  for (let startMs = performance.now(); startMs < endMs;) {
    await step();
    const nowMs = performance.now();
    tookMs.push(nowMs - startMs);
    startMs = nowMs;
  }
  return (operations * 1000) / tookMs.sort((a, b) => a - b)[Math.floor(tookMs.length / 2)];
}

/** Runs steps until their rate stops rising. */
async function warmUp(step) {
  const endMs = performance.now() + MAX_WARM_UP_MS;
  const rates = [];
  while (!hasStoppedRising(rates, SPAN_SECONDS) && performance.now() < endMs) rates.push(await perSecond(1, step));
}

/** Lets several clients increment one counter without a pause, and returns the rate of the slowest. */
async function slowestPerSecond() {
  const counters = await times(COUNTING_CLIENTS, async () => new AtomicLong(await connect(address), "/recipes/count"));
  const startMs = performance.now() + WARM_UP_SECONDS * 1000;
  const incrementsOf = async (counter) => {
    let increments = 0;
    for (;;) {
      await counter.increment();
      const elapsedMs = performance.now() - startMs;
      if (elapsedMs > seconds * 1000) return increments;
      if (elapsedMs > 0) increments++;
    }
  };
  return Math.min(...(await Promise.all(counters.map(incrementsOf)))) / seconds;
}

/**
 * Returns the bytes in use. Runs the garbage collector several times, because off-heap memory is freed only shortly
 * after a collection.
 */
async function liveBytes() {
  for (let times = 0; times < 3; times++) {
    globalThis.gc();
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Measures the initial load of a TreeCache in a process that has not warmed up. */
async function startCache(path) {
  const zk = await connect(address);
  const before = await liveBytes();
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  const cache = await new TreeCache(zk, path).start();
  const tookMs = performance.now() - startMs;
  const { user, system } = process.cpuUsage(cpu);
  const megabytes = ((await liveBytes()) - before) / 1e6;
  return { nodes: cache.size, seconds: tookMs / 1000, cpuSeconds: (user + system) / 1e6, megabytes };
}

if (task === "cache") console.log(JSON.stringify(await startCache("/fill")));
else if (task === "largeCache") console.log(JSON.stringify(await startCache("/large")));
else if (task === "sharedCount") console.log(JSON.stringify({ perSecond: await slowestPerSecond() }));
else {
  const step = await steps[task]();
  await warmUp(step);
  console.log(JSON.stringify({ perSecond: await perSecond(seconds, step) }));
}
process.exit();
