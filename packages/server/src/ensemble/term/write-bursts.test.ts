/**
 * A burst of large transactions from another server is split across event-loop turns, so that clients are served in
 * between.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, dataOf, getData, ping, summarizePackets } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const WRITES = 60;
const dataFor = (index: number) => String(index).padEnd(17_000, "x");
/**
 * A long tick, because the clock of a slowed-down member runs ahead of the other clocks, and would otherwise cause
 * timeouts that end its term.
 */
const SETTINGS = { tickTime: 20_000 };

const cases = [
  { role: "leader", action: "proposes", progress: (member: Member) => member.peer.status().stats.proposals },
  { role: "leader", action: "applies", progress: (member: Member) => member.tree.lastProcessedZxid },
  { role: "follower", action: "logs", progress: (member: Member) => member.peer.status().stats.proposalsReceived },
  { role: "follower", action: "applies", progress: (member: Member) => member.tree.lastProcessedZxid },
];

for (const { role, action, progress } of cases) {
  test(`a ${role} responds to pings while it ${action} a burst of large writes, and keeps their order`, async () => {
    const ensemble = await Ensemble.start({ settings: SETTINGS });
    const [forwarding, other] = ensemble.followers as [Member, Member];
    const slow = role === "leader" ? ensemble.leader : other;
    const [writer, pingClient] = [await ensemble.client(forwarding), await ensemble.client(slow)];
    const before = progress(slow);
    const progressAtPings = new Set<number>();
    let pings = 0;
    pingClient.onPacket = () => {
      progressAtPings.add(progress(slow) - before);
      if (++pings < 300) pingClient.send(ping);
    };
    slow.slowDown();
    writer.sendBatch(...Array.from({ length: WRITES }, (_, i) => create(`/n${i}`, { data: dataFor(i) })));
    pingClient.send(ping);
    await ensemble.run(100);
    const inBetween = [...progressAtPings].filter((done) => done > 0 && done < WRITES);
    assert.ok(inBetween.length >= 2, `ping responses came after ${[...progressAtPings]} writes`);
    assert.deepEqual(
      summarizePackets(writer.take()),
      Array.from({ length: WRITES }, (_, i) => `#${i + 1} OK`),
    );
    assert.equal(dataOf(await writer.call(getData("/n40"))), dataFor(40));
    await ensemble.assertConverged();
    await ensemble.end();
  });
}
