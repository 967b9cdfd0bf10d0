import assert from "node:assert/strict";
import { type Clock, text, type ZooKeeper } from "@vivarium/client";
import { ClusterJob, type ClusterJobOptions, DelayQueue, RateLimiter } from "./index.ts";
import { claimedTick } from "./leadership/claimed-tick.ts";
import { recipeTest, type TestContext } from "./testing/recipe-test.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/** Steps the server's clock. The clocks of a {@link Machine} are not affected. */
function stepServerClock({ server }: TestContext, byMs: number): void {
  const { clock } = server.clientOptions;
  assert.ok("jumpWall" in clock && typeof clock.jumpWall === "function");
  clock.jumpWall(byMs);
}

const serverNowMs = ({ server }: TestContext): number => server.clientOptions.clock.wallMs();

/** A client with its own wall clock. */
interface Machine {
  readonly zk: ZooKeeper;
  readonly warnings: string[];
  stepWallClock(byMs: number): void;
  /** Lets time pass on all wall clocks, while the monotonic clock and its timers stand still. */
  sleep(ms: number): void;
}

async function startMachine(context: TestContext): Promise<Machine> {
  const shared = context.server.clientOptions.clock;
  let wallOffsetMs = 1_000_000_000_000;
  const clock: Clock = {
    monotonicMs: () => shared.monotonicMs(),
    wallMs: () => Math.floor(shared.monotonicMs() + wallOffsetMs),
    setTimer: (delayMs, callback, options) => shared.setTimer(delayMs, callback, options),
    defer: (callback) => shared.defer(callback),
  };
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (message: string) => void warnings.push(message) };
  const stepWallClock = (byMs: number): void => {
    wallOffsetMs += byMs;
  };
  const sleep = (ms: number): void => {
    stepWallClock(ms);
    stepServerClock(context, ms);
  };
  return { zk: await context.connect({ clock, logger }), warnings, stepWallClock, sleep };
}

const clockWarnings = (...machines: Machine[]): string[] =>
  machines.flatMap(({ warnings }) => warnings.filter((message) => message.includes("leader's clock")));

/** Runs one job on any number of machines, and records its ticks. */
function jobOn(context: TestContext, options: ClusterJobOptions & { everyMs: number }) {
  const controller = new AbortController();
  const runs: Promise<void>[] = [];
  const ticks: { atMs: number; lateMs: number }[] = [];
  const record = (tick: Date) => ticks.push({ atMs: tick.getTime(), lateMs: serverNowMs(context) - tick.getTime() });
  return {
    ticks,
    start: ({ zk }: Machine) => void runs.push(new ClusterJob(zk, "/job", options).run(record, controller)),
    async stop(): Promise<void> {
      controller.abort();
      await context.server.advanceUntil(Promise.all(runs));
      assert.equal(new Set(ticks.map(({ atMs }) => atMs)).size, ticks.length, "a tick ran twice");
    },
  };
}

const CORRECTIONS = [
  { how: "a reconnection", reconnects: true, isJoined: false, settleMs: 5000 },
  { how: "no reconnection", reconnects: false, isJoined: false, settleMs: 65_000 },
  { how: "a new client among outdated ones", reconnects: false, isJoined: true, settleMs: 3000 },
];

