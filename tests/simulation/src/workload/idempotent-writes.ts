/**
 * Actions for protected creates, idempotent writes and guaranteed deletes, which the client retries until their outcome
 * is known. Each write is identified by its unique data. One call may send several requests, so they are not recorded
 * as Operations. All their nodes are under /safe.
 *
 * A guaranteed delete must have completed by the time of the client's final read.
 */
import { CreateMode, NoNodeError, RequestError } from "@vivarium/client";
import type { Action, Actor } from "./actor.ts";
import type { IdempotentWrite } from "./history.ts";

export const IDEMPOTENT_WRITES_ROOT = "/safe";
const REGISTER = `${IDEMPOTENT_WRITES_ROOT}/register`;

type Send = (actor: Actor, write: IdempotentWrite, timeoutMs: number) => Promise<string>;

/** The function that sends each kind of write. Each returns the path of the node that it wrote. */
const SENDS: Readonly<Record<IdempotentWrite["kind"], Send>> = {
  protectedCreate: async ({ caller, rng }, { data }, timeoutMs) => {
    const mode = rng.pick([CreateMode.EPHEMERAL_SEQUENTIAL, CreateMode.PERSISTENT, CreateMode.PERSISTENT_SEQUENTIAL]);
    const { path } = await caller.zk.create(`${IDEMPOTENT_WRITES_ROOT}/p-`, data, { mode, protected: true, timeoutMs });
    return path;
  },
  idempotentCreate: async ({ caller }, { index, data }, timeoutMs) => {
    const { path } = await caller.zk.create(`${IDEMPOTENT_WRITES_ROOT}/i${index}`, data, {
      idempotent: true,
      timeoutMs,
    });
    caller.session.idempotentlyCreatedPaths.push(path);
    return path;
  },
  idempotentSetData: async ({ caller }, { data }, timeoutMs) => {
    const stat = await caller.zk.exists(REGISTER, { timeoutMs });
    if (stat === null) await caller.zk.create(REGISTER, "", { idempotent: true, timeoutMs });
    const { version } = stat ?? { version: 0 };
    await caller.zk.setData(REGISTER, data, { version, idempotent: true, timeoutMs });
    return REGISTER;
  },
};

const write: Action = async (actor) => {
  const { caller, rng, history } = actor;
  const index = history.idempotentWrites.length;
  const kind = rng.pick(Object.keys(SENDS) as IdempotentWrite["kind"][]);
  const safeWrite: IdempotentWrite = { index, kind, session: caller.session, data: `safe#${index}`, path: null };
  history.idempotentWrites.push(safeWrite);
  try {
    safeWrite.path = await SENDS[kind](actor, safeWrite, rng.pick([200, 1000, 5000]));
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
  }
};

const remove: Action = async ({ caller, rng }) => {
  const path = caller.session.idempotentlyCreatedPaths.pop();
  if (path === undefined) return;
  caller.session.guaranteedDeletes.push(path);
  try {
    await caller.zk.delete(path, { guaranteed: true, timeoutMs: rng.pick([200, 1000, 5000]) });
  } catch (error) {
    if (!(error instanceof RequestError) || error instanceof NoNodeError) throw error;
  }
};

export const safeWrite: Action = (actor) => (actor.rng.chance(0.7) ? write(actor) : remove(actor));

/** Whether all guaranteed deletes of this session have completed. */
export async function guaranteedDeletesDone({ caller }: Actor): Promise<boolean> {
  const results = await Promise.all(caller.session.guaranteedDeletes.map((path) => caller.exists(path)));
  return results.every(({ outcome, stat }) => outcome === "ok" && stat === null);
}
