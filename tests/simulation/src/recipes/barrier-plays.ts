/** Barriers: nobody passes early. */
import { Barrier, CountdownLatch, DoubleBarrier } from "@vivarium/recipes";
import type { Truth } from "../checkers/truth.ts";
import { violation } from "../checkers/violation.ts";
import { someTimeout } from "./holders.ts";
import type { Play, Player } from "./play.ts";

/** Of those who may wait for others who never come. */
const patienceOf = ({ dice }: Player): number => dice.ms(0, dice.pick([50, 500, 3000]));

const GATE = "/play/gate";
const STAMP = "/play/gate-stamp";

export const barrier: Play = {
  stage: [STAMP],
  play: async (player) => {
    const { zk, dice, note } = player;
    const gate = new Barrier(zk, GATE);
    if (dice.chance(0.3)) return gate.set();
    if (dice.chance(0.4)) return gate.remove();
    const { mzxid } = await zk.setData(STAMP, "");
    await gate.wait({ timeoutMs: patienceOf(player) });
    note(`gate ${mzxid} ${zk.session.lastZxid}`);
  },
  /** While somebody waited, from one zxid to the other, there must have been a moment without the node. */
  check: (truth, notes) => {
    const standing: { from: number; to: number }[] = [];
    for (const { zxid, effects } of truth.history) {
      for (const effect of effects) {
        if (effect.path !== GATE) continue;
        if (effect.kind === "create") standing.push({ from: zxid, to: Number.POSITIVE_INFINITY });
        const last = standing.at(-1);
        if (effect.kind === "delete" && last !== undefined) last.to = zxid;
      }
    }
    for (const promise of notes) {
      const [what, from, to] = promise.split(" ");
      const held = standing.some((each) => each.from <= Number(from) && Number(to) < each.to);
      if (what === "gate" && held) truth.report(violation("no barrier is passed early", promise, GATE));
    }
  },
};

const ROUNDS = "/play/rounds";
const MEMBERS = 2;

export const doubleBarrier: Play = {
  play: async (player) => {
    const rounds = new DoubleBarrier(player.zk, ROUNDS, { members: MEMBERS, holder: player.name });
    const inside = await rounds.enter({ timeoutMs: patienceOf(player) });
    player.note(`inside ${inside.path}`);
    await player.sleep(player.dice.ms(0, 20));
    await inside.leave({ timeoutMs: someTimeout(player) });
  },
  check: (truth, notes) => {
    const begun = beginnings(truth);
    for (const promise of notes) {
      const [what, path = ""] = promise.split(" ");
      if (what !== "inside" || begun.has(path)) continue;
      truth.report(violation("no barrier is passed early", `${path} is inside, and has not begun with others`, ROUNDS));
    }
  },
};

/** All who have ever begun; whenever some begin, enough of them must be there. */
function beginnings(truth: Truth): Set<string> {
  const begun = new Set<string>();
  const waiting = new Set<string>();
  for (const effect of truth.history.flatMap(({ effects }) => effects)) {
    const { kind, path } = effect;
    if (kind === "delete") waiting.delete(path);
    else if (kind === "create" && path.startsWith(`${ROUNDS}/`)) waiting.add(path);
    else if (kind === "setData" && path === ROUNDS) {
      const all = [...waiting];
      const begins = all.slice(0, all.indexOf(`${ROUNDS}/${effect.data}`) + 1);
      if (begins.length < MEMBERS) {
        truth.report(violation("no barrier is passed early", `${begins.length} of ${MEMBERS} begin`, ROUNDS));
      }
      for (const each of begins) {
        begun.add(each);
        waiting.delete(each);
      }
    }
  }
  return begun;
}

const LATCH = "/play/latch";
const COUNT = 10;

export const countdownLatch: Play = {
  play: async (player) => {
    const latch = new CountdownLatch(player.zk, LATCH, { count: COUNT });
    if (player.dice.chance(0.3)) {
      await latch.countDown({ timeoutMs: someTimeout(player) });
      return;
    }
    await latch.wait({ timeoutMs: patienceOf(player) });
    player.note("open latch");
  },
  check: (truth, notes) => {
    const counted = truth.history.flatMap(({ effects }) =>
      // An empty one is made and deleted in one transaction, to see that there was none.
      effects.flatMap((effect) =>
        effect.path === LATCH && effect.kind !== "delete" && effect.data !== "" ? [Number(effect.data)] : [],
      ),
    );
    const isInSteps = counted.every((left, at) => left === Math.max(0, (counted[at - 1] ?? COUNT) - 1));
    if (!isInSteps) truth.report(violation("no count is lost", counted.join(" "), LATCH));
    if (notes.has("open latch") && !counted.includes(0)) {
      truth.report(violation("no barrier is passed early", `open after ${counted.join(" ")}`, LATCH));
    }
  },
};
