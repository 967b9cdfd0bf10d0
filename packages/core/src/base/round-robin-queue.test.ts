import assert from "node:assert/strict";
import { test } from "node:test";
import { RoundRobinQueue } from "./round-robin-queue.ts";

/**
 * An item is named by its client's letter and a number. The step "a1" adds that item, "-a1" deletes it, ">a" moves the
 * client to the back, and "!a" serves one item while the client is not eligible. The rest is served at the end.
 */
const cases: readonly [title: string, steps: string, served: string][] = [
  ["clients take turns, and each client's items keep their order", "a1 a2 a3 b1 c1 b2", "a1 b1 c1 a2 b2 a3"],
  ["an item that is added twice keeps its place", "a1 a2 a1", "a1 a2"],
  ["a deleted item is not served, and its client keeps its place", "a1 a2 b1 -a1", "a2 b1"],
  ["a client whose last item was deleted joins at the back", "a1 b1 -a1 a2", "b1 a2"],
  ["deleting an item that is not waiting changes nothing", "a1 -a2 -b1", "a1"],
  ["a client that is not eligible keeps its place", "a1 b1 b2 c1 !a", "b1 a1 c1 b2"],
  ["nothing is served if no waiting client is eligible", "a1 !a b1 >a", "b1 a1"],
  ["moving a client that is not waiting does not reserve a place", ">a b1 a1", "b1 a1"],
];

for (const [title, steps, expected] of cases) {
  test(title, () => {
    const queue = new RoundRobinQueue<string>();
    const waiting = new Set<string>();
    const served: string[] = [];
    const serve = (item: string | undefined) => item !== undefined && waiting.delete(item) && served.push(item);
    for (const step of steps.split(" ")) {
      const name = step.replace(/^\W/, "");
      const client = name.charAt(0);
      if (step.startsWith("-")) assert.equal(queue.delete(client, name), waiting.delete(name));
      else if (step.startsWith(">")) queue.moveToBack(client);
      else if (step.startsWith("!")) serve(queue.shift((other) => other !== client));
      else {
        queue.add(client, name);
        waiting.add(name);
      }
      assert.equal(queue.countOf(client), [...waiting].filter((item) => item.startsWith(client)).length);
      assert.equal(queue.isEmpty, waiting.size === 0);
    }
    while (serve(queue.shift()));
    assert.deepEqual([served.join(" "), queue.isEmpty], [expected, true]);
  });
}
