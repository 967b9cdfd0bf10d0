/** The cases of the counters, and of the recipes that decode shared values. */
import assert from "node:assert/strict";
import { json } from "@vivarium/client";
import {
  AtomicLong,
  AtomicValue,
  ChildrenCache,
  Configuration,
  FeatureFlags,
  IdBlocks,
  NodeCache,
  RateLimiter,
  ServiceDiscovery,
  SharedCount,
  TreeCache,
  transact,
} from "../../index.ts";
import { PATH } from "../scenario.ts";
import {
  codecOf,
  expectRejection,
  type Fields,
  RENAMED_FIELD,
  requiring,
  schemaError,
  type Version,
  type VersionCase,
  valueFrom,
  versionCase,
} from "./deployment.ts";

function initialCase(Counter: typeof AtomicLong | typeof SharedCount): VersionCase {
  return versionCase<number>("initial", [10, 20], async ({ old, next }) => {
    const increment = ({ zk, setting }: Version<number>) =>
      new Counter(zk, PATH, { initial: setting }).update((value) => value + 1);
    assert.deepEqual([await increment(old), await increment(next)], [old.setting + 1, old.setting + 2]);
    await old.leave();
    assert.equal(await increment(next), old.setting + 3);
  });
}

const counterFormat = versionCase("format", ["curator", "kazoo"], async ({ old, next }) => {
  const oldCounter = new AtomicLong(old.zk, PATH, { format: old.setting });
  const nextCounter = new AtomicLong(next.zk, PATH, { format: next.setting });
  // Eight digits have the size of a Java long.
  for (const value of [7, 10_000_000]) {
    await oldCounter.set(value);
    await expectRejection(nextCounter.increment(), "CodecError", /format option|reset the counter/);
    assert.equal(await oldCounter.get(), value);
  }
  await old.leave();
  await nextCounter.set(7);
  assert.equal(await nextCounter.increment(), 8);
});

const idBlocks = versionCase(
  "size and initial",
  [
    { size: 3, initial: 0 },
    { size: 10, initial: 5 },
  ],
  async ({ old, next, both }) => {
    const ids: number[] = [];
    const draw = async ({ zk, setting }: (typeof both)[0]): Promise<void> => {
      const blocks = new IdBlocks(zk, PATH, setting);
      for (let count = 0; count < 25; count++) ids.push(await blocks.next());
    };
    await Promise.all(both.map(draw));
    await old.leave();
    await draw(next);
    assert.equal(new Set(ids).size, 75);
  },
);

interface Rate {
  readonly limit: number;
  readonly perMs: number;
  readonly burst: number;
}

const PHASE_MS = 10_000;
const permitsPerPhase = ({ limit, perMs }: Rate): number => (PHASE_MS * limit) / perMs;
const describeRate = ({ limit, perMs, burst }: Rate): string => `limit=${limit},perMs=${perMs},burst=${burst}`;

function rateCase(differs: string, rates: [Rate, Rate]): VersionCase {
  return versionCase(differs, rates, async ({ old, next, both, sleep, nowMs }) => {
    const [oldLimiter, nextLimiter] = [
      new RateLimiter(old.zk, PATH, old.setting),
      new RateLimiter(next.zk, PATH, next.setting),
    ];
    /** Takes all permits that become available during one phase. */
    const drain = async (...limiters: RateLimiter[]): Promise<number> => {
      let permits = 0;
      for (const endMs = nowMs() + PHASE_MS; nowMs() < endMs; await sleep(250)) {
        for (const limiter of limiters) while (await limiter.tryAcquire()) permits++;
      }
      return permits;
    };
    const assertBetween = (when: string, permits: number, min: number, max: number): void =>
      assert.ok(
        permits >= Math.floor(min) - 2 && permits <= max + 1,
        `${when}: ${permits} permits, not ${min} to ${max}`,
      );
    await drain(oldLimiter);
    const steady = rates.map(permitsPerPhase);
    assertBetween(
      "together",
      await drain(nextLimiter, oldLimiter),
      Math.min(...steady),
      Math.max(...steady) + next.setting.burst,
    );
    await old.leave();
    const expected = permitsPerPhase(next.setting);
    assertBetween("afterwards", await drain(nextLimiter), expected, expected);
    const noticing = both.filter(({ reports }) => reports.length > 0);
    assert.notEqual(noticing.length, 0, "the versions disagree, but nothing was reported");
    for (const version of noticing) version.expectReports(...rates.map(describeRate), "use the same");
  });
}

