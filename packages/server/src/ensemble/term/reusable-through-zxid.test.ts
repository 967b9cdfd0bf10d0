import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { readTxn } from "@vivarium/core/protocol";
import { create, type RawClient, reconfig } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member, Settings } from "../testing/member.ts";

const SETTINGS = { reconfigEnabled: true, skipACL: "yes" };
/** Enough writes to overflow the in-memory committed log, so that several entry buffers could be reused. */
const WRITES = 800;
/** Longer than all the writes take, and shorter than syncLimit. */
const STALL_MS = 600;

/**
 * Starts three voters and an observer. Then sends a reconfig, and delays the write of zoo.cfg.dynamic.next on the
 * member with `role`.
 */
async function stalledReconfig(role: string, settings: Settings = {}) {
  const ensemble = await Ensemble.start({ observers: 1, settings: { ...SETTINGS, ...settings } });
  await ensemble.run(500);
  const slowMember = ensemble.members.find((member) => member.role === role) as Member;
  const { disk } = slowMember;
  const perform = disk.perform.bind(disk);
  disk.perform = (operation, path, act, delayMs) =>
    perform(operation, path, act, operation === "write" && path.includes(".dynamic.next") ? STALL_MS : delayMs);
  const client = await ensemble.client(ensemble.leader);
  client.send(reconfig({ leavingServers: "9" }));
  return { ensemble, slowMember, client };
}

async function write(ensemble: Ensemble, client: RawClient): Promise<void> {
  for (let index = 0; index < WRITES && !client.isClosed; index++) {
    client.send(create(`/n${index}`, { data: "x".repeat(1000) }));
    if (index % 10 === 9) await ensemble.run(2);
  }
}

for (const role of ["leader", "follower", "observer"]) {
  test(`${role}: entries that wait for zoo.cfg.dynamic.next reach the log unchanged`, async () => {
    const { ensemble, slowMember, client } = await stalledReconfig(role);
    const first = slowMember.tree.lastProcessedZxid + 1;
    await write(ensemble, client);
    assert.equal(client.replies.filter(({ err }) => err === 0).length, 1 + WRITES);
    assert.equal(slowMember.peer.database.storage.lastAppended, first - 1, "the entries are still delayed");
    await ensemble.run(2 * STALL_MS);

    const logged: number[] = [];
    const read = slowMember.peer.database.storage.readLog(first - 1, ({ bytes, offset, end }) => {
      logged.push(readTxn(new Reader(bytes.slice(offset, end))).header.zxid);
      return true;
    });
    await ensemble.clock.runUntil(read);
    assert.deepEqual(
      logged,
      Array.from({ length: 1 + WRITES }, (_, index) => first + index),
    );
    await ensemble.restart(slowMember);
    await ensemble.assertConverged();
    await ensemble.end();
  });

  test(`${role}: entries that wait for zoo.cfg.dynamic.next count towards maxUnflushedBytes`, async () => {
    const { ensemble, slowMember, client } = await stalledReconfig(role, { maxUnflushedBytes: 100_000 });
    await write(ensemble, client);
    const reasons = slowMember.logs.records.map(({ fields }) => fields["reason"]);
    assert.ok(reasons.includes("this server's disk is behind by more than maxUnflushedBytes"));
    await ensemble.assertConverged();
    await ensemble.end();
  });
}
