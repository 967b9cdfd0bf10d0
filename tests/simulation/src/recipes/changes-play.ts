/** Changes: who believes them knows which nodes there were at the zxid that they tell. */
import { NodeExistsError, NoNodeError } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { changes as changesOf } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import type { Play, Player } from "./play.ts";

const PATH = "/play/tree";
const VIEW = "view ";
const LONGEST_MS = 3000;

async function writeSomething({ zk, dice }: Player): Promise<void> {
  const path = `${PATH}/${dice.int(5)}`;
  try {
    await dice.pick([() => zk.create(path), () => zk.delete(path), () => zk.setData(path, "")])();
  } catch (error) {
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}

/** Follows for a while, and notes what it believes whenever it is caught up. */
async function follow({ zk, dice, sleep, note, broken }: Player): Promise<void> {
  const controller = new AbortController();
  void sleep(dice.ms(0, LONGEST_MS)).then(() => controller.abort());
  const view = new Set<string>();
  for await (const change of changesOf(zk, PATH, { since: 0, signal: controller.signal })) {
    const name = change.path?.slice(PATH.length + 1) ?? "";
    if (change.type === "caughtUp") note(`${VIEW}${change.zxid} ${[...view].sort().join(" ")}`);
    else if (change.type === "gap") broken("changes cannot know everything though they knew nothing before");
    else if (name === "") continue;
    else if (view.has(name) === (change.type === "created")) broken(`${change.type} ${change.path} is told twice`);
    else if (change.type === "created") view.add(name);
    else if (change.type === "deleted") view.delete(name);
  }
}

export const changes: Play = {
  stage: [PATH],
  play: (player) => (player.dice.chance(0.2) ? follow(player) : writeSomething(player)),
  check: (truth, notes) => {
    for (const note of notes) {
      if (!note.startsWith(VIEW)) continue;
      const [zxid = "", ...names] = note.slice(VIEW.length).trimEnd().split(" ");
      const there = truth.model.childrenAt(PATH, Number(zxid));
      if (there.join(" ") === names.join(" ")) continue;
      const what = `at 0x${zxidHex(Number(zxid))} ${PATH} has ${there.join(" ")}, and changes told ${names.join(" ")}`;
      truth.report(violation("changes add up to the tree", what, PATH));
    }
  },
};
