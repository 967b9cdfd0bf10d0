/** Change feed workload: applying the changes must reproduce the set of nodes at the zxid that the feed reports. */
import { NodeExistsError, NoNodeError } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { changes as changesOf } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";

const PATH = "/play/tree";
const VIEW = "view ";
const LONGEST_MS = 3000;

async function writeRandomNode({ zk, rng }: RecipeTestContext): Promise<void> {
  const path = `${PATH}/${rng.int(5)}`;
  try {
    // A checkpoint must not lie between the two changes of a transaction.
    const move = () =>
      zk
        .multi()
        .delete(path)
        .create(`${PATH}/${rng.int(5)}`)
        .commit();
    await rng.pick([() => zk.create(path), () => zk.delete(path), () => zk.setData(path, ""), move])();
  } catch (error) {
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}

interface Checkpoint {
  readonly zxid: number;
  readonly names: readonly string[];
}

/** Follows the feed from the start, and then resumes it from its last checkpoint. */
async function followAndResume(context: RecipeTestContext): Promise<void> {
  await follow(context, await follow(context, { zxid: 0, names: [] }));
}

/** Follows the feed for a random time, and records the resulting view whenever the feed has caught up. */
async function follow(
  { zk, rng, sleep, recordResult, fail }: RecipeTestContext,
  from: Checkpoint,
): Promise<Checkpoint> {
  let checkpoint = from;
  const controller = new AbortController();
  void sleep(rng.ms(0, LONGEST_MS)).then(() => controller.abort());
  const view = new Set(from.names);
  for await (const change of changesOf(zk, PATH, { since: from.zxid, signal: controller.signal })) {
    const name = change.path?.slice(PATH.length + 1) ?? "";
    if (change.type === "caughtUp") {
      checkpoint = { zxid: change.zxid, names: [...view].sort() };
      recordResult(`${VIEW}${change.zxid} ${checkpoint.names.join(" ")}`);
    } else if (change.type === "gap") {
      if (from.zxid === 0) fail("the change feed reported a gap although it started from zxid 0");
      break;
    } else if (name === "") continue;
    else if (view.has(name) === (change.type === "created")) fail(`${change.type} ${change.path} was reported twice`);
    else if (change.type === "created") view.add(name);
    else if (change.type === "deleted") view.delete(name);
  }
  return checkpoint;
}

export const changes: RecipeTest = {
  setupPaths: [PATH],
  run: (context) => (context.rng.chance(0.2) ? followAndResume(context) : writeRandomNode(context)),
  check: (committedHistory, results) => {
    for (const note of results) {
      if (!note.startsWith(VIEW)) continue;
      const [zxid = "", ...names] = note.slice(VIEW.length).trimEnd().split(" ");
      const expected = committedHistory.model.childrenAt(PATH, Number(zxid));
      if (expected.join(" ") === names.join(" ")) continue;
      const message = `at 0x${zxidHex(Number(zxid))} ${PATH} has ${expected.join(" ")}, but the change feed implies ${names.join(" ")}`;
      committedHistory.report(violation("changes add up to the tree", message, PATH));
    }
  },
};
