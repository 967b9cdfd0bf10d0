import assert from "node:assert/strict";
import { test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { SmallestNames } from "./name-window.ts";
import { namesBelow } from "./walk.ts";

for (const [title, from, maxNames, maxCharacters, pages, names, isComplete] of [
  ["merges pages in order", "", 9, 99, ["d b", "", "e a c", "bb f"], "a b bb c d e f", true],
  ["starts at the given name", "c", 9, 99, ["d b", "a c"], "c d", true],
  ["is complete when it is exactly full", "", 2, 99, ["b", "a"], "a b", true],
  ["drops the largest names when it is full", "", 3, 99, ["d e f", "g a", "c"], "a c d", false],
  ["never keeps a name after one that it dropped", "", 9, 4, ["a bbbb", "c", "b"], "a b", false],
] as const) {
  test(`a window ${title}`, () => {
    const window = new SmallestNames(from, maxNames, maxCharacters);
    for (const page of pages) window.add(page === "" ? [] : page.split(" "));
    assert.deepEqual([window.names.join(" "), window.isComplete], [names, isComplete]);
  });
}

test("a listing by name continues beyond the end of its cached window", async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const zk = await server.connect();
  const nameOf = (nth: number) => String(nth).padStart(6, "0");
  await zk.create("/a");
  for (let end = 100_010; end > 0; end -= 10_001) {
    const transaction = zk.multi();
    for (let nth = end - 10_001; nth < end; nth++) transaction.create(`/a/${nameOf(nth)}`, null);
    await transaction.commit();
  }
  const page = (after: string[]) =>
    namesBelow(zk, "/a", { after, recursive: false, limit: 6, reserveMemory: () => {} });
  const sixFrom = (first: number) => Array.from({ length: 6 }, (_, nth) => nameOf(first + nth));
  assert.deepEqual(await page([]), { names: sixFrom(0), isLastPage: false });
  assert.deepEqual(await page([nameOf(99_997)]), { names: sixFrom(99_998), isLastPage: false });
  assert.deepEqual(await page([nameOf(100_003)]), { names: sixFrom(100_004), isLastPage: true });
  assert.deepEqual(await page([nameOf(5)]), { names: sixFrom(6), isLastPage: false });
});
