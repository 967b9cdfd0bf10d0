import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { makeZxid, parseMembership } from "@vivarium/core/protocol";
import { viewEnsemble, viewMembers } from "./ensemble-view.ts";
import { ZooKeeper } from "./zookeeper.ts";

/** Starts a TCP server that sends a fixed response, and returns its port. */
async function startFixedServer(t: TestContext, response: string): Promise<number> {
  const server = createServer((socket) => socket.on("error", () => {}).end(response)).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

const srvr = (zxid: number, mode: string): string =>
  `Zookeeper version: 3.9.5\nConnections: 1\nZxid: 0x${zxid.toString(16)}\nMode: ${mode}\nNode count: 5\n`;
const NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n";

test("reports each member's role, epoch and lag, and the last contact of an unreachable member", async (t) => {
  const leaderZxid = makeZxid(5, 9);
  const ports = [
    await startFixedServer(t, srvr(leaderZxid, "leader")),
    await startFixedServer(t, srvr(leaderZxid - 4, "follower")),
    await startFixedServer(t, srvr(makeZxid(4, 30), "observer")),
    await startFixedServer(t, NOT_SERVING),
  ];
  const lines = ports.map((port, index) => `server.${index + 1}=127.0.0.${index + 1}:1:2;127.0.0.1:${port}`);
  // Nothing listens on port 1, and the last two members have no client address.
  const text = [...lines, "server.5=127.0.0.5:1:2;127.0.0.1:1", "server.6=127.0.0.1:1:2", "server.7=127.0.0.1:1:3"];
  const membership = parseMembership(text.join("\n"));
  assert.ok(!("problem" in membership));

  const options = { hosts: "127.0.0.1:1", timeoutMs: 600_000 };
  const fromMs = Date.now();
  const firstView = await viewMembers(membership.members, options);
  assert.deepEqual(
    firstView.map(({ id, state, isServing, epoch, lag }) => [id, state, isServing, epoch, lag]),
    [
      [1, "leader", true, 5, 0],
      [2, "follower", true, 5, 4],
      [3, "observer", true, 4, null],
      [4, "not serving", false, null, null],
      [5, "no answer", false, null, null],
      [6, "unknown", false, null, null],
      [7, "unknown", false, null, null],
    ],
  );
  assert.deepEqual(
    firstView.map(({ lastContactMs }) => (lastContactMs ?? 0) >= fromMs),
    [true, true, true, true, false, false, false],
  );
  assert.match(firstView[4]?.problem ?? "", /^not reachable \(connect ECONNREFUSED 127\.0\.0\.1:\d+\)$/);
  const previous = firstView.map((server) => ({ ...server, lastContactMs: 7 }));
  const secondView = await viewMembers(membership.members, { ...options, previous });
  assert.deepEqual(
    secondView.map(({ lastContactMs }) => lastContactMs === 7),
    [false, false, false, false, true, true, true],
  );
});

/** LAST stands for the address of the last server. */
const UNREADABLE_MEMBERSHIP: [title: string, responses: string[], problem: RegExp][] = [
  ["a leader serves", [srvr(1, "leader")], /^Cannot read the membership, although LAST is serving: /],
  ["a standalone server serves", [srvr(1, "standalone")], /, although LAST is serving: /],
  ["one of two servers serves", [NOT_SERVING, srvr(1, "follower")], /, although LAST is serving: /],
  ["no server serves", [NOT_SERVING, NOT_SERVING], /^Cannot read the membership without a quorum: /],
  ["a server is read-only", [srvr(1, "read-only")], /^Cannot read the membership without a quorum: /],
];

for (const [title, responses, problem] of UNREADABLE_MEMBERSHIP) {
  test(`the reason for an unreadable membership agrees with the servers' states: ${title}`, async (t) => {
    const ports = await Promise.all(responses.map((response) => startFixedServer(t, response)));
    const hosts = ports.map((port) => `127.0.0.1:${port}`).join();
    // A closed client makes `getConfig` fail immediately, so the test need not wait for a timeout.
    const zk = new ZooKeeper("127.0.0.1:1");
    await zk.close();
    const { config, problems } = await viewEnsemble(zk, { hosts, timeoutMs: 600_000 });
    assert.equal(config, undefined);
    assert.match(problems.join().replace(`127.0.0.1:${ports.at(-1)}`, "LAST"), problem);
  });
}
