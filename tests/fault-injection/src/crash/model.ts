import { ErrorCode, type Stat } from "@vivarium/core/protocol";
import type { Action, Change, Operation, ZxidRef } from "./operation.ts";

export interface ModelNode {
  data: Uint8Array;
  version: number;
  /**
   * Number of children created so far. It gives the next sequence number. `Stat.cversion` counts creates and deletes.
   */
  creates: number;
  readonly children: Set<string>;
  readonly owner: bigint;
  readonly created: ZxidRef;
  modified: ZxidRef;
  childrenChanged: ZxidRef;
}

/** The expected result of one change. */
export type Outcome = { err: number } | { err: 0; path: string; node: ModelNode; numChildren: number };

/** The expected reply to an operation, with one outcome per change. */
export interface ExpectedReply {
  /** The first error, or OK. */
  readonly err: number;
  readonly outcomes: Outcome[];
}

const OK: Outcome = { err: ErrorCode.OK };
const parentOf = (path: string) => path.slice(0, path.lastIndexOf("/"));
const nameOf = (path: string) => path.slice(path.lastIndexOf("/") + 1);

/**
 * A reference model of one writer's subtree. It reimplements ZooKeeper's rules for create, setData, delete, multi,
 * sequential names and ephemeral znodes as simply as possible (see Apache's `PrepRequestProcessor` and `DataTree`).
 *
 * Writers use disjoint subtrees. After a crash, each subtree must therefore equal the result of a prefix of its
 * writer's operations, and that prefix must include every acknowledged operation.
 */
export class Model {
  readonly root: string;
  #nodes = new Map<string, ModelNode>();

  /** @param root The root of the writer's subtree, which already exists. */
  constructor(root: string, stamp: ZxidRef) {
    this.root = root;
    this.#nodes.set(root, newNode(new Uint8Array(0), 0n, stamp));
  }

  clone(): Model {
    const copy = new Model(this.root, { zxid: undefined });
    copy.#nodes = this.#copyNodes();
    return copy;
  }

  get nodes(): ReadonlyMap<string, Readonly<ModelNode>> {
    return this.#nodes;
  }

  apply({ action, stamp, sessionId }: Operation): ExpectedReply {
    if (action.kind === "multi") return this.#multi(action, sessionId, stamp);
    if (action.kind === "closeSession") {
      for (const [path, node] of this.#nodes) if (node.owner === sessionId) this.#remove(path, stamp);
      return { err: ErrorCode.OK, outcomes: [] };
    }
    const outcome = this.#change(action, sessionId, stamp);
    return { err: outcome.err, outcomes: [outcome] };
  }

  #multi(action: Action & { kind: "multi" }, sessionId: bigint, stamp: ZxidRef): ExpectedReply {
    const before = this.#copyNodes();
    const outcomes: Outcome[] = [];
    for (const change of action.changes) {
      const outcome = this.#change(change, sessionId, stamp);
      outcomes.push(outcome);
      if (outcome.err === ErrorCode.OK) continue;
      this.#nodes = before;
      const failedAt = outcomes.length - 1;
      return {
        err: outcome.err,
        outcomes: action.changes.map((_, index) => {
          if (index < failedAt) return OK;
          return index === failedAt ? outcome : { err: ErrorCode.RUNTIMEINCONSISTENCY };
        }),
      };
    }
    return { err: ErrorCode.OK, outcomes };
  }

  #change(change: Change, sessionId: bigint, stamp: ZxidRef): Outcome {
    if (change.kind === "create") return this.#create(change, sessionId, stamp);
    const node = this.#nodes.get(change.path);
    if (node === undefined) return { err: ErrorCode.NONODE };
    if (change.version !== -1 && change.version !== node.version) return { err: ErrorCode.BADVERSION };
    if (change.kind === "setData") {
      node.data = change.data;
      node.version++;
      node.modified = stamp;
      return successOutcome(change.path, node);
    }
    if (change.kind === "delete") {
      if (node.children.size > 0) return { err: ErrorCode.NOTEMPTY };
      this.#remove(change.path, stamp);
    }
    return OK;
  }

  #create(change: Change & { kind: "create" }, sessionId: bigint, stamp: ZxidRef): Outcome {
    const parent = this.#nodes.get(parentOf(change.path));
    if (parent === undefined) return { err: ErrorCode.NONODE };
    const path = change.sequential ? change.path + String(parent.creates).padStart(10, "0") : change.path;
    if (this.#nodes.has(path)) return { err: ErrorCode.NODEEXISTS };
    if (parent.owner !== 0n) return { err: ErrorCode.NOCHILDRENFOREPHEMERALS };
    parent.creates++;
    parent.childrenChanged = stamp;
    parent.children.add(nameOf(path));
    const node = newNode(change.data, change.ephemeral ? sessionId : 0n, stamp);
    this.#nodes.set(path, node);
    return successOutcome(path, node);
  }

  #remove(path: string, stamp: ZxidRef): void {
    this.#nodes.delete(path);
    const parent = this.#nodes.get(parentOf(path));
    if (parent === undefined) return;
    parent.children.delete(nameOf(path));
    parent.childrenChanged = stamp;
  }

  #copyNodes(): Map<string, ModelNode> {
    const copy = new Map<string, ModelNode>();
    for (const [path, node] of this.#nodes) copy.set(path, { ...node, children: new Set(node.children) });
    return copy;
  }
}

function newNode(data: Uint8Array, owner: bigint, stamp: ZxidRef): ModelNode {
  return {
    data,
    version: 0,
    creates: 0,
    children: new Set(),
    owner,
    created: stamp,
    modified: stamp,
    childrenChanged: stamp,
  };
}

/** Returns a successful outcome with a copy of the node, because later operations mutate the original. */
function successOutcome(path: string, node: ModelNode): Outcome {
  return { err: ErrorCode.OK, path, node: { ...node }, numChildren: node.children.size };
}

/** The zxids inferred from observed Stats. They are valid only if the rest of the observation matches too. */
export type InferredZxids = Map<ZxidRef, number>;

/**
 * Compares a Stat with the model's node, and adds previously unknown zxids to `inferred`.
 *
 * @returns A description of the first difference, or undefined if there is none.
 */
export function statDifference(
  stat: Stat,
  node: ModelNode,
  numChildren: number,
  inferred: InferredZxids,
): string | undefined {
  const expected = {
    version: node.version,
    cversion: 2 * node.creates - numChildren,
    aversion: 0,
    ephemeralOwner: node.owner,
    dataLength: node.data.length,
    numChildren,
  };
  for (const [name, value] of Object.entries(expected)) {
    const actual = stat[name as keyof typeof expected];
    if (actual !== value) return `${name} is ${actual}, expected ${value}`;
  }
  if (stat.mtime < stat.ctime) return `mtime ${stat.mtime} is before ctime ${stat.ctime}`;
  const zxids = { czxid: node.created, mzxid: node.modified, pzxid: node.childrenChanged };
  for (const [name, stamp] of Object.entries(zxids)) {
    const actual = stat[name as keyof typeof zxids];
    const expectedZxid = stamp.zxid ?? inferred.get(stamp);
    if (expectedZxid === undefined) inferred.set(stamp, actual);
    else if (actual !== expectedZxid)
      return `${name} is 0x${actual.toString(16)}, expected 0x${expectedZxid.toString(16)}`;
  }
  return undefined;
}
