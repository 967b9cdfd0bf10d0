import assert from "node:assert/strict";
import { json } from "@vivarium/client";
import { AtomicLong, AtomicValue, IdBlocks, RateLimiter, SharedCount } from "../../index.ts";
import { type AnyEntry, defineEntry, drain, type Entry, loop } from "../entry.ts";
import { countIncrements } from "../sweep/requirements.ts";

/** The parts of an entry that AtomicValue shares with its subclasses. */
const atomicValue = {
  methods: {
    get: (value) => (options) => value.get(options),
    update: (value) => (options) => value.update((current) => current + 1, options),
    "update (existing node)": async (value) => {
      await value.set(1);
      return (options) => value.update((current) => current + 1, options);
    },
    set: (value) => (options) => value.set(1, options),
    compareAndSet: (value) => (options) => value.compareAndSet(0, 1, options),
    values: loop((value) => (options) => drain(value.values(options))),
  },
  async use(value, { wait }) {
    assert.ok((await value.update((current) => current + 1, wait)) > 0);
  },
  async assertEffect({ create, other }, uses) {
    assert.equal(await create({}, other).get(), uses);
  },
  busy: {
    update(context) {
      const { self, peer, workers, signal, wait } = context;
      const count = countIncrements(context, () => peer.recipe.get());
      for (const worker of workers) {
        worker.repeat("update", () => count(worker.recipe.update((current) => current + 1, wait)));
      }
      const received = self.progress("values");
      self.keepRunning("values", async () => {
        for await (const _ of self.recipe.values({ signal })) received();
      });
    },
  },
  synchronousCallbacks: { change: (value, change) => value.update(change) },
} satisfies Omit<Entry<AtomicValue<number>>, "name" | "create">;

export const COUNTERS: readonly AnyEntry[] = [
  defineEntry<AtomicValue<number>>({
    name: "AtomicValue",
    create: (zk, path, options) => new AtomicValue(zk, path, { codec: json<number>(), initial: 0, ...options }),
    ...atomicValue,
    invalidCalls: {
      "no codec": (_, { create }) => create({ codec: undefined }),
      "no initial value": (_, { zk, path }) => new AtomicValue(zk, path, { codec: json() } as never),
      "a relative journalPath": (_, { create }) => create({ journalPath: "journal" }),
    },
  }),
  defineEntry<AtomicLong>({
    name: "AtomicLong",
    create: (zk, path, options) => new AtomicLong(zk, path, options),
    ...atomicValue,
    methods: {
      ...atomicValue.methods,
      add: (counter) => (options) => counter.add(5, options),
      increment: (counter) => (options) => counter.increment(options),
      decrement: (counter) => (options) => counter.decrement(options),
    },
    invalidCalls: {
      "an unknown format": (_, { create }) => create({ format: "etcd" }),
      "an amount that is a string": (counter) => counter.add("5" as never),
      "an amount for increment": (counter) => counter.increment(5 as never),
    },
  }),
  defineEntry<SharedCount>({
    name: "SharedCount",
    create: (zk, path, options) => new SharedCount(zk, path, options),
    ...atomicValue,
    invalidCalls: { "an initial value above 32 bits": (_, { create }) => create({ initial: 2 ** 31 }) },
  }),
  defineEntry<IdBlocks>({
    name: "IdBlocks",
    create: (zk, path, options) => new IdBlocks(zk, path, { size: 1, ...options }),
    methods: { next: (ids) => (options) => ids.next(options) },
    async use(ids, { wait }) {
      assert.ok((await ids.next(wait)) >= 0);
    },
    async assertEffect({ other, path }, uses) {
      assert.equal(await new AtomicLong(other, path).get(), uses);
    },
    busy: {
      next(context) {
        const ids = new Set<number>();
        for (const worker of context.workers) {
          worker.repeat("next", async () => {
            const id = await context.storing(worker.recipe.next(context.wait));
            context.require(!ids.has(id) || context.hasReplacedSubtree, `the id ${id} was returned twice`);
            ids.add(id);
          });
        }
      },
    },
    invalidCalls: { "a size of 0": (_, { create }) => create({ size: 0 }) },
  }),
  defineEntry<RateLimiter>({
    name: "RateLimiter",
    create: (zk, path, options) => new RateLimiter(zk, path, { limit: 1000, ...options }),
    methods: {
      acquire: (limiter) => (options) => limiter.acquire(1, options),
      tryAcquire: (limiter) => (options) => limiter.tryAcquire(1, options),
      "tryAcquire (clock known)": async (limiter) => {
        await limiter.acquire();
        return (options) => limiter.tryAcquire(1, options);
      },
    },
    use: (limiter, { wait }) => limiter.acquire(1, wait),
    busy: {
      acquire(context) {
        const { clock } = context.server.clientOptions;
        const startMs = clock.monotonicMs();
        let permits = 0;
        for (const worker of context.workers) {
          const limiter = context.create({ limit: 1, perMs: 1000 }, worker.zk);
          worker.repeat("acquire", async () => {
            await context.storing(limiter.acquire(1, context.wait));
            const allowed = 1 + Math.ceil((clock.monotonicMs() - startMs) / 1000);
            context.require(++permits <= allowed || context.hasReplacedSubtree, "the rate was exceeded");
          });
        }
      },
    },
    invalidCalls: {
      "a limit that is a string": (_, { create }) => create({ limit: "10" }),
      "options in place of permits": (limiter) => limiter.acquire({ timeoutMs: 100 } as never),
    },
  }),
];
