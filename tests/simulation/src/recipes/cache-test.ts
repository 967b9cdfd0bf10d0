/**
 * The common test of all caches. Each view that says `isConsistent` must equal the tree at the zxid that the cache reports,
 * and a cache that says `isCurrent` must have every change that its client had seen when it last connected.
 */
import type { WaitOptions } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import type { Cache } from "@vivarium/recipes";
import type { Model } from "../checkers/model.ts";
import { violation } from "../checkers/violation.ts";
import { PlannedError, type RecipeTest, type RecipeTestContext } from "./recipe-test-types.ts";
import { eventually, withinDeadline } from "./waiting.ts";

const VIEW = "view ";
const LONGEST_MS = 3000;
const LONGEST_POLL_MS = 200;
const WRITES_WHILE_LOADING = 4;

interface AnyCache extends Pick<Cache<unknown>, "zxid" | "isCurrent" | "isConsistent" | "onChange" | "close"> {
  start(options: WaitOptions): Promise<unknown>;
}

export interface CacheSpec<C> {
  readonly path: string;
  readonly make: (context: RecipeTestContext) => C;
  /** Changes the cached nodes. */
  readonly write: (context: RecipeTestContext) => Promise<unknown>;
  /** Replaces the cached subtree. It is called while a cache loads. */
  readonly replace?: (context: RecipeTestContext) => Promise<unknown>;
  /** Describes the cache's current view, in any order. */
  readonly viewOf: (cache: C) => string[];
  /** Describes the view that a cache must have at `zxid`. */
  readonly expectedAt: (model: Model, zxid: number) => string[];
}

/** Returns the data of a node at `zxid`, or undefined if the node did not exist. */
export function dataAt(model: Model, path: string, zxid: number): string | undefined {
  return model.states(path).findLast(({ from }) => from <= zxid)?.node?.data;
}

/** Returns "name=data" for each child of a node at `zxid`. */
export function childDataAt(model: Model, path: string, zxid: number): string[] {
  return model.childrenAt(path, zxid).map((name) => `${name}=${dataAt(model, `${path}/${name}`, zxid)}`);
}

const format = (view: string[]): string => view.sort().join(" ");

/**
 * Compares a cache with the tree at random times, whenever it says `isCurrent`. Returns a function that stops it.
 * @param view Describes the cache's view.
 * @param expectedAt Describes the tree at a zxid.
 */
export function checkWhileCurrent(
  { zk, rng, sleep, fail }: RecipeTestContext,
  cache: Pick<AnyCache, "zxid" | "isCurrent" | "isConsistent">,
  { view, expectedAt }: { view(): string; expectedAt(zxid: number): string },
): () => void {
  let isStopped = false;
  let zxidAtConnect = zk.session.lastZxid ?? 0;
  const stopListening = zk.onSessionEvent(({ type }) => {
    if (type === "connected") zxidAtConnect = zk.session.lastZxid ?? 0;
  });
  const poll = async (): Promise<void> => {
    for (; !isStopped; await sleep(rng.ms(1, LONGEST_POLL_MS))) {
      if (!cache.isCurrent) continue;
      if (zk.state !== "connected") fail(`a cache says isCurrent while its client is ${zk.state}`);
      const zxid = Math.max(cache.zxid, zxidAtConnect);
      if (cache.isConsistent ? view() === expectedAt(zxid) : cache.zxid >= zxidAtConnect) continue;
      fail(`a cache says isCurrent with ${view()}, but at 0x${zxidHex(zxid)} the tree has ${expectedAt(zxid)}`);
    }
  };
  void poll();
  return () => {
    isStopped = true;
    stopListening();
  };
}

export function createCacheTest<C extends AnyCache>(spec: CacheSpec<C>): RecipeTest {
  const { path, make, write, replace, viewOf, expectedAt } = spec;

  async function replaceWhileLoading(context: RecipeTestContext, cache: C): Promise<void> {
    for (let left = WRITES_WHILE_LOADING; left > 0 && cache.zxid === 0; left--) {
      // Another client may have changed the subtree first.
      await replace?.(context).catch(() => undefined);
    }
  }

  /** Starts a cache with a listener that sometimes throws, and records its views until `use` ends. */
  async function follow(context: RecipeTestContext, timeoutMs: number, use: (cache: C) => Promise<void>) {
    const cache = make(context);
    const recordView = (): void => {
      if (cache.isConsistent) context.recordResult(`${VIEW}${cache.zxid} ${format(viewOf(cache))}`);
    };
    cache.onChange(() => {
      recordView();
      if (context.rng.chance(0.1)) throw new PlannedError("a cache listener fails");
    });
    const stopChecking = checkWhileCurrent(context, cache, {
      view: () => format(viewOf(cache)),
      expectedAt: (zxid) => format(expectedAt(context.committedHistory.model, zxid)),
    });
    if (context.rng.chance(0.5)) void replaceWhileLoading(context, cache);
    try {
      await withinDeadline(context, (options) => cache.start(options), timeoutMs);
      recordView();
      await use(cache);
    } finally {
      stopChecking();
      await cache.close();
    }
  }

  return {
    run: (context) => {
      const { rng, sleep } = context;
      if (rng.chance(0.8)) return write(context);
      return follow(context, rng.ms(0, LONGEST_MS), () => sleep(rng.ms(0, LONGEST_MS)));
    },
    serve: (context) =>
      follow(context, Number.POSITIVE_INFINITY, async (cache) => {
        const { model } = context.committedHistory;
        await context.untilHealed();
        const isCaughtUp = () =>
          cache.isCurrent &&
          cache.isConsistent &&
          format(viewOf(cache)) === format(expectedAt(model, Number.POSITIVE_INFINITY));
        await eventually(context, `the cache of ${path} catches up`, isCaughtUp);
      }),
    check: ({ model, report }, results) => {
      for (const entry of results) {
        if (!entry.startsWith(VIEW)) continue;
        const [zxidText, ...view] = entry.slice(VIEW.length).split(" ");
        const zxid = Number(zxidText);
        const expected = format(expectedAt(model, zxid));
        if (expected === view.join(" ")) continue;
        const message = `at 0x${zxidHex(zxid)} the tree has ${expected}, but a cache had ${view.join(" ")}`;
        report(violation("a cache matches the tree at its zxid", message, path));
      }
    },
  };
}
