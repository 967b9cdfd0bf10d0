import assert from "node:assert/strict";
import { test } from "node:test";
import { create, getData } from "@vivarium/test-support";
import { TestBed } from "./testing/test-bed.ts";

const FITTING_BYTES = 8 << 20;

for (const [maxBufferBytes, warnings] of [
  [FITTING_BYTES, 0],
  [FITTING_BYTES + 1, 1],
] as const) {
  test(`jute.maxbuffer=${maxBufferBytes} with a budget of 32 MiB gives ${warnings} warnings at startup`, async () => {
    const bed = await TestBed.start({ memoryLimit: 0, bufferMemoryLimit: 32 << 20, "jute.maxbuffer": maxBufferBytes });
    const logged = bed.logs.records.filter(({ message }) => message.startsWith("jute.maxbuffer is too large"));
    assert.equal(logged.length, warnings);
    const client = await bed.client();
    assert.equal(await client.outcome(create("/a", { data: new Uint8Array(FITTING_BYTES - 100) })), "OK");
    assert.equal(await client.outcome(getData("/a")), "OK");
    await bed.stop();
  });
}
