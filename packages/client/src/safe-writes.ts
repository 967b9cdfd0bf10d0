/**
 * Writes that survive a connection loss. Without a response, the outcome of a write is unknown. These functions
 * determine the outcome, and retry only if the write was not applied. They are the fallback for the cases in which the
 * server cannot report the outcome; see extensions/write-resolver.ts.
 *
 * - Protected create puts a GUID in the name (Curator's `_c_<guid>-name` format) and searches for it before a retry. It
 *   calls `sync` first, because the new server may lag behind. If the call finally fails, any node it created is
 *   deleted in the background, because the caller does not know its name.
 * - Idempotent create, setData and delete retry, and treat an error caused by their own first attempt as success.
 * - Guaranteed delete keeps retrying in the background, even in a renewed session, until the node is gone or cannot be
 *   deleted.
 */
import type { Stat } from "@vivarium/core/protocol";
import { childPath } from "./child-path.ts";
import {
  BadVersionError,
  ConnectionLossError,
  markMayHaveHappened,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  RequestError,
  RequestTimeoutError,
  SessionExpiredError,
} from "./errors.ts";
import type { ChildListing } from "./extensions/list-children.ts";
import type { CreateResult, GetDataResult } from "./operations.ts";
import type { Data } from "./request.ts";

export interface CallLimits {
  signal?: AbortSignal;
  timeoutMs?: number;
}

/** The client operations that safe writes need. */
export interface SafeWriteClient<Options extends CallLimits> {
  create(path: string, data: Data, options: Options): Promise<CreateResult>;
  setData(path: string, data: Data, options: CallLimits & { version?: number }): Promise<Stat>;
  delete(path: string, options: CallLimits & { version?: number }): Promise<void>;
  getData(path: string, options: CallLimits): Promise<GetDataResult>;
  listChildren(path: string, options: CallLimits): ChildListing;
  exists(path: string, options: CallLimits): Promise<Stat | null>;
  sync(path: string, options: CallLimits): Promise<void>;
  sessionId(): bigint;
  /** Whether the client is closing or has terminated, so that every call fails immediately. */
  isTerminated(): boolean;
  /** Returns a random id in UUID format. */
  guid(): string;
  nowMs(): number;
}

/**
 * Retries `attempt` on connection loss until the call's deadline. `isInDoubt` tells it whether an earlier attempt may
 * have been applied.
 */
async function retryUntilDeadline<T>(
  now: () => number,
  call: CallLimits,
  attempt: (call: CallLimits, isInDoubt: boolean) => Promise<T>,
): Promise<T> {
  const untilMs = call.timeoutMs === undefined ? Number.POSITIVE_INFINITY : now() + call.timeoutMs;
  let isInDoubt = false;
  for (;;) {
    const limits: CallLimits = call.signal === undefined ? {} : { signal: call.signal };
    if (call.timeoutMs !== undefined) limits.timeoutMs = Math.max(1, untilMs - now());
    try {
      return await attempt(limits, isInDoubt);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      isInDoubt ||= error.mayHaveHappened;
      if (!(error instanceof ConnectionLossError) || now() >= untilMs)
        throw isInDoubt ? markMayHaveHappened(error) : error;
    }
  }
}

export async function protectedCreate<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  path: string,
  data: Data,
  options: Options,
): Promise<CreateResult> {
  const slash = path.lastIndexOf("/");
  const parent = path.slice(0, slash) || "/";
  const directory = parent === "/" ? "" : parent;
  const name = path.slice(slash + 1);
  let marker = `_c_${zk.guid()}-`;
  let session = zk.sessionId();
  try {
    return await retryUntilDeadline(zk.nowMs, options, async (limits, isInDoubt) => {
      const existingNode = isInDoubt ? await findMarked(zk, parent, marker, limits) : undefined;
      if (existingNode !== undefined) {
        const { ephemeralOwner } = existingNode.stat;
        if (ephemeralOwner === 0n || ephemeralOwner === zk.sessionId()) return existingNode;
        // The node belongs to the previous session and would be deleted with it.
        await zk.delete(existingNode.path, limits).catch(ignoreMissing);
      }
      if (session !== zk.sessionId()) {
        session = zk.sessionId();
        marker = `_c_${zk.guid()}-`;
      }
      return zk.create(`${directory}/${marker}${name}`, data, { ...options, ...limits });
    });
  } catch (error) {
    if (isUncertain(zk, error)) void retryInBackground(zk, (limits) => deleteMarked(zk, parent, marker, limits));
    throw error;
  }
}

