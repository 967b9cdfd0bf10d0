/** Barrier workloads: no client passes a barrier early. */
import { Barrier, CountdownLatch, DoubleBarrier } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";
import { withinDeadline } from "./waiting.ts";

/** Draws a finite timeout, because the other participants may never arrive. */
const drawWaitMs = ({ rng }: RecipeTestContext): number => rng.ms(0, rng.pick([50, 500, 3000]));

const GATE = "/play/gate";
const STAMP = "/play/gate-stamp";

export const barrier: RecipeTest = {
  setupPaths: [STAMP],
  run: async (context) => {
    const { zk, rng, recordResult } = context;
    const gate = new Barrier(zk, GATE);
    if (rng.chance(0.3)) return gate.set();
    if (rng.chance(0.4)) return gate.remove();
    const { mzxid } = await zk.setData(STAMP, "");
    await withinDeadline(context, (options) => gate.wait(options), drawWaitMs(context));
    recordResult(`gate ${mzxid} ${zk.session.lastZxid}`);
  },
  /** Checks that the barrier node was absent at some point in the zxid range of each successful wait. */
  check: (committedHistory, results) => {
    const closedRanges: { from: number; to: number }[] = [];
    for (const { zxid, effects } of committedHistory.transactions) {
      for (const effect of effects) {
        if (effect.path !== GATE) continue;
        if (effect.kind === "create") closedRanges.push({ from: zxid, to: Number.POSITIVE_INFINITY });
        const last = closedRanges.at(-1);
        if (effect.kind === "delete" && last !== undefined) last.to = zxid;
      }
    }
    for (const entry of results) {
      const [kind, from, to] = entry.split(" ");
      const wasClosed = closedRanges.some((item) => item.from <= Number(from) && Number(to) < item.to);
      if (kind === "gate" && wasClosed) committedHistory.report(violation("no barrier is passed early", entry, GATE));
    }
  },
};

const ROUNDS = "/play/rounds";
const MEMBERS = 2;

export const doubleBarrier: RecipeTest = {
  run: async (context) => {
    const rounds = new DoubleBarrier(context.zk, ROUNDS, { members: MEMBERS, holder: context.name });
    const participation = await withinDeadline(context, (options) => rounds.enter(options), drawWaitMs(context));
    context.recordResult(`inside ${participation.path}`);
    await context.sleep(context.rng.ms(0, 20));
    await context.maybeStall();
    await withinDeadline(context, (options) => participation.leave(options));
  },
  check: (committedHistory, results) => {
    const admitted = admittedMembers(committedHistory);
    for (const entry of results) {
      const [kind, path = ""] = entry.split(" ");
      if (kind !== "inside" || admitted.has(path)) continue;
      committedHistory.report(
        violation(
          "no barrier is passed early",
          `${path} entered the barrier without being part of a complete group`,
          ROUNDS,
        ),
      );
    }
  },
};

/** Returns all members that were admitted, and checks that each admitted group was large enough. */
function admittedMembers(committedHistory: CommittedHistory): Set<string> {
  const admitted = new Set<string>();
  const waiting = new Set<string>();
  for (const effect of committedHistory.transactions.flatMap(({ effects }) => effects)) {
    const { kind, path } = effect;
    if (kind === "delete") waiting.delete(path);
    else if (kind === "create" && path.startsWith(`${ROUNDS}/`)) waiting.add(path);
    else if (kind === "setData" && path === ROUNDS) {
      const all = [...waiting];
      const group = all.slice(0, all.indexOf(`${ROUNDS}/${effect.data}`) + 1);
      if (group.length < MEMBERS) {
        committedHistory.report(
          violation("no barrier is passed early", `only ${group.length} of ${MEMBERS} members were admitted`, ROUNDS),
        );
      }
      for (const item of group) {
        admitted.add(item);
        waiting.delete(item);
      }
    }
  }
  return admitted;
}

const LATCH = "/play/latch";
const COUNT = 10;

export const countdownLatch: RecipeTest = {
  run: async (context) => {
    const latch = new CountdownLatch(context.zk, LATCH, { count: COUNT });
    if (context.rng.chance(0.3)) {
      await withinDeadline(context, (options) => latch.countDown(options));
      return;
    }
    await withinDeadline(context, (options) => latch.wait(options), drawWaitMs(context));
    context.recordResult("open latch");
  },
  check: (committedHistory, results) => {
    const counts = committedHistory.transactions.flatMap(({ effects }) =>
      // Skip empty nodes: the recipe creates and deletes one in a single transaction to assert that the node is absent.
      effects.flatMap((effect) =>
        effect.path === LATCH && effect.kind !== "delete" && effect.data !== ""
          ? [Number.parseInt(effect.data, 10)]
          : [],
      ),
    );
    const countsDownByOne = counts.every((left, at) => left === Math.max(0, (counts[at - 1] ?? COUNT) - 1));
    if (!countsDownByOne) committedHistory.report(violation("no count is lost", counts.join(" "), LATCH));
    if (results.has("open latch") && !counts.includes(0)) {
      committedHistory.report(violation("no barrier is passed early", `open after ${counts.join(" ")}`, LATCH));
    }
  },
};