const atomicValueOf = (version: Version<string>) =>
  new AtomicValue(version.zk, PATH, { codec: codecOf(version), initial: valueFrom(version) });

const atomicValue = versionCase<string>("schema", RENAMED_FIELD, async ({ old, next, both }) => {
  for (const [writer, reader] of [both, [next, old] as const]) {
    await atomicValueOf(writer).set(valueFrom(writer));
    await expectRejection(atomicValueOf(reader).get(), ...schemaError(reader));
    await expectRejection(atomicValueOf(reader).values().next(), ...schemaError(reader));
    await expectRejection(
      atomicValueOf(reader).update(() => valueFrom(reader)),
      ...schemaError(reader),
    );
  }
  await old.leave();
  assert.deepEqual(await atomicValueOf(next).get(), valueFrom(next));
});

const transaction = versionCase<string>("schema", RENAMED_FIELD, async ({ old, next }) => {
  await old.zk.create(PATH, valueFrom(old), { codec: codecOf(old) });
  const consume = () =>
    transact(next.zk, async (tx) => {
      tx.create(`${PATH}-seen`);
      await tx.get(PATH, { codec: codecOf(next) });
    });
  await expectRejection(consume(), ...schemaError(next));
  await old.leave();
  await next.zk.setData(PATH, valueFrom(next), { codec: codecOf(next) });
  await consume();
});

function cacheCase(Cache: typeof NodeCache | typeof ChildrenCache | typeof TreeCache): VersionCase {
  return versionCase<string>("schema", RENAMED_FIELD, async ({ old, next, sleep }) => {
    const path = `${PATH}/value`;
    const start = (version: Version<string>) => {
      const options = { codec: codecOf(version), onError: version.onError };
      return new Cache<Fields>(version.zk, Cache === NodeCache ? path : PATH, options).start();
    };
    await old.zk.create(PATH, { ...valueFrom(old), ...valueFrom(next) }, { codec: json() });
    await old.zk.create(path, valueFrom(old), { codec: codecOf(old) });
    const [oldCache, nextCache] = [await start(old), await start(next)];
    next.expectReports(path, ...schemaError(next));
    assert.deepEqual([...nextCache.problems.keys()], [path]);
    await next.zk.setData(path, valueFrom(next), { codec: codecOf(next) });
    await sleep(1000);
    old.expectReports(path, ...schemaError(old));
    await oldCache.close();
    await old.leave();
    assert.equal(nextCache.problems.size, 0);
    await nextCache.close();
  });
}

const configurationOf = (version: Version<string>) =>
  new Configuration(version.zk, PATH, {
    codec: codecOf(version),
    initial: { [version.setting]: 0 },
    onError: version.onError,
  });

const configuration = [
  versionCase<string>("schema, at the start", RENAMED_FIELD, async ({ old, next }) => {
    await configurationOf(old).set(valueFrom(old));
    await expectRejection(configurationOf(next).start(), ...schemaError(next));
    // The error may also have gone to `onError`.
    next.reports.length = 0;
    await old.leave();
    await configurationOf(next).set(valueFrom(next));
    const started = await configurationOf(next).start();
    assert.deepEqual(started.value, valueFrom(next));
    await started.close();
  }),
  versionCase<string>("schema, while running", RENAMED_FIELD, async ({ old, next, sleep }) => {
    const shared = { ...valueFrom(old), ...valueFrom(next) };
    await configurationOf(old).set(shared);
    const [oldView, nextView] = [await configurationOf(old).start(), await configurationOf(next).start()];
    for (const write of [
      () => nextView.rollOut(valueFrom(next), { percent: 100 }),
      () => nextView.set(valueFrom(next)),
    ]) {
      await write();
      await sleep(1000);
      old.expectReports(...schemaError(old));
      assert.deepEqual([oldView.value, nextView.value], [shared, valueFrom(next)]);
    }
    await oldView.close();
    await old.leave();
    await nextView.close();
  }),
];

type Defaults = Readonly<Record<string, boolean>>;