/** Finds the child whose name starts with `marker`, after syncing with the leader. */
async function findMarked<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  parent: string,
  marker: string,
  limits: CallLimits,
): Promise<CreateResult | undefined> {
  await zk.sync(parent, limits);
  const { children } = await zk.listChildren(parent, limits).all();
  const name = children.find((child) => child.startsWith(marker));
  if (name === undefined) return undefined;
  const path = childPath(parent, name);
  const stat = await zk.exists(path, limits);
  return stat === null ? undefined : { path, stat };
}

async function deleteMarked<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  parent: string,
  marker: string,
  limits: CallLimits,
): Promise<void> {
  const markedNode = await findMarked(zk, parent, marker, limits);
  if (markedNode !== undefined) await zk.delete(markedNode.path, limits);
}

export function idempotentCreate<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  path: string,
  data: Data,
  options: Options,
): Promise<CreateResult> {
  return retryUntilDeadline(zk.nowMs, options, async (limits, isInDoubt) => {
    try {
      return await zk.create(path, data, { ...options, ...limits });
    } catch (error) {
      if (!isInDoubt || !(error instanceof NodeExistsError)) throw error;
      const existingNode = await zk.getData(path, limits);
      const isOwnNode = existingNode.stat.ephemeralOwner === 0n || existingNode.stat.ephemeralOwner === zk.sessionId();
      if (!isOwnNode || existingNode.stat.version !== 0 || !sameData(existingNode.data, data)) throw error;
      return { path, stat: existingNode.stat };
    }
  });
}

export function idempotentSetData<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  path: string,
  data: Data,
  options: CallLimits & { version?: number },
): Promise<Stat> {
  return retryUntilDeadline(zk.nowMs, options, async (limits, isInDoubt) => {
    try {
      return await zk.setData(path, data, { ...options, ...limits });
    } catch (error) {
      if (!isInDoubt || options.version === undefined || !(error instanceof BadVersionError)) throw error;
      const currentNode = await zk.getData(path, limits);
      const next = (options.version + 1) | 0;
      if (currentNode.stat.version !== next || !sameData(currentNode.data, data)) throw error;
      return currentNode.stat;
    }
  });
}

export function idempotentDelete<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  path: string,
  options: CallLimits & { version?: number },
): Promise<void> {
  return retryUntilDeadline(zk.nowMs, options, async (limits, isInDoubt) => {
    try {
      await zk.delete(path, { ...options, ...limits });
    } catch (error) {
      if (!isInDoubt || !(error instanceof NoNodeError)) throw error;
    }
  });
}

export async function guaranteedDelete<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  path: string,
  options: CallLimits & { version?: number },
): Promise<void> {
  try {
    await idempotentDelete(zk, path, options);
  } catch (error) {
    const { version } = options;
    const versionOption = version === undefined ? {} : { version };
    const isRefused = error instanceof BadVersionError || error instanceof NotEmptyError;
    if (!isRefused && isUncertain(zk, error))
      void retryInBackground(zk, (limits) => zk.delete(path, { ...versionOption, ...limits }));
    throw error;
  }
}

const NO_DEADLINE = { timeoutMs: Number.POSITIVE_INFINITY };

/** Retries `attempt` until a response arrives. This is not a busy loop, because calls wait for a connection. */
async function retryInBackground<Options extends CallLimits>(
  zk: SafeWriteClient<Options>,
  attempt: (limits: CallLimits) => Promise<void>,
): Promise<void> {
  for (;;) {
    try {
      await attempt(NO_DEADLINE);
      return;
    } catch (error) {
      const isLost = error instanceof ConnectionLossError || error instanceof SessionExpiredError;
      if (!isLost || zk.isTerminated()) return;
    }
  }
}

/** Whether the error leaves the outcome of the write unknown. */
function isUncertain<Options extends CallLimits>(zk: SafeWriteClient<Options>, error: unknown): boolean {
  if (!(error instanceof RequestError) || zk.isTerminated()) return false;
  const isLost = error instanceof ConnectionLossError || error instanceof RequestTimeoutError;
  return isLost || error instanceof SessionExpiredError || error.mayHaveHappened;
}

function ignoreMissing(error: unknown): void {
  if (!(error instanceof NoNodeError)) throw error;
}

function sameData(actualData: Buffer | null, expectedData: Data): boolean {
  if (actualData === null || expectedData === null) return actualData === expectedData;
  return actualData.equals(Buffer.from(expectedData as string));
}
