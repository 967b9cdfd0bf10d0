/**
 * Writes that survive a connection loss. Without a response, the outcome of a write is unknown. These functions
 * determine the outcome, and retry only if the write was not applied.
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
import type { CreateResult, GetChildrenResult, GetDataResult } from "./operations.ts";
import type { Data } from "./request.ts";

export interface Call {
  signal?: AbortSignal;
  timeoutMs?: number;
}

/** The client operations that safe writes need. */
export interface WriteTarget<Options extends Call> {
  create(path: string, data: Data, options: Options): Promise<CreateResult>;
  setData(path: string, data: Data, options: Call & { version?: number }): Promise<Stat>;
  delete(path: string, options: Call & { version?: number }): Promise<void>;
  getData(path: string, options: Call): Promise<GetDataResult>;
  getChildren(path: string, options: Call): Promise<GetChildrenResult>;
  exists(path: string, options: Call): Promise<Stat | null>;
  sync(path: string, options: Call): Promise<void>;
  sessionId(): bigint;
  /** Whether the client is closing or has terminated, so that every call fails immediately. */
  isTerminated(): boolean;
  /** Returns a random id in UUID format. */
  guid(): string;
  nowMs(): number;
}

/** Retries `attempt` on connection loss until the call's deadline. */
async function retryUntilDeadline<T>(
  now: () => number,
  call: Call,
  attempt: (call: Call, isRetry: boolean) => Promise<T>,
): Promise<T> {
  const untilMs = call.timeoutMs === undefined ? Number.POSITIVE_INFINITY : now() + call.timeoutMs;
  let isInDoubt = false;
  for (let isRetry = false; ; isRetry = true) {
    const limits: Call = call.signal === undefined ? {} : { signal: call.signal };
    if (call.timeoutMs !== undefined) limits.timeoutMs = Math.max(1, untilMs - now());
    try {
      return await attempt(limits, isRetry);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      isInDoubt ||= error.mayHaveHappened;
      if (!(error instanceof ConnectionLossError) || now() >= untilMs)
        throw isInDoubt ? markMayHaveHappened(error) : error;
    }
  }
}

export async function protectedCreate<Options extends Call>(
  zk: WriteTarget<Options>,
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
    return await retryUntilDeadline(zk.nowMs, options, async (limits, isRetry) => {
      const found = isRetry ? await findMarked(zk, parent, marker, limits) : undefined;
      if (found !== undefined) {
        const { ephemeralOwner } = found.stat;
        if (ephemeralOwner === 0n || ephemeralOwner === zk.sessionId()) return found;
        // The node belongs to the previous session and would be deleted with it.
        await zk.delete(found.path, limits).catch(ignoreMissing);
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
async function findMarked<Options extends Call>(
  zk: WriteTarget<Options>,
  parent: string,
  marker: string,
  limits: Call,
): Promise<CreateResult | undefined> {
  await zk.sync(parent, limits);
  const { children } = await zk.getChildren(parent, limits);
  const name = children.find((child) => child.startsWith(marker));
  if (name === undefined) return undefined;
  const path = childPath(parent, name);
  const stat = await zk.exists(path, limits);
  return stat === null ? undefined : { path, stat };
}

async function deleteMarked<Options extends Call>(
  zk: WriteTarget<Options>,
  parent: string,
  marker: string,
  limits: Call,
): Promise<void> {
  const found = await findMarked(zk, parent, marker, limits);
  if (found !== undefined) await zk.delete(found.path, limits);
}

export function idempotentCreate<Options extends Call>(
  zk: WriteTarget<Options>,
  path: string,
  data: Data,
  options: Options,
): Promise<CreateResult> {
  return retryUntilDeadline(zk.nowMs, options, async (limits, isRetry) => {
    try {
      return await zk.create(path, data, { ...options, ...limits });
    } catch (error) {
      if (!isRetry || !(error instanceof NodeExistsError)) throw error;
      const found = await zk.getData(path, limits);
      const isOwnNode = found.stat.ephemeralOwner === 0n || found.stat.ephemeralOwner === zk.sessionId();
      if (!isOwnNode || found.stat.version !== 0 || !sameData(found.data, data)) throw error;
      return { path, stat: found.stat };
    }
  });
}

export function idempotentSetData<Options extends Call>(
  zk: WriteTarget<Options>,
  path: string,
  data: Data,
  options: Call & { version?: number },
): Promise<Stat> {
  return retryUntilDeadline(zk.nowMs, options, async (limits, isRetry) => {
    try {
      return await zk.setData(path, data, { ...options, ...limits });
    } catch (error) {
      if (!isRetry || options.version === undefined || !(error instanceof BadVersionError)) throw error;
      const found = await zk.getData(path, limits);
      const next = (options.version + 1) | 0;
      if (found.stat.version !== next || !sameData(found.data, data)) throw error;
      return found.stat;
    }
  });
}

export function idempotentDelete<Options extends Call>(
  zk: WriteTarget<Options>,
  path: string,
  options: Call & { version?: number },
): Promise<void> {
  return retryUntilDeadline(zk.nowMs, options, async (limits, isRetry) => {
    try {
      await zk.delete(path, { ...options, ...limits });
    } catch (error) {
      if (!isRetry || !(error instanceof NoNodeError)) throw error;
    }
  });
}

export async function guaranteedDelete<Options extends Call>(
  zk: WriteTarget<Options>,
  path: string,
  options: Call & { version?: number },
): Promise<void> {
  try {
    await idempotentDelete(zk, path, options);
  } catch (error) {
    const { version } = options;
    const given = version === undefined ? {} : { version };
    const isRefused = error instanceof BadVersionError || error instanceof NotEmptyError;
    if (!isRefused && isUncertain(zk, error))
      void retryInBackground(zk, (limits) => zk.delete(path, { ...given, ...limits }));
    throw error;
  }
}

const NO_DEADLINE = { timeoutMs: Number.POSITIVE_INFINITY };

/** Retries `attempt` until a response arrives. This is not a busy loop, because calls wait for a connection. */
async function retryInBackground<Options extends Call>(
  zk: WriteTarget<Options>,
  attempt: (limits: Call) => Promise<void>,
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
function isUncertain<Options extends Call>(zk: WriteTarget<Options>, error: unknown): boolean {
  if (!(error instanceof RequestError) || zk.isTerminated()) return false;
  const isLost = error instanceof ConnectionLossError || error instanceof RequestTimeoutError;
  return isLost || error instanceof SessionExpiredError || error.mayHaveHappened;
}

function ignoreMissing(error: unknown): void {
  if (!(error instanceof NoNodeError)) throw error;
}

function sameData(found: Buffer | null, given: Data): boolean {
  if (found === null || given === null) return found === given;
  return found.equals(Buffer.from(given as string));
}
