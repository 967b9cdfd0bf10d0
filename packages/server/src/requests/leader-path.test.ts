import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { create } from "@vivarium/test-support";
import { crc32 } from "../service/database.ts";
import { TestBed } from "../service/testing/test-bed.ts";
import { SessionIds } from "../sessions/session-ids.ts";
import { SessionTracker } from "../sessions/session-tracker.ts";
import { LeaderPath } from "./leader-path.ts";

const WRITES = 200;
const MISMATCH_MESSAGE =
  "digest mismatch: the tree differs from the digest in the log; compare this server with other members";

for (const { name, checksum, logsMismatch } of [
  { name: "correctly and logs no mismatch", checksum: crc32, logsMismatch: false },
  { name: "incorrectly and detects the mismatch itself", checksum: () => 1, logsMismatch: true },
]) {
  test(`a leader predicts digests ${name}`, async () => {
    const bed = await TestBed.start();
    const { server } = bed;
    const { sessionId } = (await bed.client()).session;
    const before = server.tree.nodes.size;
    let zxid = server.lastProcessedZxid;
    const replication = { nextZxid: () => ++zxid, released: () => 0, propose: () => {} };
    const sessions = new SessionTracker({
      tickTimeMs: 1000,
      ids: new SessionIds({ first: sessionId, isTaken: () => false }),
    });
    sessions.create(4000, 0);
    const path = new LeaderPath(server, { replication, sessions, crc32: checksum });
    for (let cxid = 1; cxid <= WRITES; cxid++) {
      const { type, record } = create(`/n${cxid}`, { data: "x" });
      path.submit(
        { sessionId, cxid, type, owner: null, stream: null, authInfo: [], reader: new Reader(record) },
        null,
        null,
      );
      server.committer.commit(zxid);
      server.committer.flush();
    }
    assert.equal(server.tree.nodes.size - before, WRITES);
    assert.equal(bed.logged("error").includes(MISMATCH_MESSAGE), logsMismatch);
    await bed.stop();
  });
}
