import assert from "node:assert/strict";
import { Barrier, CountdownLatch, DoubleBarrier } from "../../index.ts";
import { type AnyEntry, cleanUp, defineEntry } from "../entry.ts";
import { Outcome } from "../scenario.ts";
import { countIncrements } from "../sweep/requirements.ts";

const barrier = defineEntry<Barrier>({
  name: "Barrier",
  create: (zk, path, options) => new Barrier(zk, path, options),
  methods: {
    set: (barrier) => (options) => barrier.set(options),
    remove: (barrier) => (options) => barrier.remove(options),
    "remove (set)": async (barrier) => {
      await barrier.set();
      return (options) => barrier.remove(options);
    },
    wait: (barrier) => (options) => barrier.wait(options),
    "wait (set)": async (barrier) => {
      await barrier.set();
      return (options) => barrier.wait(options);
    },
  },
  async use(barrier, { wait }) {
    await barrier.set(wait);
    await Promise.all([barrier.wait(wait), barrier.remove(wait)]);
  },
  async assertEffect({ other, path }) {
    assert.equal(await other.exists(path), null);
  },
  busy: {
    "set and wait"(context) {
      const { self, peer, signal, require } = context;
      let [setter, waiter] = [self, peer];
      peer.repeat("write", () => context.plain(peer.zk.create(`${context.path}-sibling`, "", { orSet: true })));
      self.repeat("set, wait and remove", async () => {
        await setter.recipe.set({ signal });
        const waiting = new Outcome(() => waiter.recipe.wait({ signal }));
        await setter.sleep();
        require(waiting.state !== "resolved" || context.hasReplacedSubtree, "wait has passed a barrier that is set");
        await setter.recipe.remove({ signal });
        await waiting.settled;
        if (waiting.state === "rejected") throw waiting.error;
        [setter, waiter] = [waiter, setter];
      });
    },
  },
  invalidCalls: { "the root as the path": (_, { zk }) => new Barrier(zk, "/") },
});

const COUNT = 1_000_000;

const countdownLatch = defineEntry<CountdownLatch>({
  name: "CountdownLatch",
  create: (zk, path, options) => new CountdownLatch(zk, path, { count: COUNT, ...options }),
  methods: {
    countDown: (latch) => (options) => latch.countDown(options),
    remaining: (latch) => (options) => latch.remaining(options),
    wait: (latch) => (options) => latch.wait(options),
  },
  async use(latch, { wait }) {
    await latch.countDown(wait);
  },
  async assertEffect({ create, other }, uses) {
    assert.equal(await create({}, other).remaining(), COUNT - uses);
  },
  busy: {
    countDown(context) {
      const count = countIncrements(context, async () => COUNT - (await context.peer.recipe.remaining()));
      for (const worker of context.workers) {
        worker.repeat("countDown", () => count(worker.recipe.countDown(context.wait)));
      }
    },
  },
  invalidCalls: {
    "a count of 0": (_, { create }) => create({ count: 0 }),
    "a count instead of options": (_, { zk, path }) => new CountdownLatch(zk, path, 3 as never),
  },
});

const doubleBarrier = defineEntry<DoubleBarrier>({
  name: "DoubleBarrier",
  create: (zk, path, options) => new DoubleBarrier(zk, path, { members: 1, ...options }),
  methods: {
    enter: (barrier) => (options) => barrier.enter(options),
    "enter (alone)": (_, { create }) => {
      const barrier = create({ members: 2 });
      return (options) => barrier.enter(options);
    },
    run: (barrier) => (options) => barrier.run(() => undefined, options),
    "BarrierMembership.leave": cleanUp(async (barrier, { own }) => {
      const membership = own(await barrier.enter());
      return (options) => membership.leave(options);
    }),
  },
  async use(barrier, { wait }) {
    const membership = await barrier.enter(wait);
    await membership.leave(wait);
  },
  busy: {
    run({ workers, create, signal, require }) {
      const arrivals = [0, 0];
      for (const [index, worker] of workers.entries()) {
        const barrier = create({ members: 2 }, worker.zk);
        const work = (): Promise<void> => {
          require(arrivals[1 - index] !== 0, "a member has entered alone");
          return worker.sleep();
        };
        worker.repeat("run", () => {
          arrivals[index] = 1;
          return barrier.run(work, { signal });
        });
      }
    },
  },
  callbacks: { work: (barrier, work) => barrier.run(work) },
  invalidCalls: { "no members": (_, { create }) => create({ members: undefined }) },
  notApplicable: {
    "long outage: BarrierMembership.leave":
      "leave() promises that all members have left, so it waits. Disposal and run() are limited to the session.",
  },
});

export const BARRIERS: readonly AnyEntry[] = [barrier, countdownLatch, doubleBarrier];
