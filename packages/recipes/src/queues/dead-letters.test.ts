import assert from "node:assert/strict";
import { CodecError, text, type ZooKeeper } from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { DelayQueue } from "./delay-queue.ts";
import { wrap } from "./entry-body.ts";
import { PriorityQueue } from "./priority-queue.ts";
import { Queue } from "./queue.ts";

const NAME = "dead-0000000000";
const OPTIONS = { codec: text, deadLetterPath: "/dead", maxAttempts: 1 };

function forge(zk: ZooKeeper, fields: object): Promise<unknown> {
  const header = `${JSON.stringify({ rank: 0, attempts: 1, error: "", prefix: "queue-", ...fields })}\n`;
  return zk.create(`/dead/${NAME}`, Buffer.concat([Buffer.from(header), wrap("value")]), { makeParents: true });
}

const fifo = (zk: ZooKeeper) => new Queue(zk, "/q", OPTIONS);
for (const [title, queueOf, fields] of [
  ["an id with a slash", fifo, { id: "/x/" }],
  ["an id with a separator", fifo, { id: "a|b" }],
  ["a very long id", fifo, { id: "x".repeat(5000) }],
  ["a negative due time", (zk: ZooKeeper) => new DelayQueue(zk, "/q", OPTIONS), { rank: -1 }],
  [
    "a priority out of range",
    (zk: ZooKeeper) => new PriorityQueue(zk, "/q", { ...OPTIONS, format: "kazoo" }),
    { rank: 1000 },
  ],
] as const) {
  recipeTest(`redrive refuses a dead letter with ${title}, which can be deleted`, async ({ server, zk }) => {
    const queue = queueOf(zk);
    await server.advanceUntil(forge(zk, fields));
    await assert.rejects(server.advanceUntil(queue.redrive(NAME)), CodecError);
    assert.equal(await server.advanceUntil(queue.deleteDeadLetter(NAME)), true);
  });
}

recipeTest("a redriven item is due, whatever its header says", async ({ server, zk }) => {
  const queue = new DelayQueue(zk, "/q", OPTIONS);
  await server.advanceUntil(forge(zk, { rank: 2 ** 50 }));
  await server.advanceUntil(queue.redrive(NAME));
  assert.equal((await server.advanceUntil(queue.peek()))?.value, "value");
});

recipeTest("an entry with a very long id becomes a valid dead letter without it", async ({ server, zk }) => {
  const queue = fifo(zk);
  await server.advanceUntil(
    zk.create(`/q/queue-|${"x".repeat(50_000)}|0000000000`, wrap("value"), { makeParents: true }),
  );
  const item = await server.advanceUntil(queue.take());
  await server.advanceUntil(item.fail(new Error("\0".repeat(2000))));
  const [letter] = await server.advanceUntil(queue.deadLetters());
  assert.deepEqual([letter?.value, letter?.id], ["value", undefined]);
});

recipeTest("a dead letter keeps the cause and the stack of its error", async ({ server, zk }) => {
  const queue = fifo(zk);
  await queue.put("value");
  const error = new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED") });
  error.stack = "TypeError: fetch failed\n    at job";
  await server.advanceUntil((await queue.take()).fail(error));
  const [letter] = await queue.deadLetters();
  assert.deepEqual(
    [letter?.error, letter?.cause, letter?.stack],
    ["TypeError: fetch failed", "Error: connect ECONNREFUSED", error.stack],
  );
});

for (const [title, valueBytes, maxRequestBytes, hasDetails] of [
  ["the largest item keeps the longest details", 999_990, 1_048_575, true],
  ["an item near the request size limit omits the details", 85_000, 100_000, false],
] as const) {
  recipeTest(`the dead letter of ${title}`, async ({ server, connect }) => {
    const zk = await connect({ maxRequestBytes });
    const queue = fifo(zk);
    const value = "x".repeat(valueBytes);
    const id = "€".repeat(hasDetails ? 1000 : 500);
    await zk.create(`/q/queue-|${id}|0000000000`, wrap(value), { makeParents: true });
    const long = "\0".repeat(10_000);
    const error = Object.assign(new Error(long, { cause: new Error(long) }), { stack: "€".repeat(10_000) });
    await server.advanceUntil((await queue.take()).fail(error));
    const [letter = assert.fail()] = await queue.deadLetters();
    assert.deepEqual(
      [letter.value, letter.id, "cause" in letter, "stack" in letter],
      [value, id, hasDetails, hasDetails],
    );
  });
}
