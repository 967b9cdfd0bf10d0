import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeConnection } from "@vivarium/test-support";
import { PauseReason, ReadControl } from "./read-control.ts";

test("a socket resumes when its last pause reason is cleared, in any order", () => {
  const { handshake, limits, turn } = PauseReason;
  for (const order of [
    [handshake, limits, turn],
    [turn, limits, handshake],
    [limits, turn, handshake],
  ]) {
    const socket = new FakeConnection();
    const readControl = new ReadControl(socket);
    for (const reason of [handshake, limits, turn]) readControl.pause(reason);
    const readingStates = order.map((reason) => {
      readControl.clear(reason);
      readControl.resumeIfClear();
      return !socket.isPaused;
    });
    assert.deepEqual(readingStates, [false, false, true]);
  }
});
