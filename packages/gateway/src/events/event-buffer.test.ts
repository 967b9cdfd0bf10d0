import assert from "node:assert/strict";
import { test } from "node:test";
import { EventBuffer, type EventId, formatEventId, parseEventId } from "./event-buffer.ts";

const id = (text: string) => parseEventId(text) as EventId;

test("a reader resumes after the last event it saw, even within a transaction", () => {
  const buffer = new EventBuffer(10, { entries: 3, characters: 100 });
  for (const zxid of [11, 11, 12]) buffer.push(zxid, "x");
  const rows: [seen: string, position: number | undefined][] = [
    ["9", undefined],
    ["10.7", undefined],
    ["10", 0],
    ["11.0", 1],
    ["11", 2],
    ["12.0", 3],
    ["99", 3],
  ];
  for (const [lastEventId, position] of rows) assert.equal(buffer.after(id(lastEventId)), position, lastEventId);
  assert.deepEqual(
    [0, 1, 2].map((position) => formatEventId((buffer.at(position) as { id: EventId }).id)),
    ["11.0", "11.1", "12.0"],
  );
});

test("entries beyond the limits are dropped, and their positions report as missed", () => {
  for (const [limits, json] of [
    [{ entries: 2, characters: 100 }, "x"],
    [{ entries: 100, characters: 20 }, "x".repeat(10)],
  ] as const) {
    const buffer = new EventBuffer(1, limits);
    for (const zxid of [2, 3, 4]) buffer.push(zxid, json);
    assert.equal(buffer.at(0), "missed");
    assert.equal(buffer.after(id("1")), undefined);
    assert.equal(buffer.after(id("2.0")), 1);
    assert.equal(buffer.at(3), undefined);
  }
});

test("malformed event IDs are rejected", () => {
  for (const text of ["", "x", "1.", "-1", "1.2.3", "1".repeat(30)]) assert.equal(parseEventId(text), undefined, text);
});
