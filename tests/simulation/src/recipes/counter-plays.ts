/** Values that many change at once: no change is lost and none is made twice; and of ids, none is given out twice. */
import { text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { AtomicValue, IdBlocks } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { someTimeout } from "./holders.ts";
import type { Play } from "./play.ts";

/** Everybody adds a word at the end. */
const WORDS = "/play/words";

export const atomicValue: Play = {
  play: async (player) => {
    const { zk, dice, name, note } = player;
    const value = new AtomicValue(zk, WORDS, { codec: text, initial: "" });
    const add = async (): Promise<void> => {
      const word = `${name}-${dice.int(2 ** 31)}`;
      await value.update((before) => `${before}${word} `, { timeoutMs: someTimeout(player) });
      note(`added ${word}`);
    };
    await Promise.all(Array.from({ length: dice.between(1, 3) }, add));
  },
  check: (truth, notes) => {
    let before = "";
    for (const { zxid, effects } of truth.history) {
      for (const effect of effects) {
        if (effect.path !== WORDS || effect.kind === "delete") continue;
        const what = `0x${zxidHex(zxid)} writes "${effect.data}" after "${before}"`;
        if (!effect.data.startsWith(before)) truth.report(violation("no change is lost", what, WORDS));
        const words = effect.data.trimEnd().split(" ");
        if (new Set(words).size < words.length) truth.report(violation("no change is made twice", what, WORDS));
        before = effect.data;
      }
    }
    const words = new Set(before.split(" "));
    for (const promise of notes) {
      const [what, word = ""] = promise.split(" ");
      if (what !== "added" || words.has(word)) continue;
      truth.report(violation("no change is lost", `${word} was told that it is added, and is not`, WORDS));
    }
  },
};

export const idBlocks: Play = {
  play: async (player) => {
    const { zk, dice, name, note } = player;
    const blocks = new IdBlocks(zk, "/play/ids", { size: dice.between(1, 4) });
    const asked = Array.from({ length: dice.between(1, 6) }, async () => {
      const id = await blocks.next({ timeoutMs: someTimeout(player) });
      note(`id ${id} for ${name}-${dice.int(2 ** 31)}`);
    });
    await Promise.all(asked);
  },
  check: (truth, notes) => {
    const owners = new Map<string, string>();
    for (const promise of notes) {
      const [what, id = "", , owner = ""] = promise.split(" ");
      if (what !== "id") continue;
      const other = owners.get(id);
      const twice = `${other} and ${owner} both got ${id}`;
      if (other !== undefined) truth.report(violation("no id is given out twice", twice, "/play/ids"));
      owners.set(id, owner);
    }
  },
};
