import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeEvent, Stat } from "@vivarium/gateway/responses";
import { EMPTY_LOG, withEvent } from "./event-log.ts";

/** A write with the zxid `zxid`, after which the gateway read the data that the transaction `mzxid` wrote. */
const write = (zxid: number | undefined, mzxid: number, path = "/a"): NodeEvent => ({
  type: "dataChanged",
  path,
  ...(zxid !== undefined && { zxid }),
  stat: { mzxid, dataLength: 2 } as Stat,
  text: `v${mzxid}`,
});
const logOf = (events: readonly NodeEvent[]) => events.reduce((log, event) => withEvent(log, event, 0), EMPTY_LOG);

test("a value is listed only with the event that wrote it", () => {
  const cases: [events: NodeEvent[], values: (string | undefined)[]][] = [
    [
      [write(1, 1), write(2, 3), write(3, 3)],
      ["v1", undefined, "v3"],
    ],
    [[write(1, 2)], [undefined]],
    [
      [write(1, 1), write(1, 2)],
      [undefined, undefined],
    ],
    [
      [write(1, 1), write(1, 1, "/b"), write(1, 1)],
      [undefined, "v1", "v1"],
    ],
    [
      [write(undefined, 2), write(undefined, 2)],
      [undefined, "v2"],
    ],
  ];
  for (const [events, values] of cases) {
    assert.deepEqual(
      logOf(events)
        .rows.map(({ text }) => text)
        .toReversed(),
      values,
    );
  }
});

test("the value of an event without a zxid is marked as possibly newer", () => {
  assert.match(logOf([write(undefined, 2)]).rows[0]?.note ?? "", /possibly newer/);
});

test("dropped changes are counted, and a dropped gap is remembered", () => {
  const writes = Array.from({ length: 205 }, (_, nth) => write(nth, nth));
  const { rows, ...counts } = logOf([{ type: "gap", path: "/" }, { type: "ready", path: "/" }, ...writes]);
  assert.deepEqual([rows.length, counts], [200, { changes: 205, dropped: 5, hasDroppedGap: true }]);
});
