/** Measures what an operation costs in virtual time, and checks how that depends on contention and on value sizes. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { AnyEntry } from "../entry.ts";
import { ObservedClient } from "../observed-client.ts";
import { PARENT, PATH, runCheck, type Scenario } from "../scenario.ts";
import { testIfSelected } from "../selection.ts";
import { BOUNDS, type Bound, SIZED_BOUNDS } from "./bounds.ts";
import { SIZED_WORKLOADS, type SizedWorkload } from "./sized-workloads.ts";
import { COSTS, type Cost, WORKLOADS, type Workload } from "./workloads.ts";

const ROUND_TRIP_MS = 50;
/** The contenders start this far apart. If all started at once, their watch events would be coalesced. */
const ARRIVAL_INTERVAL_MS = 5;
const VALUE_BYTES = { small: 10, large: 50_000 } as const;
/** The trees of 20 MB that a cache must load within `MAX_LOAD_ROUND_TRIPS`. */
const BULK_LOADS = [
  { nodes: 200, valueBytes: 100_000 },
  { nodes: 2000, valueBytes: 10_000 },
] as const;
const MAX_LOAD_ROUND_TRIPS = 45;
/** The usual number of elements in a sized workload, and ten times that. */
const SIZES = [100, 1000] as const;

/** The costs of one operation. Round trips are the elapsed time of the whole run, divided among its operations. */
export type Costs = Readonly<Record<Cost, number>>;

type Traffic = Pick<Costs, "requests" | "bytes">;

/** The costs with 1, 20 and 200 contenders. */
export type Series = readonly [alone: Costs, few: Costs, many: Costs];

/** Allows for the noise of random backoffs. */
const exceeds = (cost: number, reference: number): boolean => cost > 1.25 * reference + 2;

/** Returns what is wrong with a series. The fixed cost of waiting is not growth, so 20 contenders set the reference. */
export function growthProblems([alone, few, many]: Series, grows: readonly Cost[]): string[] {
  return COSTS.flatMap((cost) => {
    const reference = Math.max(alone[cost], few[cost]);
    const values = [alone, few, many].map((costs) => costs[cost].toFixed(1)).join(", ");
    const subject = `${cost} per operation (${values} with 1, 20 and 200 contenders)`;
    if (grows.includes(cost)) {
      return exceeds(many[cost], 10 * reference) ? [`${subject} grow faster than the number of contenders`] : [];
    }
    return exceeds(many[cost], reference) ? [`${subject} grow with the number of contenders`] : [];
  });
}

/** Returns the costs that exceed a bound. `size` is the number of contenders or elements. */
export function boundProblems(costs: Traffic, [requests, kB]: Bound, size: number): string[] {
  const limits = [
    ["requests", requests],
    ["bytes", 1000 * kB],
  ] as const;
  return limits.flatMap(([cost, limit]) =>
    costs[cost] > limit ? [`${costs[cost].toFixed(1)} ${cost} at a size of ${size}; the bound is ${limit}`] : [],
  );
}

/** Returns the costs for which `page` lacks a sentence such as "Requests grow with the number of … because …". */
export function unexplainedCosts(page: string, grows: readonly Cost[]): Cost[] {
  const sentences = page.toLowerCase().replaceAll(/\s+/g, " ").split(". ");
  const subjects = sentences.flatMap((text) => /^(.*) grow with the number of .* because /.exec(text)?.[1] ?? []);
  return grows.filter((cost) => !subjects.some((subject) => subject.includes(cost)));
}

