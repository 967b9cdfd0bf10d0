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
    const readControl = new ReadControl(socket);
    for (const reason of [handshake, limits, turn]) readControl.pause(reason);
    const readingStates = order.map((reason) => {
      readControl.clear(reason);
      readControl.resumeIfClear();
      return isRead;
    });
    assert.deepEqual(readingStates, [false, false, true]);
  }
});
