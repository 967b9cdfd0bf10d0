/** Write resolution on a standalone server. See also ensemble/write-streams.test.ts. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { create, multi, openStream, outcomesOf, setData } from "@vivarium/test-support";
import { MAX_OUTCOMES } from "../extensions/index.ts";
import { TestBed } from "./testing/test-bed.ts";

test("a standalone server resolves writes until it restarts, and a stream boundary changes no digest", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  const digest = bed.server.tree.digest();
  const { zxid: anchor } = await client.call(openStream());
  assert.equal(bed.server.tree.digest(), digest);
  const replies = [await client.call(create("/a")), await client.call(multi())];
  const resolve = async (maxReplyBytes?: number) =>
    outcomesOf(await (await bed.client(client.session)).call(openStream(anchor, maxReplyBytes)));
  assert.deepEqual(await resolve(), replies);
  const replyBytes = 16 + 5 + replies.reduce((sum, { body }) => sum + 20 + body.length, 0);
  assert.deepEqual([await resolve(replyBytes), await resolve(replyBytes - 1)], [replies, "unknown"]);
  await bed.restart();
  assert.equal(await resolve(), "unknown");
  await bed.stop();
});

for (const [limit, settings, writes] of [
  ["jute.maxbuffer", { "jute.maxbuffer": 4400 }, 50],
  ["the number of outcomes", {}, MAX_OUTCOMES + 1],
] as const) {
  test(`${limit} limits the reply to openStream, whatever the client accepts`, async () => {
    const bed = await TestBed.start(settings);
    const client = await bed.client();
    await client.call(openStream());
    for (let i = 0; i < writes; i++) await client.call(setData("/", ""));
    const resolve = async (lastReceived: number) => {
      const request = openStream(client.replies[lastReceived]?.zxid, 2 ** 31 - 1);
      return outcomesOf(await (await bed.client(client.session)).call(request));
    };
    assert.deepEqual([await resolve(0), await resolve(1)], ["unknown", client.replies.slice(2)]);
    await bed.stop();
  });
}
