/** The safety properties that the busy tasks of several recipes share. */
import { isDeepStrictEqual } from "node:util";
import type { Transaction } from "@vivarium/client";
import { type BusyContext, mayHaveHappened, type Worker } from "./busy-context.ts";

interface Guard {
  readonly isHeld: boolean;
  readonly token?: number;
  guard(build: (tx: Transaction) => Transaction<readonly unknown[]>): Promise<unknown>;
}

/** Checks that a lock has no more holders than it allows, and that its guarded writes are fenced. */
export class Exclusion {
  readonly #context: BusyContext<unknown>;
  readonly #limit: number;
  readonly #holders = new Map<Guard, number>();
  readonly #fencedWrites: { readonly receipt: string; readonly token: number }[] = [];

  /** @param limit The total weight of the handles that may be held at the same time. */
  constructor(context: BusyContext<unknown>, limit = 1) {
    this.#context = context;
    this.#limit = limit;
    context.always(() => {
      const weight = [...this.#holders].reduce((sum, [lock, each]) => sum + (lock.isHeld ? each : 0), 0);
      context.require(weight <= limit || context.hasRemovedNodes, "the lock has too many holders");
    });
    context.atEnd(() => {
      const tokens = this.#fencedWrites
        .map(({ receipt, token }) => ({ token, zxid: context.server.node(receipt)?.stat.czxid ?? 0 }))
        .filter(({ zxid }) => zxid > 0)
        .sort((a, b) => a.zxid - b.zxid)
        .map(({ token }) => token);
      const isOrdered = tokens.every((token, index) => token >= (tokens[index - 1] ?? 0));
      context.require(isOrdered, `an earlier holder wrote after a later one; the tokens are ${tokens.join(", ")}`);
    });
  }

  /** Does one round of a holder's work: a guarded write and a pause. It catches no error. */
  async work(worker: Worker<unknown>, lock: Guard, { weight = this.#limit, stop = this.#context.signal } = {}) {
    const { plain, writeReceipt } = this.#context;
    this.#holders.set(lock, weight);
    try {
      await writeReceipt((receipt) => {
        if (weight === this.#limit && lock.token !== undefined) this.#fencedWrites.push({ receipt, token: lock.token });
        return plain(lock.guard((tx) => tx.create(receipt)));
      });
      await worker.sleep(stop);
    } finally {
      this.#holders.delete(lock);
    }
  }
}

/**
 * Returns a function that wraps each increment of a counter. In the end, `read` must return the number of increments
 * that succeeded, plus at most those that failed with `mayHaveHappened`.
 */
export function countIncrements(context: BusyContext<unknown>, read: () => Promise<number>) {
  let certain = 0;
  let uncertain = 0;
  context.atEnd(async () => {
    const count = await read();
    // The replacement writes back a value that it has read, and the version check cannot detect a re-created node.
    if (context.hasReplacedSubtree) return;
    context.require(
      count >= certain && count <= certain + uncertain,
      `the count is ${count}, but ${certain} increments succeeded and ${uncertain} failed with mayHaveHappened`,
    );
  });
  return (increment: Promise<unknown>): Promise<void> =>
    context.storing(increment).then(
      () => void certain++,
      (error) => {
        if (mayHaveHappened(error)) uncertain++;
        throw error;
      },
    );
}

/**
 * Starts a cache of the client under test. While it is current, a consistent view must equal the tree, unless the client
 * has seen a later zxid than the view's. In the end it must equal the tree in any case.
 */
export function followTree<
  Cache extends AsyncDisposable & {
    zxid: number;
    isCurrent: boolean;
    isConsistent: boolean;
    ended: Promise<void>;
    start(): Promise<Cache>;
  },
>(context: BusyContext<unknown>, cache: Cache, { view, tree }: { view(): unknown; tree(): unknown }): void {
  const { self, require } = context;
  self.keepOpen("the cache", () => cache.start());
  context.eventually("the cache is current", () => cache.isCurrent);
  context.eventually("the view equals the tree", () => cache.isConsistent && isDeepStrictEqual(view(), tree()));
  context.always(() => {
    if (!cache.isCurrent) return;
    require(self.zk.state === "connected", `isCurrent is true, but the client is ${self.zk.state}`);
    if (!cache.isConsistent || cache.zxid < (self.zk.session.lastZxid ?? 0)) return;
    const [actual, expected] = [view(), tree()];
    if (isDeepStrictEqual(actual, expected)) return;
    require(false, `isCurrent is true, but the view is ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`);
  });
}
