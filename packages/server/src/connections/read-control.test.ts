import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection } from "@vivarium/core/runtime";
import { PauseReason, ReadControl } from "./read-control.ts";

test("a socket resumes when its last pause reason is cleared, in any order", () => {
  const { handshake, limits, turn } = PauseReason;
  for (const order of [
    [handshake, limits, turn],
    [turn, limits, handshake],
    [limits, turn, handshake],
  ]) {
    let isRead = true;
    const socket = { pause: () => (isRead = false), resume: () => (isRead = true) } as unknown as Connection;
    const reading = new ReadControl(socket);
    for (const reason of [handshake, limits, turn]) reading.pause(reason);
    const seen = order.map((reason) => {
      reading.clear(reason);
      reading.resumeIfClear();
      return isRead;
    });
    assert.deepEqual(seen, [false, false, true]);
  }
});
