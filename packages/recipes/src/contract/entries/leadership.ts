import assert from "node:assert/strict";
import { ClusterJob, LeaderLatch, LeaderSelector, type LeaderTask } from "../../index.ts";
import { type AnyEntry, cleanUp, defineEntry, drain, loop } from "../entry.ts";
import { Exclusion } from "../sweep/requirements.ts";

const leaderLatch = defineEntry<LeaderLatch>({
  name: "LeaderLatch",
  create: (zk, path, options) => new LeaderLatch(zk, path, options),
  methods: {
    start: (latch) => (options) => latch.start(options),
    waitForLeadership: (latch) => (options) => latch.waitForLeadership(options),
    "waitForLeadership (contended)": async (latch, { create, other }) => {
      await create({}, other).start();
      return (options) => latch.waitForLeadership(options);
    },
    close: cleanUp(async (latch) => {
      await latch.start();
      return (options) => latch.close(options);
    }),
    "close (contended)": cleanUp(async (latch, { create, other }) => {
      await create({}, other).start();
      await latch.start();
      return (options) => latch.close(options);
    }),
  },
  async use(latch, { wait }) {
    await latch.waitForLeadership(wait);
    assert.ok(latch.isLeader);
  },
  busy: {
    // A term ends only when the leader notices the request for a handover, so it must keep watching its node.
    lead(context) {
      const exclusion = new Exclusion(context);
      for (const worker of context.workers) {
        const latch = worker.recipe;
        worker.keepOpen(
          "the latch",
          () => latch.start(),
          () =>
            worker.repeat("lead", async () => {
              await exclusion.work(worker, await latch.waitForLeadership(context.wait));
              await latch.election.requestHandOver(context.wait);
            }),
        );
      }
    },
  },
  callbacks: {
    onChange: (latch, listener) => {
      latch.onChange(listener);
      return latch.start();
    },
    healthy: (_, healthy, { create }) => create({ healthy }).start(),
  },
  invalidCalls: {
    "an unsupported format": (_, { create }) => create({ format: "kazoo" }),
    "an interval that is a string": (_, { create }) => create({ healthCheckMs: "100" }),
    "a health check timeout of 0": (_, { create }) => create({ healthCheckTimeoutMs: 0 }),
  },
});

const untilStopped = (_: unknown, stop: AbortSignal): Promise<void> =>
  new Promise((resolve) => stop.addEventListener("abort", () => resolve()));

const leaderSelector = defineEntry<LeaderSelector>({
  name: "LeaderSelector",
  create: (zk, path, options) => new LeaderSelector(zk, path, options),
  methods: {
    run: loop((selector) => (options) => selector.run(untilStopped, options)),
    "run (contended)": loop(async (selector, { create, other, own }) => {
      own(await create({}, other).campaign());
      return (options) => selector.run(untilStopped, options);
    }),
    campaign: (selector) => (options) => selector.campaign(options),
    candidates: (selector) => (options) => selector.candidates(options),
    requestHandOver: (selector) => (options) => selector.requestHandOver(options),
    leaders: loop((selector) => (options) => drain(selector.leaders(options))),
  },
  async use(selector, { wait }) {
    const controller = new AbortController();
    await selector.run(() => controller.abort(), { ...wait, signal: controller.signal });
  },
  busy: {
    run(context) {
      const { self, workers, signal } = context;
      const exclusion = new Exclusion(context);
      for (const worker of workers) {
        const worked = worker.progress("the task");
        const task: LeaderTask = (leadership, stop) => exclusion.work(worker, leadership, { stop }).then(worked);
        worker.keepRunning("run", () => worker.recipe.run(task, { signal }));
      }
      const received = self.progress("leaders");
      self.keepRunning("leaders", async () => {
        for await (const _ of self.recipe.leaders({ signal })) received();
      });
    },
  },
  callbacks: { work: (selector, work, { wait }) => selector.run(work, wait) },
});

const clusterJob = defineEntry<ClusterJob>({
  name: "ClusterJob",
  create: (zk, path, options) => new ClusterJob(zk, path, { everyMs: 200, ...options }),
  methods: { run: loop((job) => (options) => job.run(() => undefined, options)) },
  async use(job, { wait }) {
    const controller = new AbortController();
    await job.run(() => controller.abort(), { ...wait, signal: controller.signal });
  },
  busy: {
    run(context) {
      const { workers, signal, create, plain, writeReceipt } = context;
      const ticks = new Set<number>();
      for (const worker of workers) {
        const worked = worker.progress("the job");
        const job = async (tick: Date): Promise<void> => {
          context.require(!ticks.has(Number(tick)) || context.hasReplacedSubtree, "a tick has run twice");
          ticks.add(Number(tick));
          await writeReceipt((receipt) => plain(worker.zk.create(receipt)));
          worked();
          // The job outlasts the interval, so that the other process gets the next tick.
          await worker.sleep(signal, 1500);
        };
        worker.keepRunning("run", () => create({ everyMs: 1000 }, worker.zk).run(job, { signal }));
      }
    },
  },
  callbacks: {
    job: (job, callback, { wait }) => job.run(callback, wait),
    claim: (job, claim, { wait }) => job.run(() => undefined, { ...wait, claim }),
    onError: (_, onError, { create, wait }) => create({ onError }).run(() => assert.fail("the job fails"), wait),
  },
  synchronousCallbacks: {
    next: (_, next, { create, wait }) => create({ everyMs: undefined, next }).run(() => undefined, wait),
  },
  invalidCalls: {
    "no schedule": (_, { create }) => create({ everyMs: undefined }),
    "a lateness of 0": (_, { create }) => create({ maxLatenessMs: 0 }),
    "two schedules": (_, { create }) => create({ next: () => new Date() }),
    "a schedule that returns a number": (_, { create }) =>
      create({ everyMs: undefined, next: () => 1 }).run(() => undefined),
  },
});

export const LEADERSHIP: readonly AnyEntry[] = [leaderLatch, leaderSelector, clusterJob];
