/**
 * Helpers for lock workloads. Each holder writes its fencing token and lock mode through its guard. The committed
 * history must show no write by a holder after a write by a later, conflicting holder.
 */
import type { ZooKeeper } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import type { Contender, LockHandle } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { ExerciseContext } from "./exercise.ts";

/** Writes several times, so that a concurrent holder's writes would interleave. */
export async function writeAsHolder(
  handle: Pick<LockHandle, "guard" | "token">,
  paths: readonly string[],
  { rng, sleep }: ExerciseContext,
  mark = "alone",
): Promise<void> {
  for (let left = rng.between(1, 5); left > 0; left--) {
    await handle.guard((tx) => {
      for (const path of paths) tx.setData(path, `${handle.token} ${mark}`);
      return tx;
    });
    await sleep(rng.ms(0, 20));
  }
}

/** Forcibly deletes the node of the first contender. */
export async function evict(zk: ZooKeeper, [first]: readonly Contender[]): Promise<void> {
  if (first !== undefined) await zk.delete(first.path);
}

/** Draws a timeout: usually short enough to expire, and sometimes infinite. */
export function drawTimeout({ rng }: ExerciseContext): number {
  return rng.chance(0.3) ? Number.POSITIVE_INFINITY : rng.ms(0, rng.pick([5, 50, 2000]));
}

interface Written {
  readonly token: number;
  readonly mark: string;
  readonly at: string;
}

function writtenTo(committedHistory: CommittedHistory, path: string): Written[] {
  return committedHistory.transactions.flatMap(({ zxid, effects }) =>
    effects.flatMap((effect) => {
      if (effect.kind !== "setData" || effect.path !== path || effect.data === "") return [];
      const [token = "", mark = ""] = effect.data.split(" ");
      return [{ token: Number(token), mark, at: `0x${zxidHex(zxid)}` }];
    }),
  );
}

/** Checks that no write follows one with a higher fencing token, unless both are by readers. */
export function checkHolders(committedHistory: CommittedHistory, path: string): void {
  const highest = { alone: 0, reader: 0 };
  for (const { token, mark, at } of writtenTo(committedHistory, path)) {
    const limit = mark === "reader" ? highest.alone : Math.max(highest.alone, highest.reader);
    if (token < limit) {
      const what = `${at} writes ${path} for the holder ${token}, after one for ${limit}`;
      committedHistory.report(violation("no two holders write", what, path));
    }
    const kind = mark === "reader" ? "reader" : "alone";
    highest[kind] = Math.max(highest[kind], token);
  }
}

/** Checks that at most `limit` holders are between their first and last write at any time. */
export function checkLimit(committedHistory: CommittedHistory, path: string, limit: number): void {
  const written = writtenTo(committedHistory, path);
  const last = new Map(written.map(({ token }, at) => [token, at]));
  const active = new Set<number>();
  for (const [at, { token, at: zxid }] of written.entries()) {
    active.add(token);
    if (active.size > limit) {
      const what = `at ${zxid} there are ${active.size} holders of ${limit} leases: ${[...active].join(" ")}`;
      committedHistory.report(violation("no more holders than leases", what, path));
    }
    if (last.get(token) === at) active.delete(token);
  }
}
