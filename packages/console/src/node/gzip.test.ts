import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { gzip, tryGunzip } from "./gzip.ts";

test("compression is compatible with zlib in both directions", async () => {
  const bytes = new TextEncoder().encode("hello");
  assert.equal(String(gunzipSync(await gzip(bytes))), "hello");
  assert.deepEqual(await tryGunzip(gzipSync(bytes)), bytes);
});

test("plain data, truncated gzip and a decompression bomb are left compressed", async () => {
  for (const bytes of [
    null,
    Uint8Array.of(1, 2),
    gzipSync("hello").subarray(0, 12),
    gzipSync(Buffer.alloc(33 << 20)),
  ]) {
    assert.equal((await tryGunzip(bytes))?.length, undefined);
  }
});
