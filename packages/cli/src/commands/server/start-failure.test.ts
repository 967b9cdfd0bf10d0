import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFailure } from "./start-failure.ts";

for (const [platform, code, expected] of [
  ["linux", "EADDRINUSE", /\(ss -ltnp shows it\)/],
  ["darwin", "EADDRINUSE", /\(lsof .* shows it\)/],
  ["win32", "EADDRINUSE", /\(netstat -ano shows it\)/],
  ["linux", "EACCES", /Ports below 1024/],
  ["win32", "EACCES", /reserved by Windows/],
] as const) {
  test(`the advice for ${code} applies to ${platform}`, () => {
    const error = Object.assign(new Error(code), { code, address: "127.0.0.1", port: 2181 });
    assert.match(describeFailure(error, platform).lines.join(), expected);
  });
}
