/** What nearly everyone writes anew around a client: parents made on the way, subtrees listed and deleted. */
import { batches } from "@vivarium/core/base";
import type { ACL, CreateMode, Stat } from "@vivarium/core/protocol";
import type { CallOptions } from "./call-options.ts";
import { childPath } from "./child-path.ts";
import { NodeExistsError, NoNodeError, NotEmptyError, RequestError } from "./errors.ts";
import type { CreateResult, GetChildrenResult } from "./operations.ts";
import type { Data } from "./request.ts";

export interface HelperTarget {
  create(path: string, data: Data, options: CallOptions & { mode?: CreateMode; acl?: ACL[] }): Promise<CreateResult>;
  setData(path: string, data: Data, options: CallOptions & { idempotent?: boolean }): Promise<Stat>;
  delete(path: string, options: CallOptions): Promise<void>;
  getChildren(path: string, options: CallOptions): Promise<GetChildrenResult>;
  nowMs(): number;
}

/** Gives each call of a helper the helper's signal, and what is left of its deadline. */
function limitsOf(zk: HelperTarget, { signal, timeoutMs }: CallOptions): () => CallOptions {
  const common = signal === undefined ? {} : { signal };
  if (timeoutMs === undefined) return () => common;
  const untilMs = zk.nowMs() + timeoutMs;
  // A millisecond at least: a deadline that has passed is told by the call itself.
  return () => ({ ...common, timeoutMs: Math.max(1, untilMs - zk.nowMs()) });
}

/** Of `ensurePath`: what the missing nodes are made as. */
export interface EnsurePathOptions extends CallOptions {
  /** Default CreateMode.PERSISTENT; with CONTAINER the server deletes them again when they are empty. */
  mode?: typeof CreateMode.PERSISTENT | typeof CreateMode.CONTAINER;
  acl?: ACL[];
}

/** Makes the node at `path` and all that is missing above it; those that exist are left as they are. */
export function ensurePath(zk: HelperTarget, path: string, options: EnsurePathOptions = {}): Promise<void> {
  const limits = limitsOf(zk, options);
  const { timeoutMs: _, ...rest } = options;
  if (path === "/") return Promise.resolve();
  const ensure = async (each: string): Promise<void> => {
    try {
      await zk.create(each, null, { ...rest, ...limits() });
    } catch (error) {
      if (error instanceof NodeExistsError) return;
      const parent = each.slice(0, each.lastIndexOf("/"));
      // Below the root of a view only the view's own chroot can be missing.
      if (!(error instanceof NoNodeError) || parent === "") throw error;
      await ensure(parent);
      await ensure(each);
    }
  };
  return ensure(path);
}

export interface CreateHelp extends CallOptions {
  makeParents?: boolean;
  orSet?: boolean;
  idempotent?: boolean;
}

/** Calls `create` until nothing that `help` is for stands in its way; others may make and delete the same nodes meanwhile. */
export async function createWithHelp(
  zk: HelperTarget,
  node: { path: string; data: Data },
  help: CreateHelp,
  create: (limits: CallOptions) => Promise<CreateResult>,
): Promise<CreateResult> {
  const { path, data } = node;
  const parent = path.slice(0, path.lastIndexOf("/"));
  const limits = limitsOf(zk, help);
  for (;;) {
    try {
      return await create(limits());
    } catch (error) {
      if (help.makeParents === true && parent !== "" && error instanceof NoNodeError) {
        await ensurePath(zk, parent, limits());
      } else if (help.orSet === true && error instanceof NodeExistsError) {
        const stat = await setIfThere(zk, path, data, { ...limits(), idempotent: help.idempotent === true });
        if (stat !== null) return { path, stat };
      } else throw error;
    }
  }
}

async function setIfThere(
  zk: HelperTarget,
  path: string,
  data: Data,
  options: CallOptions & { idempotent: boolean },
): Promise<Stat | null> {
  try {
    return await zk.setData(path, data, options);
  } catch (error) {
    if (error instanceof NoNodeError) return null;
    throw error;
  }
}

/** So many calls at once stay far below `maxQueuedRequests`. */
const BATCH = 5000;

