import assert from "node:assert/strict";
import { test } from "node:test";
import { needsLinux, stepsPerAccept } from "@vivarium/test-support";
import { jsonResponse } from "./json-response.ts";

function* endlessList(): Generator<string> {
  for (;;) yield "x".repeat(100);
}

test(
  "a long response lets waiting connections be accepted first",
  needsLinux("connections that are queued before connect returns"),
  async () => {
    const reader = jsonResponse(endlessList()).body?.getReader();
    assert.ok(reader !== undefined);
    const chunks = await stepsPerAccept(() => reader.read());
    await reader.cancel();
    assert.ok(chunks < 0.75, `${chunks} chunks per connection`);
  },
);
