import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection } from "@vivarium/core/runtime";
import { PauseReason, ReadControl } from "./read-control.ts";

test("a socket resumes when its last pause reason is cleared, in any order", () => {
  const { auth, admission, input } = PauseReason;
  for (const order of [
    [auth, admission, input],
    [input, admission, auth],
    [admission, input, auth],
  ]) {
    let isRead = true;
    const socket = { pause: () => (isRead = false), resume: () => (isRead = true) } as unknown as Connection;
    const readControl = new ReadControl(socket);
    for (const reason of [auth, admission, input]) readControl.pause(reason);
    const readingStates = order.map((reason) => {
      readControl.clear(reason);
      readControl.resumeIfClear();
      return isRead;
    });
    assert.deepEqual(readingStates, [false, false, true]);
  }
});
