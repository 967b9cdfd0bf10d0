import assert from "node:assert/strict";
import { test } from "node:test";
import { errorOf, startGateway } from "../testing/gateway-fixture.ts";

test("a multi of one operation writes as much data as a plain request, and refuses more", async (t) => {
  const { send, server } = await startGateway(t);
  const write = (op: string, sizeBytes: number) => {
    const operations = [{ op, path: "/a", base64: Buffer.alloc(sizeBytes, 0xff).toBase64() }];
    return send("POST", "/v1/multi", { body: JSON.stringify({ operations }) });
  };
  for (const [op, maxBytes] of Object.entries({ create: 0xfffff - 49, set: 0xfffff - 22 })) {
    assert.equal((await write(op, maxBytes)).status, 200);
    const { status, code } = await errorOf(await write(op, maxBytes + 1));
    assert.deepEqual([status, code, server.node("/a")?.stat.dataLength], [413, "BADARGUMENTS", maxBytes]);
  }
  assert.equal((await write("set", 0x1fffff)).status, 413);
});