for (const { how, reconnects, isJoined, settleMs } of CORRECTIONS) {
  recipeTest(`a job runs again after the server's clock was ahead, with ${how}`, async (context) => {
    const machines = [await startMachine(context), await startMachine(context)];
    const job = jobOn(context, { everyMs: 1000 });
    stepServerClock(context, 8 * HOUR_MS);
    machines.forEach(job.start);
    await context.advance(3000);
    stepServerClock(context, -8 * HOUR_MS);
    if (reconnects) for (const { zk } of machines) context.server.disconnect(zk);
    if (isJoined) machines.push(await startMachine(context));
    machines.slice(2).forEach(job.start);
    await context.advance(settleMs);
    const before = job.ticks.length;
    await context.advance(10_000);
    await job.stop();
    assert.deepEqual(
      job.ticks.slice(before).map(({ lateMs }) => Math.abs(lateMs) < 100),
      Array(10).fill(true),
    );
    const steps = job.ticks.filter(({ atMs }, at) => atMs < (job.ticks[at - 1]?.atMs ?? 0));
    assert.equal(steps.length, 1, "a process with an outdated measurement undid the restart");
    assert.notDeepEqual(clockWarnings(...machines), []);
  });

  recipeTest(`a limiter keeps its rate after the server's clock was ahead, with ${how}`, async (context) => {
    const machines = [await startMachine(context), await startMachine(context)];
    const limiterOf = ({ zk }: Machine) => new RateLimiter(zk, "/limit", { limit: 1, burst: 3 });
    const limiters = machines.map(limiterOf);
    const permitsIn = async (ms: number): Promise<number> => {
      let permits = 0;
      for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 500) {
        for (const limiter of limiters) permits += Number(await context.server.advanceUntil(limiter.tryAcquire()));
        await context.advance(500);
      }
      return permits;
    };
    stepServerClock(context, 8 * HOUR_MS);
    await permitsIn(3000);
    stepServerClock(context, -8 * HOUR_MS);
    if (reconnects) for (const { zk } of machines) context.server.disconnect(zk);
    if (isJoined) machines.push(await startMachine(context));
    limiters.push(...machines.slice(2).map(limiterOf));
    const permits = await permitsIn(settleMs + 10_000);
    assert.ok(Math.abs(permits - (settleMs + 10_000) / 1000) <= 2, `${permits} permits`);
    assert.equal(clockWarnings(...machines).length, 1);
  });
}

recipeTest("a job that waits for a distant tick notices that the server's clock was corrected", async (context) => {
  const job = jobOn(context, { everyMs: 10 * MINUTE_MS });
  stepServerClock(context, 8 * HOUR_MS + 1000 - (serverNowMs(context) % HOUR_MS));
  job.start(await startMachine(context));
  await context.advance(12 * MINUTE_MS);
  stepServerClock(context, -8 * HOUR_MS + 5 * MINUTE_MS);
  await context.advance(4 * MINUTE_MS);
  await job.stop();
  assert.equal(job.ticks.length, 2);
});

recipeTest("a late process does not repeat its tick when it resets the job's node", async (context) => {
  const { server, zk, advance } = context;
  const [prompt, late] = [await startMachine(context), await startMachine(context)];
  const job = jobOn(context, { everyMs: 10_000, maxLatenessMs: Number.POSITIVE_INFINITY });
  await advance(11_000 - (serverNowMs(context) % 10_000));
  job.start(late);
  await advance(8000);
  const tickMs = serverNowMs(context) + 1000;
  // Another process has run the tick, and then one with the clock ahead, while this one was paused.
  job.ticks.push({ atMs: tickMs, lateMs: 0 });
  await zk.create("/job", tickMs + 8 * HOUR_MS, { codec: claimedTick });
  server.pause();
  await advance(3000);
  server.resume();
  job.start(prompt);
  await advance(9000);
  await job.stop();
  assert.equal(job.ticks.at(-1)?.atMs, tickMs + 10_000);
});

for (const backMs of [500, 20_000, 4 * MINUTE_MS]) {
  recipeTest(`no tick runs twice if the server's clock goes back by ${backMs} ms`, async (context) => {
    const machine = await startMachine(context);
    const job = jobOn(context, { everyMs: 2000 });
    job.start(machine);
    await context.advance(backMs + 5000);
    stepServerClock(context, -backMs);
    context.server.disconnect(machine.zk);
    await context.advance(backMs + 5000);
    const before = job.ticks.length;
    await context.advance(4000);
    await job.stop();
    assert.equal(job.ticks.length - before, 2);
    assert.equal(clockWarnings(machine).length, backMs > 1000 ? 1 : 0);
    for (const warning of clockWarnings(machine)) assert.match(warning, /no tick runs until then/);
  });
}

