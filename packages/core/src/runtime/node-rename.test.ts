import assert from "node:assert/strict";
import { test } from "node:test";
import { renameWithRetry } from "./node-rename.ts";

for (const [platform, code, failures, expected] of [
  ["win32", "EPERM", 2, { attempts: 3, waitedMs: 30, result: "renamed" }],
  ["win32", "EACCES", 1, { attempts: 2, waitedMs: 10, result: "renamed" }],
  ["win32", "EBUSY", 100, { attempts: 9, waitedMs: 2550, result: "EBUSY" }],
  ["win32", "ENOENT", 1, { attempts: 1, waitedMs: 0, result: "ENOENT" }],
  ["linux", "EPERM", 1, { attempts: 1, waitedMs: 0, result: "EPERM" }],
  ["darwin", "EBUSY", 1, { attempts: 1, waitedMs: 0, result: "EBUSY" }],
] as const) {
  test(`on ${platform}, a rename that fails ${failures} times with ${code} ends as ${expected.result}`, async () => {
    let attempts = 0;
    let waitedMs = 0;
    const result = await renameWithRetry("a", "b", {
      platform,
      async rename() {
        if (++attempts <= failures) throw Object.assign(new Error(code), { code });
      },
      async wait(delayMs) {
        waitedMs += delayMs;
      },
    }).then(
      () => "renamed",
      (error) => error.code,
    );
    assert.deepEqual({ attempts, waitedMs, result }, expected);
  });
}