async function inBatches<T, R>(items: readonly T[], call: (item: T) => Promise<R>): Promise<PromiseSettledResult<R>[]> {
  const outcomes: PromiseSettledResult<R>[] = [];
  for (let at = 0; at < items.length; at += BATCH) {
    outcomes.push(...(await Promise.allSettled(items.slice(at, at + BATCH).map(call))));
  }
  return outcomes;
}

/** All paths below `path`, each after its parent, `path` itself first. */
export async function listSubtree(zk: HelperTarget, path: string, options: CallOptions = {}): Promise<string[]> {
  const limits = limitsOf(zk, options);
  const found = [path];
  for (let level = [path]; level.length > 0; ) {
    level = await childrenOfAll(zk, level, limits);
    for (const path of level) found.push(path);
  }
  return found;
}

async function childrenOfAll(
  zk: HelperTarget,
  parents: readonly string[],
  limits: () => CallOptions,
): Promise<string[]> {
  const answers = await inBatches(parents, (parent) => childrenOf(zk, parent, limits()));
  return answers.flatMap((answer) => {
    if (answer.status === "rejected") throw answer.reason;
    return answer.value;
  });
}

async function childrenOf(zk: HelperTarget, path: string, limits: CallOptions): Promise<string[]> {
  try {
    const { children } = await zk.getChildren(path, limits);
    return children.map((name) => childPath(path, name));
  } catch (error) {
    if (error instanceof NoNodeError) return [];
    throw error;
  }
}

/** What deleting needs beside the rest: deletes that all happen, or none. */
export interface DeletingTarget extends HelperTarget {
  deleteTogether(paths: readonly string[], options: CallOptions): Promise<unknown>;
}

/** Of one multi: a server does nothing else while it applies it. */
const DELETES_TOGETHER = { maxItems: 500, maxBytes: 64 * 1024, bytesOf: (path: string) => Buffer.byteLength(path) };

/** So many siblings are mostly leaves: it is tried to delete them before anybody asks what is below each. */
const LARGE_FAMILY = 50;

/** Deletes a node and all below it, also what others add meanwhile. Nothing there is no error. */
export function deleteSubtree(zk: DeletingTarget, path: string, options: CallOptions = {}): Promise<void> {
  return deleteSubtrees(zk, [path], limitsOf(zk, options));
}

async function deleteSubtrees(zk: DeletingTarget, paths: readonly string[], limits: () => CallOptions): Promise<void> {
  for (let at = 0; at < paths.length; at += BATCH) {
    const some = paths.slice(at, at + BATCH);
    let left = some.length < LARGE_FAMILY ? some : await deleteLeaves(zk, some, limits);
    while (left.length > 0) {
      await deleteSubtrees(zk, await childrenOfAll(zk, left, limits), limits);
      left = await deleteEach(zk, left, limits);
    }
  }
}

/** Returns the batches that hold a node with children, or one that has gone: nothing of them is deleted. */
async function deleteLeaves(
  zk: DeletingTarget,
  paths: readonly string[],
  limits: () => CallOptions,
): Promise<string[]> {
  const together = [...batches(paths, DELETES_TOGETHER)];
  const areDeleted = await Promise.all(together.map((batch) => deleteBatch(zk, batch, limits)));
  return together.filter((_, index) => !areDeleted[index]).flat();
}

/** Returns those that have children. One node in the way of a multi keeps none of the others. */
async function deleteEach(zk: DeletingTarget, paths: readonly string[], limits: () => CallOptions): Promise<string[]> {
  const alone = paths.length === 1 ? paths : await deleteLeaves(zk, paths, limits);
  const outcomes = await inBatches(alone, (path) => zk.delete(path, limits()));
  return alone.filter((_, index) => {
    const outcome = outcomes[index];
    if (outcome?.status !== "rejected" || outcome.reason instanceof NoNodeError) return false;
    if (outcome.reason instanceof NotEmptyError) return true;
    throw outcome.reason;
  });
}

/** All of them, or none and false: a server refuses a multi for one node that has gone or has children. */
async function deleteBatch(zk: DeletingTarget, paths: readonly string[], limits: () => CallOptions): Promise<boolean> {
  try {
    await zk.deleteTogether(paths, limits());
    return true;
  } catch (error) {
    if (error instanceof RequestError && !error.mayHaveHappened) return false;
    throw error;
  }
}