recipeTest("a limiter keeps its reservations when the server's clock goes back", async (context) => {
  const { server, advance } = context;
  const limiterOf = ({ zk }: Machine) => new RateLimiter(zk, "/limit", { limit: 1 });
  const waiting = limiterOf(await startMachine(context)).acquire(30);
  await advance(100);
  stepServerClock(context, -HOUR_MS);
  const limiter = limiterOf(await startMachine(context));
  assert.equal(await server.advanceUntil(limiter.tryAcquire()), false);
  await server.advanceUntil(waiting);
  assert.equal(await server.advanceUntil(limiter.tryAcquire()), false);
  await advance(1500);
  assert.equal(await server.advanceUntil(limiter.tryAcquire()), true);
});

recipeTest("leaders whose clocks differ slightly add no burst at each change", async (context) => {
  const { zk } = await startMachine(context);
  const limiter = new RateLimiter(zk, "/limit", { limit: 1, burst: 2 });
  const startMs = zk.environment.clock.monotonicMs();
  let permits = 0;
  for (let change = 0; change < 10; change++) {
    stepServerClock(context, change % 2 === 0 ? 2000 : -2000);
    context.server.disconnect(zk);
    await context.advance(1000);
    while (await context.server.advanceUntil(limiter.tryAcquire())) permits++;
  }
  assert.ok(permits <= 2 + (zk.environment.clock.monotonicMs() - startMs) / 1000, `${permits} permits`);
});

for (const when of ["before its claim", "during its claim"]) {
  recipeTest(`a tick does not start late if the machine sleeps ${when}`, async (context) => {
    const machine = await startMachine(context);
    const controller = new AbortController();
    const lateMs: number[] = [];
    let sleeps = 1;
    const sleepOnce = (): void => machine.sleep(sleeps-- > 0 ? 14_000 : 0);
    const run = new ClusterJob(machine.zk, "/job", { everyMs: 1000, maxLatenessMs: 2000 }).run(
      (tick) => lateMs.push(serverNowMs(context) - tick.getTime()),
      { signal: controller.signal, claim: when === "during its claim" ? sleepOnce : undefined },
    );
    await context.advance(2500);
    sleepOnce();
    await context.advance(5000);
    controller.abort();
    await context.server.advanceUntil(run);
    assert.ok(lateMs.length >= 5 && Math.max(...lateMs) <= 2000, String(lateMs));
  });
}

recipeTest("long waits for a tick and for an item count the time that the machine slept", async (context) => {
  stepServerClock(context, 1000 - (serverNowMs(context) % HOUR_MS));
  const machine = await startMachine(context);
  const job = jobOn(context, { everyMs: HOUR_MS });
  job.start(machine);
  const queue = new DelayQueue(machine.zk, "/later", { codec: text });
  await context.server.advanceUntil(queue.put("item", { delayMs: HOUR_MS }));
  const taking = queue.take();
  await context.advance(1000);
  machine.sleep(HOUR_MS - 10_000);
  await context.advance(5000);
  await context.assertPending(taking);
  const item = await context.server.advanceUntil(taking, { limitMs: 6000 });
  await context.server.advanceUntil(item.done());
  await job.stop();
  assert.equal(job.ticks.length, 1);
});

const LOCAL_EVENTS: Record<string, (machine: Machine) => void> = {
  "the machine sleeps": (machine) => machine.sleep(14_000),
  "the local wall clock jumps forward": (machine) => machine.stepWallClock(HOUR_MS),
  "the local wall clock jumps back": (machine) => machine.stepWallClock(-HOUR_MS),
};

for (const [event, cause] of Object.entries(LOCAL_EVENTS)) {
  recipeTest(`delays and ticks are accurate after ${event}`, async (context) => {
    const { server, zk, advance } = context;
    const machine = await startMachine(context);
    const queue = new DelayQueue(machine.zk, "/later", { codec: text });
    const job = jobOn(context, { everyMs: 1000 });
    job.start(machine);
    await advance(2000);
    cause(machine);
    await server.advanceUntil(queue.put("item", { delayMs: 8000 }));
    const taking = new DelayQueue(zk, "/later", { codec: text }).take();
    await advance(7900);
    await context.assertPending(taking);
    const item = await server.advanceUntil(taking, { limitMs: 200 });
    await server.advanceUntil(item.done());
    await job.stop();
    assert.ok(job.ticks.length >= 9 && job.ticks.every(({ lateMs }) => Math.abs(lateMs) < 100));
    assert.deepEqual(clockWarnings(machine), []);
  });
}
