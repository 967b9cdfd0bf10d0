import assert from "node:assert/strict";
import { ClusterJob, LeaderLatch, LeaderSelector } from "../../index.ts";
import { type AnyEntry, cleanUp, defineEntry, drain, loop } from "../entry.ts";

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
  callbacks: {
    job: (job, callback, { wait }) => job.run(callback, wait),
    claim: (job, claim, { wait }) => job.run(() => undefined, { ...wait, claim }),
    onError: (job, onError, { wait }) => job.run(() => assert.fail("the job fails"), { ...wait, onError }),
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
