import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeConnection } from "@vivarium/test-support";
import { PauseReason, ReadControl } from "./read-control.ts";

test("a socket is unpaused when its last pause reason is cleared, in any order", () => {
  const { auth, admission, input } = PauseReason;
  for (const order of [
    [auth, admission, input],
    [input, admission, auth],
    [admission, input, auth],
  ]) {
    const socket = new FakeConnection();
    const readControl = new ReadControl(socket);
    for (const reason of [auth, admission, input]) readControl.pause(reason);
    const readingStates = order.map((reason) => {
      readControl.clear(reason);
      readControl.unpauseIfClear();
      return !socket.isPaused;
    });
    assert.deepEqual(readingStates, [false, false, true]);
  }
});
