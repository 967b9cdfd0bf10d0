/** The locks and dead letters of a queue are siblings of its node, so an operation on its subtree would leave them behind. */
import { useEffect, useState } from "preact/hooks";
import { getJson, readNode } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { tree } from "../tree/node-tree.ts";

/** See `queueNodesOf` in the recipes. */
const LOCKS_SUFFIX = "-locks";
const SUFFIXES = ["-dead", LOCKS_SUFFIX];

interface Sibling {
  readonly path: string;
  /** False if the node or its queue could not be read. */
  readonly isCertain: boolean;
}

async function siblingAt(queue: string, path: string, signal: AbortSignal): Promise<Sibling[]> {
  try {
    // The recipe of a node is null both if it is missing and if it is unreadable.
    await readNode(path, signal);
    const { recipe } = await getJson("recipes", { path, query: { limit: 1 }, signal });
    return recipe?.type === "queue" && recipe.path === queue ? [{ path, isCertain: true }] : [];
  } catch (error) {
    return hasErrorCode(error, "NONODE") ? [] : [{ path, isCertain: false }];
  }
}

async function findSiblings(roots: readonly string[], signal: AbortSignal): Promise<Sibling[]> {
  const selected = new Set(roots);
  const siblings: Sibling[] = [];
  for (const root of roots) {
    const candidates = SUFFIXES.map((suffix) => root + suffix).filter(
      // Several roots are a selection in the tree, which then lists their siblings too. That saves two requests for each.
      (path) => !selected.has(path) && (roots.length === 1 || tree.outline.indexOf(path) !== -1),
    );
    siblings.push(...(await Promise.all(candidates.map((path) => siblingAt(root, path, signal)))).flat());
  }
  return siblings;
}

/**
 * Throws if the locks among these siblings are in use. A move refuses them too, but only after it has taken the running items
 * from their consumers.
 */
export async function checkNoItemIsRunning(siblings: readonly string[], signal: AbortSignal): Promise<void> {
  const locks = siblings.find((path) => path.endsWith(LOCKS_SUFFIX));
  if (locks === undefined || (await readNode(locks, signal)).stat.numChildren === 0) return;
  throw new Error(`Nothing was changed: ${locks} is in use. Stop the queue's consumers, and try again.`);
}

export interface QueueSiblings {
  /** Undefined during the search. */
  readonly found: readonly Sibling[] | undefined;
  /** The paths that the operation should include. */
  readonly included: readonly string[];
  readonly setIncluded: (isIncluded: boolean) => void;
}

/** Finds the locks and dead letters of those `roots` that are queues, and holds the user's choice. */
export function useQueueSiblings(roots: readonly string[], { isDefault }: { isDefault: boolean }): QueueSiblings {
  const [found, setFound] = useState<readonly Sibling[]>();
  const [choice, setIncluded] = useState<boolean>();
  useEffect(() => {
    const stop = new AbortController();
    void findSiblings(roots, stop.signal).then(setFound);
    return () => stop.abort();
  }, []);
  const siblings = found ?? [];
  const isIncluded = choice ?? (isDefault && siblings.every(({ isCertain }) => isCertain));
  return { found, included: isIncluded ? siblings.map(({ path }) => path) : [], setIncluded };
}

/** @param verb such as "move" */
export function QueueSiblingsField({
  verb,
  found = [],
  included,
  setIncluded,
}: QueueSiblings & { readonly verb: string }) {
  if (found.length === 0) return null;
  const isCertain = found.every((sibling) => sibling.isCertain);
  return (
    <label class="siblings">
      <input type="checkbox" checked={included.length > 0} onChange={() => setIncluded(included.length === 0)} />
      <span>
        Also {verb} the queue's locks and dead letters{isCertain ? "" : " (not all could be checked)"}
        {found.map(({ path }) => (
          <code key={path}>{path}</code>
        ))}
      </span>
    </label>
  );
}
