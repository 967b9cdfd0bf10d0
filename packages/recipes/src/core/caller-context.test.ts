/** Callbacks run in the async context of the call that supplied them, whichever request starts or uses the recipe. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { type DataCodec, json } from "@vivarium/client";
import { AtomicValue, LeaderLatch, NodeCache, Queue, ServiceDiscovery } from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";

const user = new AsyncLocalStorage<string>();

/** Records the user that the callback with this name sees. */
type Note = (name: string) => void;

function notingCodec(note: Note): DataCodec<number> {
  const codec = json<number>();
  return {
    encode: (value) => {
      note(`encode ${value}`);
      return codec.encode(value);
    },
    decode: (data, path) => {
      note("decode");
      return codec.decode(data, path);
    },
  };
}

const CASES: [name: string, run: (context: TestContext, note: Note) => Promise<unknown>, expected: string[]][] = [
  [
    "AtomicValue",
    async ({ zk }, note) => {
      const value = user.run("ann", () => new AtomicValue(zk, "/a", { codec: notingCodec(note), initial: 0 }));
      const update = (next: number) =>
        value.update(() => {
          note(`change ${next}`);
          return next;
        });
      await Promise.all([user.run("bob", update, 1), user.run("cy", update, 2)]);
    },
    ["change 1: bob", "change 2: cy", "encode 1: bob", "encode 2: cy"],
  ],
  [
    "a cache",
    async ({ zk, advance }, note) => {
      await zk.create("/a", "1");
      const options = { codec: notingCodec(note), onError: () => note("onError") };
      const cache = user.run("ann", () => new NodeCache(zk, "/a", options));
      await user.run("starter", () => cache.start());
      user.run("bob", () =>
        cache.onChange(() => {
          note("onChange");
          throw new Error("for onError");
        }),
      );
      const selection = user.run("cy", () =>
        cache.select(({ zxid }) => {
          note("select");
          return zxid;
        }),
      );
      user.run("dee", () => selection.subscribe(() => note("subscribe")));
      await zk.setData("/a", "2");
      await advance();
      await cache.close();
    },
    ["decode: ann", "onChange: bob", "onError: ann", "select: cy", "subscribe: dee"],
  ],
  [
    "LeaderLatch",
    async ({ zk, advance }, note) => {
      const healthy = (): boolean => {
        note("healthy");
        return true;
      };
      const latch = user.run("ann", () => new LeaderLatch(zk, "/a", { healthy, onError: () => note("onError") }));
      user.run("bob", () =>
        latch.onChange(() => {
          note("onChange");
          throw new Error("for onError");
        }),
      );
      await user.run("starter", () => latch.start());
      await advance();
      await latch.close();
    },
    ["healthy: ann", "onChange: bob", "onError: ann"],
  ],
  [
    "Queue",
    async ({ zk, advance }, note) => {
      const options = { codec: notingCodec(note), onError: () => note("onError") };
      const queue = user.run("ann", () => new Queue(zk, "/a", options));
      await Promise.all([user.run("bob", () => queue.put(1)), user.run("cy", () => queue.put(2))]);
      const stop = new AbortController();
      const work = (value: number): void => {
        note("work");
        if (value === 2) throw new Error("for onError");
      };
      const running = user.run("dee", () => queue.run(work, { signal: stop.signal }));
      await advance();
      stop.abort();
      await running;
    },
    ["decode: dee", "encode 1: bob", "encode 2: cy", "onError: ann", "work: dee"],
  ],
  [
    "ServiceDiscovery",
    async ({ zk, advance }, note) => {
      const validate = (value: unknown) => {
        note("schema");
        return { value };
      };
      const payload = { "~standard": { version: 1, vendor: "test", validate } } as const;
      const registration = await new ServiceDiscovery(zk, "/a").register({ name: "api", payload: {} });
      const discovery = user.run("ann", () => new ServiceDiscovery(zk, "/a", { payload }));
      await user.run("bob", () => discovery.instances("api"));
      await registration.close();
      await advance();
    },
    ["schema: ann"],
  ],
];

for (const [name, run, expected] of CASES) {
  recipeTest(`the callbacks of ${name} run in the context of their own call`, async (context) => {
    const seen = new Set<string>();
    await run(context, (callback) => seen.add(`${callback}: ${user.getStore()}`));
    assert.deepEqual([...seen].sort(), expected);
  });
}

recipeTest("a batch is written in the context of one of its own callers", async ({ connect }) => {
  const seen: unknown[] = [];
  let onWrite = (): void => undefined;
  const span = {
    spanContext: () => ({ traceId: "", spanId: "", traceFlags: 0 }),
    setStatus: () => undefined,
    end: () => undefined,
  };
  const startSpan = (op: string) => {
    if (op === "multi" || op === "setData") onWrite();
    return span;
  };
  const zk = await connect({ tracer: { startSpan } });
  const queue = new Queue(zk, "/queue", { codec: json<number>() });
  const value = new AtomicValue(zk, "/value", { codec: json<number>(), initial: 0 });
  const writes: (() => Promise<unknown>)[] = [() => queue.put(1), () => value.update((count) => count + 1)];
  for (const write of writes) {
    await write();
    let second: Promise<unknown> | undefined;
    onWrite = () => {
      seen.push(user.getStore());
      second ??= user.run("bob", write);
    };
    await user.run("ann", write);
    await second;
    onWrite = () => undefined;
  }
  assert.deepEqual(seen, ["ann", "bob", "ann", "bob"]);
});