const DEFAULTS: [Defaults, Defaults] = [
  { shared: false, search: false },
  { shared: true, checkout: false },
];
const flagsOf = ({ zk, setting, onError }: Version<Defaults>) => new FeatureFlags(zk, PATH, setting, { onError });
const ownFlagOf = ({ setting }: Version<Defaults>): string => Object.keys(setting)[1] as string;

const featureFlags = [
  versionCase("flags and defaults", DEFAULTS, async ({ old, next, sleep }) => {
    const [oldFlags, nextFlags] = [await flagsOf(old).start(), await flagsOf(next).start()];
    const shared = () => [oldFlags.isOn("shared"), nextFlags.isOn("shared")];
    assert.deepEqual(shared(), [old.setting["shared"], next.setting["shared"]]);
    await oldFlags.set("shared", true);
    await nextFlags.set(ownFlagOf(next), true);
    await sleep(1000);
    assert.deepEqual(shared(), [true, true]);
    await oldFlags.close();
    await old.leave();
    assert.ok(nextFlags.isOn(ownFlagOf(next)));
    await nextFlags.close();
  }),
  versionCase("a stored flag that is invalid", DEFAULTS, async ({ old, next, sleep }) => {
    const path = `${PATH}/${ownFlagOf(old)}`;
    await flagsOf(old).set(ownFlagOf(old), true);
    const oldFlags = await flagsOf(old).start();
    await next.zk.setData(path, '{"regions":["eu"]}');
    await sleep(1000);
    old.expectReports("CodecError", path, "a flag must be");
    assert.ok(oldFlags.isOn(ownFlagOf(old)));
    await oldFlags.close();
    await expectRejection(flagsOf(old).start(), "CodecError", path, "a flag must be");
    await old.leave();
    // The new version does not know that flag, so it starts. Both may also have passed the error to `onError`.
    await (await flagsOf(next).start()).close();
    for (const { reports } of [old, next]) reports.length = 0;
  }),
];

const discoveryOf = ({ zk, setting, onError }: Version<string>) =>
  new ServiceDiscovery(zk, PATH, { payload: requiring(setting), onError });
const register = (version: Version<string>) =>
  discoveryOf(version).register({ name: "api", id: version.setting, payload: valueFrom(version) });

const serviceDiscovery = versionCase<string>("payload", RENAMED_FIELD, async ({ old, next, both }) => {
  const [oldInstance, nextInstance] = [await register(old), await register(next)];
  const ids = async (version: Version<string>) => (await discoveryOf(version).instances("api")).map(({ id }) => id);
  for (const version of both) {
    assert.deepEqual(await ids(version), [version.setting]);
    version.expectReports(...schemaError(version));
  }
  await oldInstance.close();
  await old.leave();
  assert.deepEqual(await ids(next), [next.setting]);
  await nextInstance.close();
});

const serviceProvider = versionCase<string>("payload", RENAMED_FIELD, async ({ old, next, until }) => {
  const provider = await discoveryOf(next).service("api").start();
  const [oldInstance, nextInstance] = [await register(old), await register(next)];
  await until(() => provider.names.length === 2);
  next.expectReports(...schemaError(next));
  assert.deepEqual([provider.pick().id, provider.pick().id], [next.setting, next.setting]);
  await oldInstance.close();
  await old.leave();
  await until(() => provider.problems.size === 0);
  await Promise.all([provider.close(), nextInstance.close()]);
});

const PER_SECOND: Rate = { limit: 4, perMs: 1000, burst: 4 };

export const VALUE_CASES = {
  AtomicLong: [initialCase(AtomicLong), counterFormat],
  AtomicValue: [atomicValue],
  ChildrenCache: [cacheCase(ChildrenCache)],
  Configuration: configuration,
  FeatureFlags: featureFlags,
  IdBlocks: [idBlocks],
  NodeCache: [cacheCase(NodeCache)],
  RateLimiter: [
    rateCase("limit", [PER_SECOND, { limit: 2, perMs: 1000, burst: 2 }]),
    rateCase("perMs", [PER_SECOND, { ...PER_SECOND, perMs: 8000 }]),
    rateCase("burst", [PER_SECOND, { ...PER_SECOND, burst: 100 }]),
  ],
  ServiceDiscovery: [serviceDiscovery],
  ServiceProvider: [serviceProvider],
  SharedCount: [initialCase(SharedCount)],
  transact: [transaction],
  TreeCache: [cacheCase(TreeCache)],
};
