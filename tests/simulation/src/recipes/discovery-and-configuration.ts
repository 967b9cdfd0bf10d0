/** Service discovery and configuration workloads: an old value never replaces a newer one. */
import { json } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { Configuration, ServiceDiscovery } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import { checkWhileCurrent, createCacheTest, dataAt } from "./cache-test.ts";
import { checkClosed, expectOwnedAfterHealing } from "./groups.ts";
import { type RecipeTest, type RecipeTestContext, uniqueName } from "./recipe-test-types.ts";
import { withinDeadline } from "./waiting.ts";

const SERVICES = "/play/services";

/** Registers an instance of a service, updates it a few times, and closes it. */
async function register(context: RecipeTestContext, name: string): Promise<void> {
  const { zk, rng, recordResult, sleep } = context;
  const id = uniqueName(context);
  const path = `${SERVICES}/${name}/${id}`;
  const discovery = new ServiceDiscovery<number>(zk, SERVICES);
  const registration = await withinDeadline(context, (options) =>
    discovery.register({ name, id, payload: 0 }, options),
  );
  try {
    for (let left = rng.between(0, 3); left > 0; left--) {
      await sleep(rng.ms(0, 200));
      const payload = (registration.instance.payload ?? 0) + 1;
      await withinDeadline(context, (options) => registration.update({ payload }, options));
    }
    await context.maybeStall();
    if (rng.chance(0.2)) {
      // Delete the node and wait, so that the registration can recreate it. It does so at most once per second.
      await context.evict(path);
      await sleep(rng.ms(0, 1500));
    }
  } finally {
    await withinDeadline(context, (options) => registration.close(options));
    recordResult(`closed ${path}`);
  }
}

export const discovery: RecipeTest = {
  run: (context) => register(context, "api"),
  serve: async (context) => {
    const id = uniqueName(context);
    const registration = await new ServiceDiscovery(context.zk, SERVICES).register({ name: "api", id, payload: 0 });
    await expectOwnedAfterHealing(context, `${SERVICES}/api/${id}`);
    await registration.close();
  },
  check: (committedHistory, results) => {
    const last = new Map<string, number>();
    for (const { zxid, effects } of committedHistory.transactions) {
      for (const effect of effects) {
        if (!effect.path.startsWith(`${SERVICES}/api/`) || effect.kind === "delete") continue;
        const { payload } = JSON.parse(effect.data) as { payload: number };
        const before = last.get(effect.path) ?? 0;
        const message = `0x${zxidHex(zxid)} writes ${payload} to ${effect.path}, after ${before}`;
        if (payload < before)
          committedHistory.report(violation("old data never replaces newer data", message, effect.path));
        last.set(effect.path, payload);
      }
    }
    checkClosed(committedHistory, results);
  },
};

const PROVIDED = `${SERVICES}/provided`;

export const serviceProvider = createCacheTest({
  path: PROVIDED,
  make: ({ zk }) => new ServiceDiscovery<number>(zk, SERVICES).service("provided"),
  write: (context) => register(context, "provided"),
  viewOf: ({ instances }) => instances.map(({ id, payload }) => `${id}=${payload}`),
  expectedAt: (model, zxid) =>
    model
      .childrenAt(PROVIDED, zxid)
      .map((id) => `${id}=${JSON.parse(dataAt(model, `${PROVIDED}/${id}`, zxid) ?? "").payload}`),
});

const CONFIG = "/play/config";
const OBSERVED = "configured ";
const SET_PREFIX = "made ";
const LONGEST_MS = 2000;

async function follow(context: RecipeTestContext, config: Configuration<number>): Promise<void> {
  const { zk, rng, sleep, recordResult, committedHistory } = context;
  const stopChecking = checkWhileCurrent(context, config, {
    view: () => `${config.value}`,
    expectedAt: (zxid) => `${configuredAt(committedHistory, zxid)}`,
  });
  const recordValue = (): void => recordResult(`${OBSERVED}${config.zxid} ${config.value}`);
  config.onChange(recordValue);
  try {
    await config.start({ timeoutMs: LONGEST_MS });
    recordValue();
    if (zk.state === "connected") await sleep(rng.ms(0, LONGEST_MS));
  } finally {
    stopChecking();
    void config.close();
  }
}

/** The expected value at a zxid. Rollouts are to 0% or 100% of the clients, so all clients must have the same value. */
function configuredAt({ model }: CommittedHistory, zxid: number): number {
  const [percent, value] = dataAt(model, `${CONFIG}/rollout`, zxid)?.split(" ") ?? [];
  return Number(percent === "100" ? value : (dataAt(model, CONFIG, zxid) ?? 0));
}

export const configuration: RecipeTest = {
  run: async (context) => {
    const { zk, rng, recordResult } = context;
    const config = new Configuration<number>(zk, CONFIG, { codec: json<number>(), initial: 0, unit: "any" });
    if (rng.chance(0.4)) return follow(context, config);
    // Use a value that is unique within the run.
    const value = 1 + rng.int(2 ** 31);
    const percent = rng.pick([0, 100]);
    const isForAll = rng.chance(0.5);
    await withinDeadline(context, (options) =>
      isForAll ? config.set(value, options) : config.rollOut(value, { percent, ...options }),
    );
    if (isForAll || percent === 100) recordResult(`${SET_PREFIX}${value}`);
  },
  check: (committedHistory, results) => {
    const effectiveValues = new Set(
      committedHistory.transactions.map(({ zxid }) => configuredAt(committedHistory, zxid)),
    );
    for (const entry of results) {
      if (!entry.startsWith(SET_PREFIX) || effectiveValues.has(Number(entry.slice(SET_PREFIX.length)))) continue;
      committedHistory.report(
        violation("a value that was set takes effect", `${entry}, but that value was never in effect`, CONFIG),
      );
    }
    for (const entry of results) {
      if (!entry.startsWith(OBSERVED)) continue;
      const [zxid = 0, value = 0] = entry.slice(OBSERVED.length).split(" ").map(Number);
      const expected = configuredAt(committedHistory, zxid);
      const message = `at 0x${zxidHex(zxid)} the value is ${expected}, but a client received ${value}`;
      if (value !== expected)
        committedHistory.report(violation("all clients see the current configuration", message, CONFIG));
    }
  },
};
