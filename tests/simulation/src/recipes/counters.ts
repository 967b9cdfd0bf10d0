/** Workloads for concurrently updated values: no update is lost or applied twice, and no id is issued twice. */
import { text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { AtomicLong, AtomicValue, IdBlocks, SharedCount } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import { checkOutcomes, idsWith, recordOutcome } from "./outcomes.ts";
import { type RecipeTest, type RecipeTestContext, uniqueName } from "./recipe-test-types.ts";
import { eventually, withinDeadline } from "./waiting.ts";

/** Each update appends a unique word to this node. */
const WORDS = "/play/words";

export const atomicValue: RecipeTest = {
  run: async (context) => {
    const { zk, rng } = context;
    const value = new AtomicValue(zk, WORDS, { codec: text, initial: "" });
    const add = async (): Promise<void> => {
      const word = uniqueName(context);
      await recordOutcome(context, word, (options) => value.update((before) => `${before}${word} `, options));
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
    checkOutcomes(committedHistory, results, { path: WORDS, applied: new Set(before.split(" ")) });
  },
};

/** Tests a big-endian counter. Each increment returns a different number, and the total matches the outcomes. */
function createCounterTest(path: string, make: (context: RecipeTestContext) => AtomicValue<number>): RecipeTest {
  const totalOf = ({ model }: CommittedHistory): number =>
    Number.parseInt(Buffer.from(model.nodes.get(path)?.data || "\0", "latin1").toString("hex"), 16);
  return {
    run: (context) => {
      const counter = make(context);
      const increment = async (): Promise<void> => {
        const id = uniqueName(context);
        const count = await recordOutcome(context, id, (options) => counter.update((before) => before + 1, options));
        context.recordResult(`counted ${count} ${id}`);
      };
      return Promise.all(Array.from({ length: context.rng.between(1, 3) }, increment));
    },
    /** An observer never sees the count go back, and sees the final count after the faults. */
    serve: async (context) => {
      const controller = new AbortController();
      let latest = -1;
      const observe = async (): Promise<void> => {
        for await (const count of make(context).values({ signal: controller.signal })) {
          if (count < latest) context.fail(`${path} went back from ${latest} to ${count}`);
          latest = count;
        }
      };
      const expectTotal = async (): Promise<void> => {
        await context.untilHealed();
        await eventually(
          context,
          `an observer of ${path} catches up`,
          () => latest === totalOf(context.committedHistory),
        );
        controller.abort();
      };
      await Promise.all([observe(), expectTotal()]);
    },
    check: (committedHistory, results) => {
      const total = totalOf(committedHistory);
      const counts = [...results].flatMap((entry) => /^counted (\d+) /.exec(entry)?.[1] ?? []).map(Number);
      const possible = idsWith("attempted", results).length - idsWith("refused", results).length;
      const message = `the total is ${total} after at most ${possible} increments, which returned ${counts.join(" ")}`;
      if (new Set(counts).size < counts.length || counts.some((count) => count > total))
        committedHistory.report(violation("no count is lost", message, path));
      if (total > possible) committedHistory.report(violation("nothing is counted twice", message, path));
    },
  };
}

const LONG = "/play/long";
export const atomicLong = createCounterTest(LONG, ({ zk }) => new AtomicLong(zk, LONG));

const SHARED = "/play/shared";
export const sharedCount = createCounterTest(SHARED, ({ zk }) => new SharedCount(zk, SHARED));

export const idBlocks: RecipeTest = {
  run: async (context) => {
    const { zk, rng, recordResult } = context;
    const blocks = new IdBlocks(zk, "/play/ids", { size: rng.between(1, 4) });
    const requests = Array.from({ length: rng.between(1, 6) }, async () => {
      const id = await withinDeadline(context, (options) => blocks.next(options));
      recordResult(`id ${id} for ${uniqueName(context)}`);
    });
    // Wait for all of them even if one times out. Otherwise they pile up, until contention slows the run to a crawl.
    await Promise.allSettled(requests);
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