/** Returns the table rows and list items under "Costs" in docs/recipes/index.md that name a recipe. */
export function documentedCosts(recipe: string): string {
  const page = readFileSync(new URL("../../../../../docs/recipes/index.md", import.meta.url), "utf8");
  const section = page.split(/^## /m).find((text) => text.startsWith("Costs")) ?? "";
  const entries = section.split(/^(?=\S)/m).filter((text) => /^[|-]/.test(text));
  return entries.filter((text) => text.includes(`\`${recipe}\``)).join("");
}

/** Returns a function whose promise resolves when it has been called `count` times. */
function meetingOf(count: number): () => Promise<void> {
  let missing = count;
  const { promise: opened, resolve: open } = Promise.withResolvers<void>();
  return () => {
    if (--missing === 0) open();
    return opened;
  };
}

/** Runs the operation once in each contender. */
async function measure(scenario: Scenario, workload: Workload, contenders: number, value: string): Promise<Costs> {
  const { server } = scenario;
  const { clock } = server.clientOptions;
  const other = await server.connect();
  const clients = Array.from({ length: contenders }, () => new ObservedClient(scenario.maxReplies));
  await Promise.all(clients.map((client) => client.connect(server, {})));
  await scenario.complete("the preparation", () => workload.prepare?.({ zk: other, contenders, value }));
  const sum = (count: "replies" | "bytes" | "watchEvents"): number =>
    clients.reduce((total, each) => total + each[count], 0);
  // Every write takes a zxid, even one that fails.
  const nextZxid = async (): Promise<number> => (await other.setData(PARENT, null)).mzxid;
  const [startZxid, startReplies, startMs] = [await nextZxid(), sum("replies"), clock.monotonicMs()];
  const startBytes = sum("bytes");
  const meet = meetingOf(contenders);
  server.delay(ROUND_TRIP_MS);
  const operations = clients.map(async ({ zk }, index) => {
    await scenario.sleep(index * ARRIVAL_INTERVAL_MS);
    await workload.operate({ zk, index, contenders, value, meet });
  });
  await scenario.complete(`the operations of ${contenders} contenders`, () => Promise.all(operations));
  const elapsedMs = clock.monotonicMs() - startMs;
  // Clean-ups in the background count too.
  await server.advance(2000);
  server.delay(0);
  return {
    requests: (sum("replies") - startReplies) / contenders,
    bytes: (sum("bytes") - startBytes) / contenders,
    writes: ((await server.advanceUntil(nextZxid())) - startZxid - 1) / contenders,
    "watch events": sum("watchEvents") / contenders,
    "round trips": elapsedMs / ROUND_TRIP_MS / contenders,
  };
}

/** Runs `run` on a new server, and returns its result. */
async function onNewServer<Result>(entry: AnyEntry, run: (scenario: Scenario) => Promise<Result>): Promise<Result> {
  let result: Result | undefined;
  const keepResult = async (scenario: Scenario): Promise<void> => {
    result = await run(scenario);
  };
  await runCheck(entry, { id: "cost", title: "", run: keepResult });
  return result as Result;
}

async function measureSeries(entry: AnyEntry, workload: Workload, valueBytes: number): Promise<Series> {
  const run = (contenders: number): Promise<Costs> =>
    onNewServer(entry, (scenario) => measure(scenario, workload, contenders, "x".repeat(valueBytes)));
  return [await run(1), await run(20), await run(200)];
}

/** Returns the costs, other than bytes, that are higher with large values. The link has no bandwidth limit, so none should be. */
export function sizeProblems(small: Series, large: Series): string[] {
  return small.flatMap((smallCosts, index) =>
    COSTS.filter((cost) => cost !== "bytes").flatMap((cost) => {
      const [before, after] = [smallCosts[cost], large[index]?.[cost] ?? 0];
      if (!exceeds(after, before)) return [];
      return [`${cost} per operation rise from ${before.toFixed(1)} to ${after.toFixed(1)} with large values`];
    }),
  );
}

async function measureLoad({ server }: Scenario, workload: Workload, nodes: number, valueBytes: number) {
  const { clock } = server.clientOptions;
  const zk = await server.connect();
  const value = Buffer.alloc(valueBytes, "x");
  await zk.create(PATH);
  await Promise.all(Array.from({ length: nodes }, (_, index) => zk.create(`${PATH}/node-${index}`, value)));
  const reader = await server.connect();
  const startMs = clock.monotonicMs();
  server.delay(ROUND_TRIP_MS);
  await server.advanceUntil(Promise.resolve(workload.load?.(reader)));
  server.delay(0);
  return Math.round((clock.monotonicMs() - startMs) / ROUND_TRIP_MS);
}

/** Returns the costs per element. */
async function measureSized(scenario: Scenario, workload: SizedWorkload, size: number): Promise<Traffic> {
  const other = await scenario.server.connect();
  const client = new ObservedClient(scenario.maxReplies + 20 * size);
  await client.connect(scenario.server, {});
  await scenario.complete("the preparation", () => workload.prepare?.(other, size));
  await scenario.complete(`the operation on ${size} elements`, () => workload.operate(client.zk, size, other));
  await scenario.server.advance(2000);
  return { requests: client.replies / size, bytes: client.bytes / size };
}

/** Defines the cost checks of a recipe whose titles match the regular expression in `CONTRACT`. */
export function defineCostTests(entry: AnyEntry): void {
  const [name = ""] = entry.name.split(" ");
  const workload = WORKLOADS[name] ?? assert.fail(`add ${name} to WORKLOADS`);
  const title = `${name} [cost: contenders] an operation costs no more with many contenders or large values`;
  testIfSelected(title, async (t) => {
    const { grows = [], hasValues } = workload;
    const small = await measureSeries(entry, workload, VALUE_BYTES.small);
    for (const cost of COSTS) t.diagnostic(`${cost}: ${small.map((costs) => costs[cost].toFixed(1)).join(", ")}`);
    assert.deepEqual(growthProblems(small, grows), []);
    const bounds = BOUNDS[name];
    if (bounds !== undefined) {
      const { few, many = few } = bounds;
      assert.deepEqual([...boundProblems(small[1], few, 20), ...boundProblems(small[2], many, 200)], []);
    }
    if (hasValues !== true) return;
    const large = await measureSeries(entry, workload, VALUE_BYTES.large);
    assert.deepEqual([...growthProblems(large, grows), ...sizeProblems(small, large)], []);
  });
  const sized = SIZED_WORKLOADS[name];
  if (sized !== undefined) {
    testIfSelected(`${name} [cost: size] each of many elements has a bounded cost`, async (t) => {
      for (const size of SIZES) {
        const costs: Traffic = await onNewServer(entry, (scenario) => measureSized(scenario, sized, size));
        t.diagnostic(
          `${size} elements: ${costs.requests.toFixed(2)} requests and ${costs.bytes.toFixed(0)} bytes each`,
        );
        const bound = SIZED_BOUNDS[name] ?? assert.fail(`add ${name} to SIZED_BOUNDS`);
        assert.deepEqual(boundProblems(costs, bound, size), []);
      }
    });
  }
  for (const { nodes, valueBytes } of workload.load === undefined ? [] : BULK_LOADS) {
    const loadTitle = `${name} [cost: bulk load] ${nodes} nodes of ${valueBytes} bytes take few round trips`;
    testIfSelected(loadTitle, async (t) => {
      const roundTrips = await onNewServer(entry, (scenario) => measureLoad(scenario, workload, nodes, valueBytes));
      t.diagnostic(`round trips: ${roundTrips}`);
      assert.ok(roundTrips <= MAX_LOAD_ROUND_TRIPS, `${roundTrips} round trips; the limit is ${MAX_LOAD_ROUND_TRIPS}`);
    });
  }
}
