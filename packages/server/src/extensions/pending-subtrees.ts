import { invariant } from "@vivarium/core/base";
import { ErrorCode, parentPath } from "@vivarium/core/protocol";
import { type ChangeRecord, NONE, PathMap, type PrepareContext } from "../tree/index.ts";

/**
 * The work that one request may spend on queued changes and on nodes that are already being deleted. One unit is one
 * short path. The nodes that the request deletes do not count, because they have their own limits.
 */
const MAX_SEARCH_WORK = 65_536;
const CHARACTERS_PER_UNIT = 64;

interface SubtreeLimits {
  readonly maxNodes: number;
  /** The most characters in the paths of all nodes together. */
  readonly maxPathLength: number;
  /** Whether the caller may delete this node. */
  mayDelete(node: ChangeRecord): boolean;
}

/**
 * Lists subtrees as they will be once all prepared transactions are applied. A change record has the number of a node's
 * children but not their names. The children are therefore taken from the tree, and any that are still missing from the
 * queue of prepared changes. Ordinary creates do no work for this.
 *
 * An instance serves one request, during which the queue only grows.
 */
export class PendingSubtrees {
  readonly #context: PrepareContext;
  /** The paths in the queue up to `#indexedChanges`, by parent. They can repeat, and their nodes can be deleted. */
  readonly #queuedChildren: PathMap<string[]>;
  #indexedChanges = 0;
  #workLeft = MAX_SEARCH_WORK;

  constructor(context: PrepareContext) {
    this.#context = context;
    this.#queuedChildren = new PathMap(context.tree.hashSeed);
  }

  /**
   * Returns the paths of a subtree in breadth-first order. Returns NOAUTH if the caller may not delete one of its nodes,
   * and NOTEMPTY if it exceeds a limit.
   */
  list(root: ChangeRecord, limits: SubtreeLimits): string[] | number {
    const nodes = [root];
    let pathLength = root.path.length;
    for (const node of nodes) {
      this.#context.tree.txnWork.add();
      if (!limits.mayDelete(node)) return ErrorCode.NOAUTH;
      if (node.numChildren === 0) continue;
      if (nodes.length + node.numChildren > limits.maxNodes) return ErrorCode.NOTEMPTY;
      const children = this.#childrenOf(node, limits.maxPathLength - pathLength);
      if (children === undefined) return ErrorCode.NOTEMPTY;
      for (const child of children) {
        nodes.push(child);
        pathLength += child.path.length;
      }
    }
    return nodes.map(({ path }) => path);
  }

  /** Returns undefined if the children's paths are too long together, or if finding them takes too much work. */
  #childrenOf(parent: ChangeRecord, maxPathLength: number): ChangeRecord[] | undefined {
    const { records, tree } = this.#context;
    const children: ChangeRecord[] = [];
    const listed = new PathMap<true>(tree.hashSeed);
    let pathLength = 0;
    for (const path of this.#candidates(parent.path)) {
      tree.txnWork.addText(path.length);
      // `find` excludes pending deletes and the ephemeral nodes of closing sessions.
      const child = listed.get(path) === undefined ? records.find(path) : undefined;
      if (child === undefined) {
        if (!this.#spendOn(path)) return undefined;
        continue;
      }
      pathLength += path.length;
      if (pathLength > maxPathLength) return undefined;
      if (children.push(child) === parent.numChildren) return children;
      listed.set(path, true);
    }
    invariant(this.#workLeft < 0, "every child of a node is in the tree or in the queue of prepared changes");
    return undefined;
  }

  /** Yields every path that can be a child of this node, unless the work limit is reached. */
  *#candidates(parent: string): Generator<string> {
    const { nodes } = this.#context.tree;
    const node = nodes.findPath(parent);
    for (let child = node === NONE ? NONE : nodes.firstChild(node); child !== NONE; child = nodes.nextSibling(child)) {
      yield `${parent}/${nodes.name(child)}`;
    }
    this.#indexQueue();
    yield* this.#queuedChildren.get(parent) ?? [];
  }

  #indexQueue(): void {
    const { records } = this.#context;
    while (this.#indexedChanges < records.queueLength) {
      const { path, exists } = records.queued(this.#indexedChanges++);
      if (!this.#spendOn(exists ? path : "")) return;
      // A node that is created again later gets a new entry in the queue.
      if (!exists || path === "/") continue;
      const parent = parentPath(path);
      const siblings = this.#queuedChildren.get(parent);
      if (siblings === undefined) this.#queuedChildren.set(parent, [path]);
      else siblings.push(path);
    }
  }

  /** Charges the work for one path. Returns false if the limit is exceeded. */
  #spendOn(path: string): boolean {
    this.#workLeft -= 1 + Math.floor(path.length / CHARACTERS_PER_UNIT);
    return this.#workLeft >= 0;
  }
}
