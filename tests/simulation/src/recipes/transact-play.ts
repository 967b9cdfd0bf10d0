/** Optimistic transactions: of many that count up at once, none is lost and none is made twice. */
import { zxidHex } from "@vivarium/core/protocol";
import { transact as transactOn } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { someTimeout } from "./holders.ts";
import type { Play } from "./play.ts";

const PATH = "/play/count";

export const transact: Play = {
  stage: [PATH],
  play: async (player) => {
    const { zk, dice, note } = player;
    const id = `${player.name}-${dice.int(2 ** 31)}`;
    await transactOn(
      zk,
      async (tx) => {
        const found = await tx.get(PATH);
        tx.set(PATH, `${(Number.parseInt(String(found?.data ?? "0"), 10) || 0) + 1} ${id}`);
      },
      { timeoutMs: someTimeout(player) },
    );
    note(id);
  },
  check: (truth, notes) => {
    const made = new Set<string>();
    let last = 0;
    for (const { zxid, effects } of truth.history) {
      for (const effect of effects) {
        if (effect.kind !== "setData" || effect.path !== PATH) continue;
        const [count = "", id = ""] = effect.data.split(" ");
        const what = `0x${zxidHex(zxid)} counts ${count} for ${id}, after ${last}`;
        if (Number(count) !== last + 1) truth.report(violation("no count is lost", what, PATH));
        if (made.has(id)) truth.report(violation("nothing is counted twice", what, PATH));
        made.add(id);
        last = Number(count);
      }
    }
    for (const id of notes) {
      // Other plays note other things, which do not begin with the name of a client.
      if (!/^c\d/.test(id) || made.has(id)) continue;
      truth.report(violation("no count is lost", `${id} was told that it is counted, and is not`, PATH));
    }
  },
};
