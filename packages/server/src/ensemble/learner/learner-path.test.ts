/** A Vivarium leader never skips a forwarded request, so this test acts as the leader. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { encode, Reader } from "@vivarium/core/jute";
import { ErrorCode, ForwardedRequestHeader, OpCode, TxnHeader } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { setData } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";
import { ForwardedCxids } from "./forwarded-cxids.ts";
import { LearnerPath } from "./learner-path.ts";

test("writes that the leader skips close their connection and release their share of the write window", async (t) => {
  setInternalSizes({ heavyWriteWindowBytes: 80_000 });
  t.after(() => setInternalSizes({}));
  const ensemble = await Ensemble.start();
  const follower = ensemble.followers[0] as Member;
  const [first, second] = [await ensemble.client(follower), await ensemble.client(follower)];
  const { server } = follower.peer;
  const forwarded: ForwardedRequestHeader[] = [];
  const request = (data: Uint8Array) => void forwarded.push(ForwardedRequestHeader.read(new Reader(data)));
  const cxids = new ForwardedCxids(follower.id, new SeededRandom(1));
  const path = new LearnerPath(server, { consumesImmediately: true, request, sync() {} }, cxids);
  server.path = path;
  const writes = Array.from({ length: 4 }, () => setData("/n", "x".repeat(20_000)));

  first.sendBatch(...writes);
  await ensemble.settle();
  for (const { sessionId, cxid } of forwarded.splice(0).filter((_, index) => index % 2 === 1)) {
    const header = { clientId: sessionId, cxid, zxid: server.lastZxid + 1, time: 0, type: OpCode.error };
    const txn = { header, body: { type: OpCode.error, err: ErrorCode.NONODE }, digest: null };
    server.committer.add({ txn, entry: encode(TxnHeader, header), hints: undefined, connection: null, request: null });
    server.committer.commit(header.zxid);
    server.committer.flush();
  }
  second.sendBatch(...writes);
  await ensemble.settle();
  assert.deepEqual([first.isClosed, first.replies.length, forwarded.length], [true, 0, 4]);
  await ensemble.end();
});

test("writes that are in flight when the map of pending requests is replaced are answered", async () => {
  const ensemble = await Ensemble.start();
  const client = await ensemble.client(ensemble.followers[0] as Member);
  client.sendBatch(...Array.from({ length: 5000 }, () => setData("/", "x")));
  await ensemble.settle();
  assert.deepEqual([client.isClosed, client.replies.length], [false, 5000]);
  await ensemble.end();
});
