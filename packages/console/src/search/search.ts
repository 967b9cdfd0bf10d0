import { type Child, childOf, encodeData, listPages, readNode } from "../gateway/nodes.ts";
import { paced } from "../gateway/paced.ts";
import { matcherFor, type Query, type SearchMatch, type Undecodable } from "./matching.ts";

export const MAX_FOUND = 1000;

export interface Search extends Query {
  /** `left` means that the user went to another page while the search was running. */
  readonly state: "running" | "finished" | "capped" | "failed" | "stopped" | "left";
  /** The error message of a failed search. */
  readonly problem?: string;
  readonly found: readonly SearchMatch[];
  readonly scanned: number;
  /** The paths of the znodes that were not searched completely. */
  readonly skipped: Readonly<Record<"unreadable" | Undecodable, readonly string[]>>;
}

/** Searches a subtree. Yields the progress after each page, and finally how the search ended, unless it was aborted. */
export async function* searchSubtree(query: Query, signal: AbortSignal): AsyncGenerator<Search, void, void> {
  const found: SearchMatch[] = [];
  const skipped = { unreadable: [] as string[], binary: [] as string[], gzip: [] as string[] };
  let scanned = 0;
  const report = (state: Search["state"]): Search => ({ ...query, state, found, scanned, skipped });
  yield report("running");
  try {
    const matchNode = matcherFor(query);
    for await (const page of pagesOf(query, signal)) {
      for (const node of page) {
        const { match, undecodable } = await matchNode(node);
        signal.throwIfAborted();
        if (match !== undefined && found.length === MAX_FOUND) return yield report("capped");
        if (match !== undefined) found.push(match);
        const isUnreadable = node.isUnreadable === true || (query.inData && node.stat === undefined);
        const reason = isUnreadable ? "unreadable" : undecodable;
        if (reason !== undefined) skipped[reason].push(node.name === "" ? query.top : childOf(query.top, node.name));
        scanned++;
      }
      yield report("running");
    }
    yield report("finished");
  } catch (error) {
    if (!signal.aborted) yield { ...report("failed"), problem: (error as Error).message };
  }
}

/** Yields `top` itself, with an empty name, and then its descendants. */
async function* pagesOf({ top, inData }: Query, signal: AbortSignal): AsyncGenerator<Child[], void, void> {
  // The read also proves that the znode exists.
  const { stat, data } = await paced(() => readNode(top, signal), { signal });
  yield [{ name: "", stat, ...(inData && encodeData(data)) }];
  yield* listPages(top, { recursive: true, include: inData ? "data" : "names", signal });
}
