/**
 * The client's own safe writes, which repeat themselves until they know: what was done for each is judged by its data, which
 * no other call has. They may ask several times, so they are no Operations; everything they touch lies below /safe.
 *
 * A guaranteed delete must be done at the latest when its client looks around in the end.
 */
import { CreateMode, NoNodeError, RequestError } from "@vivarium/client";
import type { Action, Actor } from "./actor.ts";
import type { SafeWrite } from "./history.ts";

export const SAFE = "/safe";
const REGISTER = `${SAFE}/register`;

type Send = (actor: Actor, write: SafeWrite, timeoutMs: number) => Promise<string>;

/** Each gives the path of the node that was written. */
const SENDS: Readonly<Record<SafeWrite["kind"], Send>> = {
  protectedCreate: async ({ caller, dice }, { data }, timeoutMs) => {
    const mode = dice.pick([CreateMode.EPHEMERAL_SEQUENTIAL, CreateMode.PERSISTENT, CreateMode.PERSISTENT_SEQUENTIAL]);
    const { path } = await caller.zk.create(`${SAFE}/p-`, data, { mode, protected: true, timeoutMs });
    return path;
  },
  idempotentCreate: async ({ caller }, { index, data }, timeoutMs) => {
    const { path } = await caller.zk.create(`${SAFE}/i${index}`, data, { idempotent: true, timeoutMs });
    caller.session.safeNodes.push(path);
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
  const { caller, dice, history } = actor;
  const index = history.safeWrites.length;
  const kind = dice.pick(Object.keys(SENDS) as SafeWrite["kind"][]);
  const safeWrite: SafeWrite = { index, kind, session: caller.session, data: `safe#${index}`, path: null };
  history.safeWrites.push(safeWrite);
  try {
    safeWrite.path = await SENDS[kind](actor, safeWrite, dice.pick([200, 1000, 5000]));
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
  }
};

const remove: Action = async ({ caller, dice }) => {
  const path = caller.session.safeNodes.pop();
  if (path === undefined) return;
  caller.session.guaranteedDeletes.push(path);
  try {
    await caller.zk.delete(path, { guaranteed: true, timeoutMs: dice.pick([200, 1000, 5000]) });
  } catch (error) {
    if (!(error instanceof RequestError) || error instanceof NoNodeError) throw error;
  }
};

export const safeWrite: Action = (actor) => (actor.dice.chance(0.7) ? write(actor) : remove(actor));

/** Whether the nodes are gone that this session was guaranteed to delete. */
export async function guaranteedAreGone({ caller }: Actor): Promise<boolean> {
  const found = await Promise.all(caller.session.guaranteedDeletes.map((path) => caller.exists(path)));
  return found.every(({ outcome, stat }) => outcome === "ok" && stat === null);
}
