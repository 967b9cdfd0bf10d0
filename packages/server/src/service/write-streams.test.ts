/** Write resolution on a standalone server. See also ensemble/write-streams.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode } from "@vivarium/core/protocol";
import { create, multi, openStream, outcomesOf, setData } from "@vivarium/test-support";
import { TestBed } from "./testing/test-bed.ts";

test("a standalone server resolves writes until it restarts, and a marker changes no digest", async () => {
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

test("the reply to openStream is limited to jute.maxbuffer, whatever the client accepts", async () => {
  const bed = await TestBed.start({ "jute.maxbuffer": 4096 });
  const client = await bed.client();
  const { zxid: anchor } = await client.call(openStream());
  for (let i = 0; i < 50; i++) await client.call(setData("/", ""));
  assert.equal(outcomesOf(await (await bed.client(client.session)).call(openStream(anchor, 2 ** 31 - 1))), "unknown");
  await bed.stop();
});

test("a write that a rate limit refuses has no zxid and no outcome, and later writes of its stream apply", async () => {
  const bed = await TestBed.start({ "rateLimit.slow": "1 writes below /slow", "rateLimit.maxWait": 0 });
  const client = await bed.client();
  const { zxid: anchor } = await client.call(openStream());
  client.take();
  client.sendBatch(...Array.from({ length: 5 }, () => create("/slow")), create("/fast"));
  await client.call(setData("/", ""));
  const refused = client.replies.filter(({ err }) => err === ErrorCode.THROTTLEDOP);
  assert.deepEqual(new Set(refused.map(({ zxid }) => zxid)), new Set([-1]));
  assert.deepEqual(
    outcomesOf(await (await bed.client(client.session)).call(openStream(anchor))),
    client.replies.filter((reply) => !refused.includes(reply)),
  );
  await bed.stop();
});
