/**
 * What holders write through their guards, each its token and what it holds, and what the committed history must show of it:
 * a holder writes nothing any more once somebody has written who could not have got it before.
 */
import type { ZooKeeper } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import type { Contender, Handle } from "@vivarium/recipes";
import type { Truth } from "../checkers/truth.ts";
import { violation } from "../checkers/violation.ts";
import type { Player } from "./play.ts";

/** Writes a few times, so that another holder's write would lie between. */
export async function writeAsHolder(
  handle: Pick<Handle, "guard" | "token">,
  paths: readonly string[],
  { dice, sleep }: Player,
  mark = "alone",
): Promise<void> {
  for (let left = dice.between(1, 5); left > 0; left--) {
    await handle.guard((tx) => {
      for (const path of paths) tx.setData(path, `${handle.token} ${mark}`);
      return tx;
    });
    await sleep(dice.ms(0, 20));
  }
}

/** Somebody loses patience with whoever is first. */
export async function evict(zk: ZooKeeper, [first]: readonly Contender[]): Promise<void> {
  if (first !== undefined) await zk.delete(first.path);
}

/** How long to wait for something: mostly not long enough, and now and then for as long as it takes. */
export function someTimeout({ dice }: Player): number {
  return dice.chance(0.3) ? Number.POSITIVE_INFINITY : dice.ms(0, dice.pick([5, 50, 2000]));
}

interface Written {
  readonly token: number;
  readonly mark: string;
  readonly at: string;
}

function writtenTo(truth: Truth, path: string): Written[] {
  return truth.history.flatMap(({ zxid, effects }) =>
    effects.flatMap((effect) => {
      if (effect.kind !== "setData" || effect.path !== path || effect.data === "") return [];
      const [token = "", mark = ""] = effect.data.split(" ");
      return [{ token: Number(token), mark, at: `0x${zxidHex(zxid)}` }];
    }),
  );
}

/** Nobody writes after one with a higher token, but for readers among themselves. */
export function checkHolders(truth: Truth, path: string): void {
  const highest = { alone: 0, reader: 0 };
  for (const { token, mark, at } of writtenTo(truth, path)) {
    const limit = mark === "reader" ? highest.alone : Math.max(highest.alone, highest.reader);
    if (token < limit) {
      const what = `${at} writes ${path} for the holder ${token}, after one for ${limit}`;
      truth.report(violation("no two holders write", what, path));
    }
    const kind = mark === "reader" ? "reader" : "alone";
    highest[kind] = Math.max(highest[kind], token);
  }
}

/** At no time more than `limit` are between their first write and their last. */
export function checkLimit(truth: Truth, path: string, limit: number): void {
  const written = writtenTo(truth, path);
  const last = new Map(written.map(({ token }, at) => [token, at]));
  const inside = new Set<number>();
  for (const [at, { token, at: zxid }] of written.entries()) {
    inside.add(token);
    if (inside.size > limit) {
      const what = `at ${zxid} there are ${inside.size} holders of ${limit} leases: ${[...inside].join(" ")}`;
      truth.report(violation("no more holders than leases", what, path));
    }
    if (last.get(token) === at) inside.delete(token);
  }
}
