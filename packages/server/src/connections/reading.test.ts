import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection } from "@vivarium/core/runtime";
import { Reading, Reason } from "./reading.ts";

test("a socket resumes when its last pause reason is cleared, in any order", () => {
  const { handshake, limits, turn } = Reason;
  for (const order of [
    [handshake, limits, turn],
    [turn, limits, handshake],
    [limits, turn, handshake],
  ]) {
    let isRead = true;
    const socket = { pause: () => (isRead = false), resume: () => (isRead = true) } as unknown as Connection;
    const reading = new Reading(socket);
    for (const reason of [handshake, limits, turn]) reading.stop(reason);
    const seen = order.map((reason) => {
      reading.lift(reason);
      reading.goOn();
      return isRead;
    });
    assert.deepEqual(seen, [false, false, true]);
  }
});
