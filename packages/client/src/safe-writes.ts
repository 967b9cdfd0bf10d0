/**
 * Writes that survive the loss of a connection. When an answer is missing the write may or may not have been made; each
 * of these finds out which, and repeats it only when it was not.
 *
 * - protected create: the name carries a GUID, by which the node is found again (the recipe and the name format are
 *   Curator's: `_c_<guid>-name`). A `sync` comes first: the server that is asked may be behind the one that made the node.
 *   What a call may have made that failed in the end is deleted in the background, as nobody will know its name.
 * - idempotent create, setData, delete: repeated, and a refusal that only the first attempt can have caused is success.
 * - guaranteed delete: goes on after its call has failed, until the node is gone or cannot be deleted, also in the session
 *   that follows an expired one.
 */
import type { Stat } from "@vivarium/core/protocol";
import { childPath } from "./child-path.ts";
import {
  BadVersionError,
  ConnectionLossError,
  inDoubt,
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

/** What these writes need of a client. */
export interface WriteTarget<Options extends Call> {
  create(path: string, data: Data, options: Options): Promise<CreateResult>;
  setData(path: string, data: Data, options: Call & { version?: number }): Promise<Stat>;
  delete(path: string, options: Call & { version?: number }): Promise<void>;
  getData(path: string, options: Call): Promise<GetDataResult>;
  getChildren(path: string, options: Call): Promise<GetChildrenResult>;
  exists(path: string, options: Call): Promise<Stat | null>;
  sync(path: string, options: Call): Promise<void>;
  sessionId(): bigint;
  /** True: no session will follow, or the client is closing, and every call is refused at once. */
  isOver(): boolean;
  /** In the form of a UUID. */
  guid(): string;
  nowMs(): number;
}

/** Repeats `attempt` while nobody knows whether it did anything, until the call's deadline. */
async function untilCertain<T>(
  now: () => number,
  call: Call,
  attempt: (call: Call, again: boolean) => Promise<T>,
): Promise<T> {
  const untilMs = call.timeoutMs === undefined ? Number.POSITIVE_INFINITY : now() + call.timeoutMs;
  let isInDoubt = false;
  for (let again = false; ; again = true) {
    const limits: Call = call.signal === undefined ? {} : { signal: call.signal };
    if (call.timeoutMs !== undefined) limits.timeoutMs = Math.max(1, untilMs - now());
    try {
      return await attempt(limits, again);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      isInDoubt ||= error.mayHaveHappened;
      if (!(error instanceof ConnectionLossError) || now() >= untilMs) throw isInDoubt ? inDoubt(error) : error;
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
    return await untilCertain(zk.nowMs, options, async (limits, again) => {
      const found = again ? await findMarked(zk, parent, marker, limits) : undefined;
      if (found !== undefined) {
        const { ephemeralOwner } = found.stat;
        if (ephemeralOwner === 0n || ephemeralOwner === zk.sessionId()) return found;
        // It belongs to the session before and will vanish with it.
        await zk.delete(found.path, limits).catch(ignoreMissing);
      }
      if (session !== zk.sessionId()) {
        session = zk.sessionId();
        marker = `_c_${zk.guid()}-`;
      }
      return zk.create(`${directory}/${marker}${name}`, data, { ...options, ...limits });
    });
  } catch (error) {
    if (isUncertain(zk, error)) void inBackground(zk, (limits) => deleteMarked(zk, parent, marker, limits));
    throw error;
  }
}

/** The node whose name begins with `marker`, as the leader knows it. */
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
  return untilCertain(zk.nowMs, options, async (limits, again) => {
    try {
      return await zk.create(path, data, { ...options, ...limits });
    } catch (error) {
      if (!again || !(error instanceof NodeExistsError)) throw error;
      const found = await zk.getData(path, limits);
      const ours = found.stat.ephemeralOwner === 0n || found.stat.ephemeralOwner === zk.sessionId();
      if (!ours || found.stat.version !== 0 || !sameData(found.data, data)) throw error;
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
  return untilCertain(zk.nowMs, options, async (limits, again) => {
    try {
      return await zk.setData(path, data, { ...options, ...limits });
    } catch (error) {
      if (!again || options.version === undefined || !(error instanceof BadVersionError)) throw error;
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
  return untilCertain(zk.nowMs, options, async (limits, again) => {
    try {
      await zk.delete(path, { ...options, ...limits });
    } catch (error) {
      if (!again || !(error instanceof NoNodeError)) throw error;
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
      void inBackground(zk, (limits) => zk.delete(path, { ...given, ...limits }));
    throw error;
  }
}

const NO_DEADLINE = { timeoutMs: Number.POSITIVE_INFINITY };

/** Repeats `attempt` until an answer comes. Calls wait for a connection by themselves, so this does not spin. */
async function inBackground<Options extends Call>(
  zk: WriteTarget<Options>,
  attempt: (limits: Call) => Promise<void>,
): Promise<void> {
  for (;;) {
    try {
      await attempt(NO_DEADLINE);
      return;
    } catch (error) {
      const isLost = error instanceof ConnectionLossError || error instanceof SessionExpiredError;
      if (!isLost || zk.isOver()) return;
    }
  }
}

/** Whether the write may have been made, or could still be, for all that its caller knows. */
function isUncertain<Options extends Call>(zk: WriteTarget<Options>, error: unknown): boolean {
  if (!(error instanceof RequestError) || zk.isOver()) return false;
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
