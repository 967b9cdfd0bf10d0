/** Optimistic transaction workload: no concurrent increment is lost or applied twice. */
import { zxidHex } from "@vivarium/core/protocol";
import { transact as transactOn } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { drawTimeout } from "./lock-holders.ts";
import type { RecipeTest } from "./recipe-test-types.ts";

const PATH = "/play/count";

export const transact: RecipeTest = {
  setupPaths: [PATH],
  run: async (context) => {
    const { zk, rng, recordResult } = context;
    const id = `${context.name}-${rng.int(2 ** 31)}`;
    await transactOn(
      zk,
      async (tx) => {
        const node = await tx.get(PATH);
        tx.set(PATH, `${(Number.parseInt(String(node?.data ?? "0"), 10) || 0) + 1} ${id}`);
      },
      { timeoutMs: drawTimeout(context) },
    );
    recordResult(id);
  },
  check: (committedHistory, results) => {
    const applied = new Set<string>();
    let last = 0;
    for (const { zxid, effects } of committedHistory.transactions) {
      for (const effect of effects) {
        if (effect.kind !== "setData" || effect.path !== PATH) continue;
        const [count = "", id = ""] = effect.data.split(" ");
        const message = `0x${zxidHex(zxid)} counts ${count} for ${id}, after ${last}`;
        if (Number(count) !== last + 1) committedHistory.report(violation("no count is lost", message, PATH));
        if (applied.has(id)) committedHistory.report(violation("nothing is counted twice", message, PATH));
        applied.add(id);
        last = Number(count);
      }
    }
    for (const id of results) {
      // Skip the results of other recipe tests, which do not start with a client name.
      if (!/^c\d/.test(id) || applied.has(id)) continue;
      committedHistory.report(
        violation("no count is lost", `increment ${id} succeeded, but is not in the history`, PATH),
      );
    }
  },
};
