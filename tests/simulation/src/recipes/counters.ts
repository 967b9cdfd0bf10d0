/** Workloads for concurrently updated values: no update is lost or applied twice, and no id is issued twice. */
import { text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { AtomicValue, IdBlocks } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { drawTimeout } from "./lock-holders.ts";
import type { RecipeTest } from "./recipe-test-types.ts";

/** Each update appends a unique word to this node. */
const WORDS = "/play/words";

export const atomicValue: RecipeTest = {
  run: async (context) => {
    const { zk, rng, name, recordResult } = context;
    const value = new AtomicValue(zk, WORDS, { codec: text, initial: "" });
    const add = async (): Promise<void> => {
      const word = `${name}-${rng.int(2 ** 31)}`;
      await value.update((before) => `${before}${word} `, { timeoutMs: drawTimeout(context) });
      recordResult(`added ${word}`);
    };
    await Promise.all(Array.from({ length: rng.between(1, 3) }, add));
  },
  check: (committedHistory, results) => {
    let before = "";
    for (const { zxid, effects } of committedHistory.transactions) {
      for (const effect of effects) {
        if (effect.path !== WORDS || effect.kind === "delete") continue;
        const what = `0x${zxidHex(zxid)} writes "${effect.data}" after "${before}"`;
        if (!effect.data.startsWith(before)) committedHistory.report(violation("no change is lost", what, WORDS));
        const words = effect.data.trimEnd().split(" ");
        if (new Set(words).size < words.length)
          committedHistory.report(violation("no change is applied twice", what, WORDS));
        before = effect.data;
      }
    }
    const words = new Set(before.split(" "));
    for (const entry of results) {
      const [what, word = ""] = entry.split(" ");
      if (what !== "added" || words.has(word)) continue;
      committedHistory.report(
        violation("no change is lost", `adding ${word} succeeded, but the value does not contain it`, WORDS),
      );
    }
  },
};

export const idBlocks: RecipeTest = {
  run: async (context) => {
    const { zk, rng, name, recordResult } = context;
    const blocks = new IdBlocks(zk, "/play/ids", { size: rng.between(1, 4) });
    const requests = Array.from({ length: rng.between(1, 6) }, async () => {
      const id = await blocks.next({ timeoutMs: drawTimeout(context) });
      recordResult(`id ${id} for ${name}-${rng.int(2 ** 31)}`);
    });
    await Promise.all(requests);
  },
  check: (committedHistory, results) => {
    const owners = new Map<string, string>();
    for (const entry of results) {
      const [what, id = "", , owner = ""] = entry.split(" ");
      if (what !== "id") continue;
      const other = owners.get(id);
      const message = `${other} and ${owner} both got ${id}`;
      if (other !== undefined) committedHistory.report(violation("no id is issued twice", message, "/play/ids"));
      owners.set(id, owner);
    }
  },
};
