import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { getHeapSpaceStatistics, queryObjects, setFlagsFromString } from "node:v8";
import { collectGarbage } from "../../testing/collect-garbage.ts";
import { type Check, PATH, type Scenario, STEP_LIMIT_MS } from "../scenario.ts";

// The optimizing compilers keep their metadata among the ordinary objects. It grows for the first few thousand uses of
// a process, faster than the limit below allows.
setFlagsFromString("--no-turbofan --no-maglev");

/** The uses run concurrently at this many paths, so that the client and the server can batch their work. */
const LANES = 100;
/** The first batch of uses only warms up. */
const BATCHES = 5;
/** A leak retains at least one object per use in half of the lanes. The compiler's data does not affect this count. */
const MAX_OBJECTS_PER_USE = 0.1;
/** The allowance for growth that does not depend on the number of uses, such as the chunks of the server's log. */
const SPARE_OBJECTS = 400;
/** Strings and numbers are not objects, so the heap size is limited too. Only growth in every batch is a leak. */
const MAX_BYTES_PER_BATCH = 128 * 1024;

/**
 * Checks that nothing accumulates over many uses.
 * @param uses A multiple of 500.
 */
export function leakCheck(uses: number): Check {
  return {
    id: "leaks",
    title: `leaves no nodes, watches, timers, listeners or heap behind after ${uses} uses`,
    run: (scenario) => checkLeaks(scenario, uses / BATCHES / LANES),
  };
}

function liveObjects(): number {
  return queryObjects(Object, { format: "count" });
}

/** Returns the size of the live objects, without compiled code. */
async function liveHeapBytes(): Promise<number> {
  collectGarbage();
  // The test runner tracks every promise, and drops its records of the collected ones in the next turn.
  await setImmediate();
  collectGarbage();
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("code"));
  return spaces.reduce((sum, space) => sum + space.space_used_size, 0);
}

async function checkLeaks(scenario: Scenario, usesPerLaneAndBatch: number): Promise<void> {
  const { server } = scenario;
  scenario.maxReplies = Number.POSITIVE_INFINITY;
  const clients = await scenario.connect();
  // Half of the lanes keep one instance, and the others create one for each use.
  const lanes = Array.from({ length: LANES }, (_, index) => {
    const path = `${PATH}-${index}`;
    return { path, kept: index % 2 === 0 ? scenario.instance(clients, path) : undefined };
  });
  const runLane = async ({ path, kept }: (typeof lanes)[number]): Promise<void> => {
    for (let use = 0; use < usesPerLaneAndBatch; use++) {
      await (kept?.use() ?? scenario.instance(clients, path).useAndDispose());
    }
  };

  const samples: { nodes: number; heapBytes: number }[] = [];
  let objectsAfterWarmUp = 0;
  for (let batch = 0; batch < BATCHES; batch++) {
    await scenario.complete("a batch of uses", () => Promise.all(lanes.map(runLane)));
    // The virtual clock keeps cancelled timers until they are due.
    await server.advance(STEP_LIMIT_MS);
    samples.push({ nodes: Object.keys(server.dump()).length, heapBytes: await liveHeapBytes() });
    if (batch === 0) objectsAfterWarmUp = liveObjects();
  }
  const newObjects = liveObjects() - objectsAfterWarmUp;
  await scenario.complete("the disposal", () => Promise.all(lanes.map(({ kept }) => kept?.dispose())));
  await scenario.assertNothingLeft();
  await scenario.assertNoWatches();
  await scenario.assertEffect(clients, usesPerLaneAndBatch * BATCHES, `${PATH}-0`);

  const growthOf = (measure: "nodes" | "heapBytes"): number[] =>
    samples.slice(1).map((sample, index) => sample[measure] - (samples[index]?.[measure] ?? 0));
  assert.ok(Math.min(...growthOf("nodes")) <= 0, `nodes accumulate: ${growthOf("nodes")} more after each batch`);
  const uses = (BATCHES - 1) * LANES * usesPerLaneAndBatch;
  assert.ok(
    newObjects <= SPARE_OBJECTS + uses * MAX_OBJECTS_PER_USE,
    `objects accumulate: ${newObjects} more after ${uses} uses`,
  );
  const bytes = growthOf("heapBytes");
  assert.ok(Math.min(...bytes) <= MAX_BYTES_PER_BATCH, `the heap grows: ${bytes} more bytes after each batch`);
}
