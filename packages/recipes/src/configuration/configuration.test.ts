// cspell:ignore chekcout
import assert from "node:assert/strict";
import {
  CodecError,
  json,
  type RequestError,
  type StandardSchema,
  schema,
  worldACL,
  type ZooKeeper,
} from "@vivarium/client";
import { ObservedClient } from "../contract/observed-client.ts";
import { Configuration, FeatureFlags } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

interface Limits {
  connections: number;
}

/** A minimal Standard Schema validator, like those of Zod. */
const limits: StandardSchema<unknown, Limits> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) =>
      Number.isInteger((value as Limits | null)?.connections)
        ? { value: value as Limits }
        : { issues: [{ message: "must be a whole number", path: ["connections"] }] },
  },
};
const options = { codec: schema(limits), initial: { connections: 1 }, unit: "host-1", onError: () => undefined };

recipeTest("a configuration always has a valid value", async ({ zk, connect, advance }) => {
  const config = new Configuration(await connect(), "/config/limits", options);
  assert.deepEqual(config.value, { connections: 1 });
  await config.start();
  await new Configuration(zk, "/config/limits", options).set({ connections: 2 });
  await advance();
  assert.deepEqual(config.value, { connections: 2 });
  await zk.setData("/config/limits", '{"connections":"many"}');
  await advance();
  assert.deepEqual(config.value, { connections: 2 });
  const problem = config.problems.get("/config/limits");
  assert.ok(problem instanceof CodecError && /connections: must be a whole number/.test(problem.message), `${problem}`);
  await assert.rejects(config.set({ connections: 1.5 }), CodecError);
  await config.set({ connections: 3 });
  await advance();
  assert.deepEqual([config.value, config.problems.size], [{ connections: 3 }, 0]);
  await config.close();
});

recipeTest("a rollout grows monotonically, and set() completes it atomically", async ({ zk, connect, advance }) => {
  const config = await new Configuration(await connect(), "/limits", options).start();
  const admin = new Configuration(zk, "/limits", options);
  const users = Array.from({ length: 1000 }, (_, at) => `user-${at}`);
  const usersWithNewValue = (): Set<string> => new Set(users.filter((user) => config.valueFor(user).connections === 9));
  let before = new Set<string>();
  for (const percent of [10, 50]) {
    await admin.rollOut({ connections: 9 }, { percent });
    await advance();
    const currentUsers = usersWithNewValue();
    assert.ok(Math.abs(currentUsers.size - percent * 10) < 50, `${currentUsers.size} of 1000 have it at ${percent} %`);
    for (const user of before) assert.ok(currentUsers.has(user), `${user} lost the new value`);
    before = currentUsers;
  }
  assert.deepEqual(config.rollout, { value: { connections: 9 }, percent: 50 });
  const counts: number[] = [];
  config.onChange(() => counts.push(usersWithNewValue().size));
  await admin.set({ connections: 9 });
  await advance();
  assert.deepEqual([counts, config.rollout], [[1000], null]);
  await assert.rejects(admin.rollOut({ connections: 1 }, { percent: 101 }), RangeError);
  await zk.create("/limits/rollout", "5");
  await advance();
  assert.deepEqual([usersWithNewValue().size, [...config.problems.keys()]], [1000, ["/limits/rollout"]]);
  await config.close();
});

recipeTest(
  "feature flags apply defaults, percentages and per-unit overrides, and ignore invalid data",
  async ({ zk, connect, advance }) => {
    const flags = new FeatureFlags(
      await connect(),
      "/flags",
      { checkout: false, dark: true },
      { onError: () => undefined },
    );
    assert.deepEqual([flags.isOn("checkout", "a"), flags.isOn("dark")], [false, true]);
    await flags.start();
    await flags.set("checkout", { percent: 50, on: ["a"], off: ["b"] });
    await advance();
    assert.deepEqual(
      [flags.isOn("checkout", "a"), flags.isOn("checkout", "b"), flags.isOn("checkout")],
      [true, false, false],
    );
    const on = Array.from({ length: 1000 }, (_, at) => flags.isOn("checkout", `user-${at}`)).filter(Boolean).length;
    assert.ok(Math.abs(on - 500) < 50, `${on}`);
    await zk.setData("/flags/checkout", '{"percent":"all"}');
    await advance();
    assert.deepEqual([flags.isOn("checkout", "a"), [...flags.problems.keys()]], [true, ["/flags/checkout"]]);
    await assert.rejects(flags.set("dark", { percent: 200 }), CodecError);
    // @ts-expect-error A misspelt name does not compile.
    assert.throws(() => flags.isOn("chekcout"), /the known flags are checkout, dark/);
    await flags.set("dark", false);
    await advance();
    assert.equal(flags.isOn("dark"), false);
    await flags.close();
  },
);

for (const data of ["{", "[]", '{"percentage":100}']) {
  recipeTest(
    `start() rejects the invalid flag ${data} if it is listed, until set() replaces it`,
    async ({ server, zk }) => {
      await server.seed({ flags: { dark: data, unlisted: data } });
      const flags = new FeatureFlags(zk, "/flags", { dark: true }, { onError: () => undefined });
      await assert.rejects(flags.start(), { name: "CodecError", path: "/flags/dark" });
      await flags.set("dark", false);
      await flags.start();
      assert.equal(flags.isOn("dark"), false);
      await flags.close();
    },
  );
}

