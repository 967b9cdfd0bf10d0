// The growth test: the work and the output of a request grow about linearly with its input, or the request is refused
// early. Every request type, four-letter word and HTTP route is measured at 1× and at 16×, in two ways:
//
// - with each string, list and object of the request enlarged, in valid and invalid forms (variants.ts);
// - unchanged, against enlarged data (states.ts). The input then includes the request that stored the data.
//
// Work is measured in allocated bytes, which do not depend on the speed of the machine. Work that allocates nothing,
// such as the backtracking of a regular expression, only shows as a slow run.

import assert from "node:assert/strict";
import { test } from "node:test";
import { GCProfiler, getHeapStatistics } from "node:v8";
import { GrowthRig, type Outcome } from "./growth-rig.ts";
import { requiredSamples, SAMPLES, type Sample } from "./samples.ts";
import { resetTree, STATES } from "./states.ts";

const SCALE = 16;
/** Linear growth is 16-fold, and quadratic growth 256-fold. */
const MAX_GROWTH = 2.5 * SCALE;
/** Linear growth with a huge factor exhausts the heap too. The bytes include garbage and the work of the client. */
const MAX_ALLOCATED_PER_INPUT_BYTE = 400;
/** A znode takes 50 bytes to create, and the gateway may need several requests of its client to report on it. */
const MAX_ALLOCATED_PER_STORED_BYTE = 2000;
/** JSON needs six bytes for a control character, and a Stat is larger than the request that creates a znode. */
const MAX_OUTPUT_PER_INPUT_BYTE = 16;
/** Covers the compiler, timers and buffers that happen to allocate during a measurement. */
const ALLOCATION_NOISE_BYTES = 8 << 20;
const OUTPUT_NOISE_BYTES = 16 << 10;

interface Cost extends Outcome {
  readonly inputBytes: number;
  readonly allocatedBytes: number;
}

/** Sends a request, and counts the bytes that the process allocates meanwhile, on the heap and in buffers. */
async function measure(rig: GrowthRig, sample: Sample, value: unknown, storedBytes = 0): Promise<Cost> {
  const send = await sample.prepare(rig, value);
  const { sentBytes } = rig;
  const profiler = new GCProfiler();
  profiler.start();
  const before = getHeapStatistics();
  const outcome = await send();
  const after = getHeapStatistics();
  let allocatedBytes = after.used_heap_size - before.used_heap_size;
  let externalBytes = before.external_memory;
  for (const { beforeGC, afterGC } of profiler.stop().statistics) {
    allocatedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
    allocatedBytes += Math.max(0, beforeGC.heapStatistics.externalMemory - externalBytes);
    externalBytes = afterGC.heapStatistics.externalMemory;
  }
  allocatedBytes += Math.max(0, after.external_memory - externalBytes);
  return {
    ...outcome,
    allocatedBytes: Math.max(0, allocatedBytes),
    inputBytes: storedBytes + rig.sentBytes - sentBytes,
  };
}

/** Describes how the cost grew too fast, if it did. */
function excessOf(small: Cost, large: Cost, allocatedPerInputByte: number): string[] {
  const growth = Math.max(MAX_GROWTH, (3 * large.inputBytes) / small.inputBytes);
  const check = (name: "allocatedBytes" | "outputBytes", perInputByte: number, noiseBytes: number) => {
    // A request that is refused at 1× can be served at 16×, and its cost is then not comparable.
    const linearBytes = small.result === large.result ? growth * small[name] : Number.POSITIVE_INFINITY;
    const limit = Math.min(linearBytes, small[name] + perInputByte * large.inputBytes) + noiseBytes;
    if (large[name] <= limit) return [];
    return [`${name} grew from ${small[name]} to ${large[name]} for ${large.inputBytes} bytes of input`];
  };
  return [
    ...check("allocatedBytes", allocatedPerInputByte, ALLOCATION_NOISE_BYTES),
    ...check("outputBytes", MAX_OUTPUT_PER_INPUT_BYTE, OUTPUT_NOISE_BYTES),
  ];
}

const titleOf = ({ covers, detail }: Sample): string => (detail === undefined ? covers : `${covers} (${detail})`);

test("every request type, four-letter word and HTTP route has a sample", async (t) => {
  const rig = await GrowthRig.start();
  t.after(() => rig.stop());
  const covered = new Set(SAMPLES.map(({ covers }) => covers));
  assert.deepEqual(
    requiredSamples(rig).filter((name) => !covered.has(name)),
    [],
  );
});

test("the cost of a request grows linearly with each of its parts", async (t) => {
  let rig = await GrowthRig.start();
  t.after(() => rig.stop());
  const run = async (sample: Sample, value: unknown) => {
    await resetTree(rig);
    const cost = await measure(rig, sample, value);
    if (sample.destroys) await rig.disconnect();
    assert.deepEqual(rig.errors, []);
    return cost;
  };
  for (const sample of SAMPLES) {
    await t.test(titleOf(sample), async () => {
      // An error may have stopped the server. Commands that read the logs should not read those of all other samples.
      if (rig.errors.length > 0 || /history|getEvents|GET \/v1\/events/.test(sample.covers)) {
        await rig.stop();
        rig = await GrowthRig.start();
      }
      await rig.disconnect();
      assert.equal((await run(sample, sample.value)).result, sample.result);
      const findings: string[] = [];
      for (const { title, at, size } of sample.variants) {
        const compare = async () =>
          excessOf(await run(sample, at(size / SCALE)), await run(sample, at(size)), MAX_ALLOCATED_PER_INPUT_BYTE);
        // An allocation that happens only once, such as the growth of a pool, is not the cost of this request.
        if ((await compare()).length === 0) continue;
        for (const finding of await compare()) findings.push(`${title}: ${finding}`);
      }
      assert.deepEqual(findings, []);
    });
  }
});

for (const [state, requestAt] of Object.entries(STATES)) {
  test(`the cost of every request grows linearly with ${state}`, async () => {
    const costsAt = async (scale: number) => {
      const rig = await GrowthRig.start();
      try {
        const costs = new Map<Sample, Cost>();
        const request = requestAt(scale);
        const store = async () => {
          await resetTree(rig);
          await rig.call(request);
        };
        await store();
        for (const sample of SAMPLES.filter(({ destroys }) => !destroys)) {
          costs.set(sample, await measure(rig, sample, sample.value, request.record.length));
        }
        for (const sample of SAMPLES.filter(({ destroys, result }) => destroys && result !== "UNIMPLEMENTED")) {
          await store();
          costs.set(sample, await measure(rig, sample, sample.value, request.record.length));
          await rig.disconnect();
        }
        assert.deepEqual(rig.errors, []);
        return costs;
      } finally {
        await rig.stop();
      }
    };
    const [small, large] = [await costsAt(1), await costsAt(SCALE)];
    const findings = [...large].flatMap(([sample, cost]) =>
      excessOf(small.get(sample) as Cost, cost, MAX_ALLOCATED_PER_STORED_BYTE).map(
        (finding) => `${titleOf(sample)}: ${finding}`,
      ),
    );
    assert.deepEqual(findings, []);
  });
}
