/** Shows that the sweep finds realistic bugs, by injecting them into the client and the recipes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Edit, importMutant } from "@vivarium/test-support/mutants";

interface Mutant {
  readonly bug: string;
  readonly edits: readonly Edit[];
  /** The name of the entry, whose tasks run without the extensions. */
  readonly entry: string;
  readonly fault: string;
  readonly fails: RegExp;
}

const MUTANTS: readonly Mutant[] = [
  {
    bug: "queued writes are sent after an earlier write was lost",
    edits: [{ file: "client/extensions/write-resolver.ts", from: "if (lostWrite === undefined)", to: "if (true)" }],
    entry: "ZooKeeper",
    fault: "lost request",
    fails: /the applied writes are not a prefix/,
  },
  {
    bug: "a cache skips the events that its load already reflects",
    edits: [
      { file: "recipes/caches/mirror.ts", from: "#timeline.begin()", to: "#timeline.begin(copy.nodes)" },
      {
        file: "recipes/caches/timeline.ts",
        from: "begin(): void {",
        to: `begin(nodes) {
          const zxidOf = ({ type, path }) => (type === "deleted" ? nodes.czxid(path) : nodes.mzxid(path));
          this.#steps = this.#steps.filter((step) => step.zxid > zxidOf(step));`,
      },
    ],
    entry: "TreeCache",
    fault: "replaced subtree",
    fails: /isCurrent is true, but the view is/,
  },
  {
    bug: "a retry forgets that an earlier attempt may have been applied",
    edits: [{ file: "client/retry.ts", from: "isInDoubt ||= error.mayHaveHappened;", to: "" }],
    entry: "ZooKeeper",
    fault: "lost reply, then throttled",
    fails: /mayHaveHappened is false, but/,
  },
];

for (const mutant of MUTANTS) {
  test(`the sweep fails if ${mutant.bug}`, async () => {
    const url = new URL("./index.ts", import.meta.url);
    const { FAULTS, SWEPT_ENTRIES, sweep } = await importMutant<typeof import("./index.ts")>(url, mutant.edits);
    const entry = SWEPT_ENTRIES.find(({ name }) => name === mutant.entry) ?? assert.fail("there is no such entry");
    const fault = FAULTS.find(({ name }) => name === mutant.fault) ?? assert.fail("there is no such fault");
    await assert.rejects(async () => {
      for (const task of Object.keys(entry.busy)) await sweep({ entry, task, extensions: false }, fault);
    }, mutant.fails);
  });
}