const STARTS: Readonly<Record<string, (config: Configuration<Limits>) => Promise<unknown>>> = {
  "start()": (config) => config.start(),
  "an iteration": (config) => config.values().next(),
};

for (const [name, start] of Object.entries(STARTS)) {
  recipeTest(`${name} rejects an invalid stored value, until set() replaces it`, async ({ server, zk, advance }) => {
    await server.seed({ limits: '{"threads":5}' });
    const config = new Configuration(zk, "/limits", options);
    await assert.rejects(start(config), { name: "CodecError", message: /connections: must be a whole number/ });
    await advance();
    assert.deepEqual(server.leaks().watches, []);
    await config.set({ connections: 2 });
    await start(config);
    assert.deepEqual(config.value, { connections: 2 });
    await config.close();
  });
}

recipeTest(
  "a subscriber is told of an invalid stored value, and gets the next valid one",
  async ({ server, zk, advance }) => {
    await server.seed({ limits: '{"threads":5}' });
    const [errors, values]: [unknown[], Limits[]] = [[], []];
    const config = new Configuration(zk, "/limits", { ...options, onError: (error) => errors.push(error) });
    config.subscribe(() => values.push(config.value));
    await assert.rejects(config.start(), CodecError);
    await config.set({ connections: 2 });
    await advance();
    assert.deepEqual([errors.length, values], [1, [{ connections: 2 }]]);
    await config.close();
  },
);

recipeTest("start() reads the value again, even if a subscriber has kept the invalid one", async ({ server, zk }) => {
  await server.seed({ limits: '{"threads":5}' });
  const values: Limits[] = [];
  const config = new Configuration(zk, "/limits", options);
  config.subscribe(() => values.push(config.value));
  await assert.rejects(config.start(), CodecError);
  await assert.rejects(config.start(), CodecError);
  await config.set({ connections: 2 });
  await config.start();
  assert.deepEqual(values, [{ connections: 2 }]);
  await config.close();
});

recipeTest("flags do not start on their defaults if their parent cannot be read", async ({ server, zk }) => {
  await server.seed({ flags: { dark: "true" } });
  await zk.setACL("/flags", [worldACL("c")]);
  const flags = new FeatureFlags(zk, "/flags", { dark: false }, { onError: () => undefined });
  await assert.rejects(flags.start(), { name: "NoAuthError", path: "/flags" });
});

recipeTest("the data of the flags' parent is not taken for a flag of the same name", async ({ server, zk }) => {
  await server.seed({ search: "The flags of the search team", "search/search": "true" });
  const flags = await new FeatureFlags(zk, "/search", { search: false }, { onError: () => undefined }).start();
  assert.equal(flags.isOn("search"), true);
  await flags.close();
});

for (const [stored, nodes, connections] of [
  ["an empty node", { limits: "" }, 1],
  ["an invalid rollout", { limits: '{"connections":2}', "limits/rollout": '100 {"threads":5}' }, 2],
] as const) {
  recipeTest(`a configuration starts with ${stored}`, async ({ server, zk }) => {
    await server.seed(nodes);
    const config = await new Configuration(zk, "/limits", options).start();
    assert.deepEqual(config.value, { connections });
    await config.close();
  });
}

recipeTest("a configuration can be null, and ignores unrelated children", async ({ server, zk }) => {
  await server.seed({ limit: "null", "limit/notes": "not a rollout" });
  const config = await new Configuration(zk, "/limit", { codec: json<number | null>(), initial: 1 }).start();
  assert.deepEqual([config.value, config.problems.size], [null, 0]);
  await config.close();
});

const WRITES: Readonly<Record<string, (zk: ZooKeeper, value: number) => Promise<void>>> = {
  "/config": (zk, value) => new Configuration(zk, "/config", { codec: json(), initial: 0 }).set(value),
  "/config/rollout": (zk, value) =>
    new Configuration(zk, "/config", { codec: json(), initial: 0 }).rollOut(value, { percent: 10 }),
  "/flags/dark": (zk, value) => new FeatureFlags(zk, "/flags", { dark: false }).set("dark", { percent: value }),
};

for (const [path, write] of Object.entries(WRITES)) {
  for (const drop of ["dropNextReply", "dropNextRequest"] as const) {
    recipeTest(`a write to ${path} is applied at most once after ${drop} and a renewal`, async (context) => {
      const { server, zk, advance } = context;
      await write(zk, 1);
      const client = new ObservedClient(1000);
      await client.connect(server, { sessionTimeoutMs: 10_000, backoff: { maxMs: 100 } });
      client.isPartitioned = true;
      server[drop]("multi");
      const writing = write(client.zk, 2).catch((error: RequestError) => error);
      await advance();
      await server.expireSession(client.zk);
      if (drop === "dropNextReply") await write(zk, 3);
      client.isPartitioned = false;
      const error = await server.advanceUntil(writing);
      const expected = drop === "dropNextReply" ? [2, true] : [1, undefined];
      assert.deepEqual([server.node(path)?.stat.version, error?.mayHaveHappened], expected);
    });
  }
}
