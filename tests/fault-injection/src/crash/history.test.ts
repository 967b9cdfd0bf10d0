import assert from "node:assert/strict";
import { test } from "node:test";
import type { Observation } from "../crash/observation.ts";
import type { Action, Operation } from "../crash/operation.ts";
import { InvariantViolation } from "../crash/reconcile.ts";
import { History } from "./history.ts";

const data = (text: string) => new Uint8Array(Buffer.from(text));

/** Returns the tree of a restored server whose root was last set to `text` at `zxid`. */
function observationOf(text: string, { zxid, version }: { zxid: number; version: number }): Observation {
  const stat = {
    czxid: 1,
    mzxid: zxid,
    pzxid: 1,
    ctime: 5,
    mtime: 5,
    version,
    cversion: 0,
    aversion: 0,
    ephemeralOwner: 0n,
    dataLength: text.length,
    numChildren: 0,
  };
  return new Map([["/w", { data: data(text), stat }]]);
}

test("a restored tree is compared with the state right after the restored transaction", () => {
  const history = new History("/w", 1);
  const set = (text: string, zxid: number | undefined): Operation => {
    const action: Action = { kind: "setData", path: "/w", data: data(text), version: -1 };
    return { action, stamp: { zxid }, sessionId: 7n };
  };
  history.add(set("a", 10), 100);
  history.add(set("b", 20), 200);
  history.saveCheckpoint();
  history.add(set("c", 30), 300);
  history.add(set("d", undefined), null);
  const states = [
    { through: 10, observation: observationOf("a", { zxid: 10, version: 1 }) },
    { through: 19, observation: observationOf("a", { zxid: 10, version: 1 }) },
    { through: 20, observation: observationOf("b", { zxid: 20, version: 2 }) },
    { through: 29, observation: observationOf("b", { zxid: 20, version: 2 }) },
    { through: 30, observation: observationOf("c", { zxid: 30, version: 3 }) },
    { through: 35, observation: observationOf("d", { zxid: 31, version: 4 }) },
  ];
  for (const { through, observation } of states) history.check(observation, through);
  for (const [through, index] of [
    [9, 0],
    [20, 1],
    [29, 4],
    [30, 2],
  ] as const) {
    assert.throws(
      () => history.check(states[index]?.observation ?? new Map(), through),
      InvariantViolation,
      `${through}`,
    );
  }
  assert.deepEqual(
    [99, 101, 250, 300, 301].map((ms) => history.acknowledgedBefore(ms)),
    [0, 10, 20, 20, 30],
  );
});
