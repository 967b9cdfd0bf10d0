import type { Writer } from "@vivarium/core/jute";
import {
  CreateRequest,
  DeleteRequest,
  ErrorCode,
  GetChildrenResponse,
  OpCode,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import type { Network } from "@vivarium/core/runtime";
import { createValue, fillerData } from "./bodies.ts";
import { type Address, LoadSession, ServerError, type SessionOptions } from "./session.ts";

/** Maximum number of requests in flight during setup and cleanup, which are not measured. */
const WINDOW = 1000;
/** Maximum number of data bytes in flight. */
const WINDOW_BYTES = 4_000_000;
const DEFAULT_CONNECT_CONCURRENCY = 200;

interface BulkRequests {
  readonly count: number;
  readonly type: number;
  readonly write: (writer: Writer, index: number) => void;
  /** Error codes that count as success. */
  readonly accepts?: readonly number[];
  readonly onProgress?: (done: number) => void;
  readonly bytesPerRequest?: number;
}

/**
 * Sends `count` pipelined requests of one type over one session.
 *
 * @throws ServerError for the first failed request, after all requests in flight have completed
 */
function sendPipelined(session: LoadSession, bulk: BulkRequests): Promise<void> {
  const { count, type, write, accepts = [], onProgress = () => {}, bytesPerRequest = 0 } = bulk;
  const window = Math.max(1, Math.min(WINDOW, Math.floor(WINDOW_BYTES / (bytesPerRequest + 1))));
  let total = count;
  let sent = 0;
  let completed = 0;
  let firstError: ServerError | undefined;
  return new Promise<void>((resolve, reject) => {
    const end = (error?: Error) => {
      session.onReply = session.settleCall;
      session.onBatch = () => {};
      session.onLost = () => {};
      if (error === undefined) resolve();
      else reject(error);
    };
    const send = () => {
      if (completed === total) return end(firstError);
      if (sent - completed > window / 2) return;
      for (; sent < total && sent - completed < window; sent++) {
        session.begin(type);
        write(session.writer, sent);
        session.finish();
      }
      session.flush();
      onProgress(completed);
    };
    session.onReply = (err) => {
      completed++;
      if (err === 0 || accepts.includes(err) || firstError !== undefined) return;
      firstError = new ServerError(`request ${completed} of ${count}`, err);
      total = sent;
    };
    session.onBatch = send;
    session.onLost = end;
    send();
  });
}

export interface CreateManyOptions {
  readonly data: Uint8Array;
  readonly flags?: number;
  readonly onProgress?: (done: number) => void;
}

/** Creates `count` nodes with the same data. `pathOf` must list parents first. Existing nodes are left unchanged. */
export function createMany(
  session: LoadSession,
  count: number,
  pathOf: (index: number) => string,
  { data, flags = 0, onProgress }: CreateManyOptions,
): Promise<void> {
  return sendPipelined(session, {
    count,
    type: OpCode.create,
    write: (writer, index) => CreateRequest.write(writer, createValue(pathOf(index), data, flags)),
    accepts: [ErrorCode.NODEEXISTS],
    bytesPerRequest: data.length,
    ...(onProgress === undefined ? {} : { onProgress }),
  });
}

/** Creates an empty node and returns its path. */
export async function createEmptyNode(session: LoadSession, path: string): Promise<string> {
  await createMany(session, 1, () => path, { data: fillerData(0) });
  return path;
}

async function childrenOf(session: LoadSession, path: string): Promise<string[]> {
  const write = (writer: Writer) => WatchedPathRequest.write(writer, { path, watch: false });
  const reader = await session.call(OpCode.getChildren, write, `getChildren ${path}`);
  return GetChildrenResponse.read(reader).children.map((name) => `${path}/${name}`);
}

const REMOVE_ATTEMPTS = 10;
const REMOVE_PAUSE_MS = 200;

/** Deletes a subtree, deepest nodes first. Tolerates concurrent deletes, and retries after concurrent creates. */
export async function removeTree(session: LoadSession, root: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await removeOnce(session, root);
    } catch (error) {
      const isNotEmpty = error instanceof ServerError && error.code === ErrorCode.NOTEMPTY;
      if (!isNotEmpty || attempt === REMOVE_ATTEMPTS) throw error;
      await new Promise((resolve) => setTimeout(resolve, REMOVE_PAUSE_MS));
    }
  }
}

async function removeOnce(session: LoadSession, root: string): Promise<void> {
  const all = [root];
  for (const path of all) {
    try {
      for (const child of await childrenOf(session, path)) all.push(child);
    } catch (error) {
      if (!(error instanceof ServerError && error.code === ErrorCode.NONODE)) throw error;
    }
  }
  all.reverse();
  await sendPipelined(session, {
    count: all.length,
    type: OpCode.delete,
    write: (writer, index) => DeleteRequest.write(writer, { path: all[index] as string, version: -1 }),
    accepts: [ErrorCode.NONODE],
  });
}

/** Opens `count` sessions, spread evenly over the servers, with at most `concurrency` connection attempts at a time. */
export async function openSessions(
  network: Network,
  hosts: readonly Address[],
  count: number,
  { concurrency = DEFAULT_CONNECT_CONCURRENCY, ...options }: SessionOptions & { concurrency?: number } = {},
): Promise<LoadSession[]> {
  const sessions: LoadSession[] = [];
  let next = 0;
  const opener = async () => {
    while (next < count) {
      const index = next++;
      sessions[index] = await LoadSession.open(network, hosts[index % hosts.length] as Address, options);
    }
  };
  try {
    await Promise.all(Array.from({ length: Math.min(concurrency, count) }, opener));
  } catch (error) {
    next = count;
    for (const session of sessions) session?.drop();
    throw error;
  }
  return sessions;
}

/** Opens sessions and runs `work` with them. Closes them afterwards, or drops their connections if `work` fails. */
export async function withSessions<T>(
  network: Network,
  hosts: readonly Address[],
  { count, ...options }: SessionOptions & { count: number },
  work: (sessions: readonly LoadSession[]) => Promise<T>,
): Promise<T> {
  const sessions = await openSessions(network, hosts, count, options);
  try {
    const result = await work(sessions);
    await closeSessions(sessions);
    return result;
  } finally {
    for (const session of sessions) session.drop();
  }
}

export async function closeSessions(sessions: readonly LoadSession[]): Promise<void> {
  await Promise.all(sessions.map((session) => session.close()));
}
