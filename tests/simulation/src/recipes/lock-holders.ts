/**
 * Helpers for lock workloads. Each holder writes its fencing token and lock mode with `guard()`, which fails once the
 * lock is lost. The committed history must show no write by a holder after a write by a later, conflicting holder.
 */
import type { ZooKeeper } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import type { Contender, LockHandle } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { RecipeTestContext } from "./recipe-test-types.ts";

/**
 * Writes the holder's fencing token and mode to `paths` several times, so that a concurrent holder's writes would
 * interleave.
 */
export async function writeAsHolder(
  handle: Pick<LockHandle, "guard" | "token">,
  paths: readonly string[],
  { rng, sleep }: RecipeTestContext,
  mode = "alone",
): Promise<void> {
  for (let left = rng.between(1, 5); left > 0; left--) {
    await handle.guard((tx) => {
      for (const path of paths) tx.setData(path, `${handle.token} ${mode}`);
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
export function drawTimeout({ rng }: RecipeTestContext): number {
  return rng.chance(0.3) ? Number.POSITIVE_INFINITY : rng.ms(0, rng.pick([5, 50, 2000]));
}

interface HolderWrite {
  readonly token: number;
  readonly mode: string;
  readonly at: string;
}

function writesTo(committedHistory: CommittedHistory, path: string): HolderWrite[] {
  return committedHistory.transactions.flatMap(({ zxid, effects }) =>
    effects.flatMap((effect) => {
      if (effect.kind !== "setData" || effect.path !== path || effect.data === "") return [];
      const [token = "", mode = ""] = effect.data.split(" ");
      return [{ token: Number(token), mode, at: `0x${zxidHex(zxid)}` }];
    }),
  );
}

/** Checks that no write follows one with a higher fencing token, unless both are by readers. */
export function checkHolders(committedHistory: CommittedHistory, path: string): void {
  const highest = { alone: 0, reader: 0 };
  for (const { token, mode, at } of writesTo(committedHistory, path)) {
    const limit = mode === "reader" ? highest.alone : Math.max(highest.alone, highest.reader);
    if (token < limit) {
      const message = `${at} writes ${path} for the holder ${token}, after one for ${limit}`;
      committedHistory.report(violation("no two holders write", message, path));
    }
    const kind = mode === "reader" ? "reader" : "alone";
    highest[kind] = Math.max(highest[kind], token);
  }
}

/** Checks that at most `limit` holders are between their first and last write at any time. */
export function checkLimit(committedHistory: CommittedHistory, path: string, limit: number): void {
  const writes = writesTo(committedHistory, path);
  const last = new Map(writes.map(({ token }, at) => [token, at]));
  const active = new Set<number>();
  for (const [at, { token, at: zxid }] of writes.entries()) {
    active.add(token);
    if (active.size > limit) {
      const message = `at ${zxid} there are ${active.size} holders of ${limit} leases: ${[...active].join(" ")}`;
      committedHistory.report(violation("no more holders than leases", message, path));
    }
    if (last.get(token) === at) active.delete(token);
  }
}
