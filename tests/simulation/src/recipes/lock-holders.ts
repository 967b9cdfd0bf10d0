/**
 * Helpers for lock workloads. Each holder writes its fencing token and lock mode with `guard()`, which fails once the
 * lock is lost. The committed history must show no write by a holder after a write by a later, conflicting holder.
 */
import type { WaitOptions } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import type { Contender, LockHandle } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { RecipeTestContext } from "./recipe-test-types.ts";
import { withinDeadline } from "./waiting.ts";

/**
 * Writes the holder's fencing token and mode to `paths` several times, so that a concurrent holder's writes would
 * interleave. It may stall between two writes or after the last, which makes the next write or the release late.
 */
export async function writeAsHolder(
  handle: Pick<LockHandle, "guard" | "token">,
  paths: readonly string[],
  { rng, sleep, maybeStall }: RecipeTestContext,
  mode = "alone",
): Promise<void> {
  const count = rng.between(1, 5);
  const stallAfter = rng.between(1, count);
  for (let written = 1; written <= count; written++) {
    await handle.guard((tx) => {
      for (const path of paths) tx.setData(path, `${handle.token} ${mode}`);
    });
    await sleep(rng.ms(0, 20));
    if (written === stallAfter) await maybeStall();
  }
}

/** Forcibly deletes the node of the first contender. */
export async function evictFirst({ evict }: RecipeTestContext, [first]: readonly Contender[]): Promise<void> {
  if (first !== undefined) await evict(first.path);
}

interface Releasable {
  release(options?: WaitOptions): Promise<void>;
}

/** Acquires with a deadline, runs `work`, and releases with a deadline. Sometimes it releases again much later. */
export async function hold<Handle extends Releasable>(
  context: RecipeTestContext,
  acquire: (options: WaitOptions) => Promise<Handle>,
  work: (handle: Handle) => Promise<unknown>,
): Promise<void> {
  const handle = await withinDeadline(context, acquire);
  try {
    await work(handle);
  } finally {
    await withinDeadline(context, (options) => handle.release(options));
  }
  if (context.rng.chance(0.8)) return;
  await context.maybeStall();
  await handle.release();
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

/**
 * Checks that the holders that are between their first and last write never have more than `limit` leases. Each holder
 * writes its number of leases as its mode.
 */
export function checkLimit(committedHistory: CommittedHistory, path: string, limit: number): void {
  const writes = writesTo(committedHistory, path);
  const last = new Map(writes.map(({ token }, at) => [token, at]));
  const leasesByToken = new Map<number, number>();
  for (const [at, { token, mode, at: zxid }] of writes.entries()) {
    leasesByToken.set(token, Number(mode));
    const leases = [...leasesByToken.values()].reduce((sum, count) => sum + count);
    if (leases > limit) {
      const message = `at ${zxid} the holders ${[...leasesByToken.keys()].join(" ")} have ${leases} of ${limit} leases`;
      committedHistory.report(violation("no more holders than leases", message, path));
    }
    if (last.get(token) === at) leasesByToken.delete(token);
  }
}
