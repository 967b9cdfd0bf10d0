import assert from "node:assert/strict";
import { test } from "node:test";
import { escapeControls, escapeControlsInLines, redactUrl, redactUrlsIn } from "./safe-text.ts";

test("control characters are escaped, and other text is kept", () => {
  const text = "a\n\t\r\x1b\x7f\x9b\u202e\u2028é😀";
  const escaped = String.raw`\u000d\u001b\u007f\u009b\u202e\u2028`;
  assert.equal(escapeControls(text), `a\\u000a\\u0009${escaped}é😀`);
  assert.equal(escapeControlsInLines(text), `a\n\t${escaped}é😀`);
  assert.equal(JSON.parse(escapeControlsInLines(JSON.stringify(text, null, 2))), text);
});

for (const [url, redacted] of [
  ["http://host:4318/v1", "http://host:4318/v1"],
  ["https://user:pass@host/v1", "https://***@host/v1"],
  ["https://token@host", "https://***@host"],
  ["https://user:p@s/s word@host", "https://***@host"],
  ["https://user:pa?ss@host", "https://***"],
  ["https://host/v1?key=1#2", "https://host/v1?***"],
  ["user:pass@host:4318", "***@host:4318"],
] as const) {
  test(`${url} is shown as ${redacted}`, () => assert.equal(redactUrl(url), redacted));
}

test("a password with a space is redacted in a message, but the text after a port is kept", () => {
  assert.equal(redactUrlsIn("http://user:two words@host failed"), "http://***@host failed");
  assert.equal(redactUrlsIn("http://host:8080 refused zk@REALM"), "http://host:8080 refused zk@REALM");
});

test("every URL in a message is redacted, and nothing else", () => {
  assert.equal(
    redactUrlsIn("zk@REALM? http://a:b@one and https://two/?k=v see https://docs/page#part"),
    "zk@REALM? http://***@one and https://two/?*** see https://docs/page#part",
  );
});
