/** Data that a client can store, and that makes later requests expensive although these are small. */
import assert from "node:assert/strict";
import { CreateMode, type MultiOp, OpCode, ROLES_PATH } from "@vivarium/core/protocol";
import {
  type CreateOptions,
  create,
  createBody,
  multi,
  type Request,
  removeRecursive,
  setACL,
  setData,
  watchAll,
} from "@vivarium/test-support";
import type { GrowthRig } from "./growth-rig.ts";
import { times } from "./variants.ts";

const node = (path: string, options?: CreateOptions): MultiOp => ({
  type: OpCode.create,
  ...createBody(path, options),
});
const contender = (path: string, holder: string | number) =>
  node(path, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, data: String(holder) });

/** For each state, the request that creates it with a scale of 1 or 16. */
export const STATES: Readonly<Record<string, (scale: number) => Request>> = {
  "many ephemeral children": (scale) =>
    multi(...times(50 * scale, (index) => node(`/t/${index}`, { mode: CreateMode.EPHEMERAL }))),
  "a deep tree": (scale) => multi(...times(16 * scale, (index) => node(`/t${"/b".repeat(index + 1)}`))),
  "large data": (scale) => setData("/t", "\0".repeat(16_000 * scale)),
  "a long ACL": (scale) =>
    setACL(
      "/t",
      times(100 * scale, (index) => ({ perms: 31, id: { scheme: "digest", id: `user${index}:hash` } })),
    ),
  "many watches": (scale) => watchAll(times(50 * scale, (index) => `/t/${index}/a`)),
  "a watch on a deep path that does not exist": (scale) => watchAll([`/t${"/b".repeat(100 * scale)}`]),
  "two locks whose many readers wait for each other": (scale) =>
    multi(
      node("/t/b"),
      ...times(8 * scale, (index) => contender("/t/a/__READ__", `x${index}`)),
      ...times(8 * scale, (index) => contender("/t/b/__READ__", `y${index}`)),
      ...times(8 * scale, (index) => contender("/t/a/__WRIT__", `y${index}`)),
      ...times(8 * scale, (index) => contender("/t/b/__WRIT__", `x${index}`)),
    ),
  "many locks, and as many directories that only resemble locks": (scale) =>
    multi(
      ...times(6 * scale, (index) => [
        node(`/t/lock${index}`),
        contender(`/t/lock${index}/lock-`, index),
        contender(`/t/lock${index}/lock-`, index + 1),
        node(`/t/other${index}`),
        contender(`/t/other${index}/item`, index),
      ]).flat(),
    ),
  "many roles": (scale) => {
    const roles = times(100 * scale, (index) => [`role${index}`, { members: ["sasl:a"], paths: { "/t/**": "r" } }]);
    return create(ROLES_PATH, { data: JSON.stringify(Object.fromEntries(roles)) });
  },
};

/** Leaves only the empty znodes /t and /t/a below /t. */
export async function resetTree(rig: GrowthRig): Promise<void> {
  assert.equal((await rig.call(multi(removeRecursive("/t"), node("/t"), node("/t/a")))).result, "OK");
}
