/** Tests how learners connect to the leader's quorum port. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorumPacketType, quorumPacket } from "@vivarium/core/protocol";
import { type DialLeaderOptions, dialLeader } from "./learner-dialer.ts";
import type { PacketStream } from "./packet-stream.ts";
import { QuorumListener, type QuorumListenerOptions } from "./quorum-listener.ts";
import { hostOf, member, QUORUM_PORT, type RawEndpoint, TransportFixture } from "./testing/transport-fixture.ts";

class QuorumPortFixture extends TransportFixture {
  readonly streams: PacketStream[] = [];

  listenAsLeader(id: number, overrides: Partial<QuorumListenerOptions> = {}): Promise<QuorumListener> {
    return QuorumListener.listen({
      network: this.network.host(hostOf(id)),
      clock: this.clock,
      logger: this.logs.logger,
      addresses: member(id).addresses,
      initTimeoutMs: 10_000,
      onStream: (stream) => this.streams.push(stream),
      ...overrides,
    });
  }

  dialAsLearner(id: number, overrides: Partial<DialLeaderOptions> = {}): Promise<PacketStream> {
    return dialLeader({
      network: this.network.host(hostOf(id)),
      clock: this.clock,
      logger: this.logs.logger,
      leader: member(1),
      initTimeoutMs: 10_000,
      ...overrides,
    });
  }
}

test("a learner and the leader exchange packets in both directions", async () => {
  const fixture = new QuorumPortFixture();
  await fixture.listenAsLeader(1);
  const learner = await fixture.clock.runUntil(fixture.dialAsLearner(2));
  const received: string[] = [];
  const [leader] = fixture.streams;
  assert.ok(leader);
  leader.onPacket = ({ zxid }) => received.push(`leader ${zxid}`);
  learner.onPacket = ({ zxid }) => received.push(`learner ${zxid}`);
  learner.send(quorumPacket(QuorumPacketType.FOLLOWERINFO, 1));
  await fixture.settle();
  leader.send(quorumPacket(QuorumPacketType.LEADERINFO, 2));
  await fixture.settle();
  assert.deepEqual(received, ["leader 1", "learner 2"]);
  assert.equal(learner.name, "server 1 at 10.0.0.1:2888");
  assert.match(leader.name, /^10\.0\.0\.2:/);
});

test("a leader that is not listening yet is dialled five times, 100 ms apart", async () => {
  const fixture = new QuorumPortFixture();
  const refused = assert.rejects(fixture.dialAsLearner(2), {
    message: "cannot connect to the leader, server 1, in 5 tries: 10.0.0.1:2888: connect ECONNREFUSED 10.0.0.1:2888",
  });
  await fixture.clock.runUntil(refused);
  assert.equal(fixture.clock.monotonicMs(), 400);
  const late = fixture.dialAsLearner(2);
  await fixture.settle(350);
  await fixture.listenAsLeader(1);
  const stream = await fixture.clock.runUntil(late);
  assert.equal(stream.closeReason, null);
});

test("all attempts stay within the time budget, even during a network partition", async () => {
  const fixture = new QuorumPortFixture();
  const refused = assert.rejects(fixture.dialAsLearner(2, { budgetMs: 250 }), /in 3 tries/);
  await fixture.clock.runUntil(refused);
  assert.equal(fixture.clock.monotonicMs(), 200);
  fixture.network.cut(hostOf(1), hostOf(2));
  const timedOut = assert.rejects(
    fixture.dialAsLearner(2, { budgetMs: 3000 }),
    /in one try: .*not connected after 3000 ms/,
  );
  await fixture.clock.runUntil(timedOut);
  assert.equal(fixture.clock.monotonicMs(), 3200);
});

test("with several addresses, the first connection is kept and the others are closed", async () => {
  const fixture = new QuorumPortFixture();
  const latency = new Map([
    [hostOf(1), 50],
    [hostOf(11), 5],
  ]);
  const endpoints: RawEndpoint[][] = [
    await fixture.listenRaw(1, QUORUM_PORT),
    await fixture.listenRaw(11, QUORUM_PORT),
  ];
  Object.assign(fixture.network, { latencyMs: (_: string, to: string) => latency.get(to) ?? 0 });
  const addresses = [...member(1).addresses, ...member(1, hostOf(11)).addresses, ...member(1, hostOf(12)).addresses];
  const stream = await fixture.clock.runUntil(fixture.dialAsLearner(2, { leader: { ...member(1), addresses } }));
  assert.equal(stream.name, "server 1 at 10.0.0.11:2888");
  await fixture.settle(200);
  assert.equal(stream.closeReason, null);
  assert.deepEqual([endpoints[0]?.length, endpoints[1]?.length], [0, 1]);
});

test("an idle learner is disconnected after initLimit", async () => {
  const fixture = new QuorumPortFixture();
  await fixture.listenAsLeader(1, { initTimeoutMs: 2000 });
  const raw = fixture.dial(hostOf(2), 1, QUORUM_PORT);
  await fixture.settle(1999);
  assert.equal(raw.isClosed, false);
  await fixture.settle(1);
  assert.equal(raw.isClosed, true);
  assert.deepEqual(fixture.problems, ["nothing was received for 2000 ms"]);
});

test("the connection to an idle leader is closed after initLimit", async () => {
  const fixture = new QuorumPortFixture();
  await fixture.listenRaw(1, QUORUM_PORT);
  const stream = await fixture.clock.runUntil(fixture.dialAsLearner(2, { initTimeoutMs: 1500 }));
  await fixture.settle(1500);
  assert.equal(stream.closeReason, "nothing was received for 1500 ms");
});

test("connections over the limit are refused until one closes", async () => {
  const fixture = new QuorumPortFixture();
  await fixture.listenAsLeader(1, { maxConnections: 1 });
  const first = fixture.dial(hostOf(2), 1, QUORUM_PORT);
  const second = fixture.dial(hostOf(3), 1, QUORUM_PORT);
  await fixture.settle();
  assert.deepEqual([first.isClosed, second.isClosed], [false, true]);
  first.connection.end();
  await fixture.settle();
  const third = fixture.dial(hostOf(3), 1, QUORUM_PORT);
  await fixture.settle();
  assert.equal(third.isClosed, false);
  assert.equal(fixture.streams.length, 2);
  assert.deepEqual(fixture.warnings, ["refused a learner: too many connections on the quorum port"]);
});

for (const { kind, hosts, waitMs, closed } of [
  {
    kind: "a connection from the address with the most connections",
    hosts: [8, 8],
    waitMs: 0,
    closed: [false, true, false],
  },
  { kind: "a connection that has sent no packet", hosts: [8, 9], waitMs: 1000, closed: [true, false, false] },
]) {
  test(`on a full quorum port, ${kind} is evicted for a learner`, async () => {
    const fixture = new QuorumPortFixture();
    await fixture.listenAsLeader(1, { maxConnections: 2 });
    const endpoints = hosts.map((id) => fixture.dial(hostOf(id), 1, QUORUM_PORT));
    await fixture.settle(waitMs);
    endpoints.push(fixture.dial(hostOf(2), 1, QUORUM_PORT));
    await fixture.settle();
    assert.deepEqual(
      endpoints.map(({ isClosed }) => isClosed),
      closed,
    );
  });
}

test("closing the listener frees the port and keeps the streams open", async () => {
  const fixture = new QuorumPortFixture();
  const listener = await fixture.listenAsLeader(1);
  await assert.rejects(fixture.listenAsLeader(1), /cannot listen for other servers on 10\.0\.0\.1:2888/);
  const stream = await fixture.clock.runUntil(fixture.dialAsLearner(2));
  await listener.close();
  assert.equal(stream.closeReason, null);
  const secondListener = await fixture.listenAsLeader(1);
  assert.deepEqual(secondListener.ports, [QUORUM_PORT]);
});

test("binding one of several addresses is enough, and the others are retried", async () => {
  const fixture = new QuorumPortFixture();
  const hosts = [hostOf(1), "10.1.0.1"];
  const network = fixture.network.host(hostOf(1), "10.1.0.1");
  const blockingListener = await network.listen({ host: hostOf(1), port: QUORUM_PORT }, (connection) =>
    connection.destroy(),
  );
  const addresses = hosts.flatMap((host) => member(1, host).addresses);
  const listener = await fixture.listenAsLeader(1, { network, addresses });
  assert.deepEqual(listener.ports, [QUORUM_PORT]);
  const [first, second] = hosts.map((host) => ({ leader: member(1, host), attempts: 1 }));
  await fixture.clock.runUntil(fixture.dialAsLearner(2, second));
  assert.match(
    String(fixture.problems[0]),
    /^cannot listen for other servers on 10\.0\.0\.1:2888: .* Stop what listens there/,
  );
  await blockingListener.close();
  await fixture.settle(1000);
  await fixture.clock.runUntil(fixture.dialAsLearner(2, first));
  assert.equal(fixture.streams.length, 2);
  await listener.close();
  await assert.rejects(fixture.clock.runUntil(fixture.dialAsLearner(2, first)), /ECONNREFUSED/);
});

test("the quorum port paces its input", async (t) => {
  const fixture = new QuorumPortFixture();
  const network = fixture.network.host(hostOf(1));
  const { mock } = t.mock.method(network, "listen");
  await fixture.listenAsLeader(1, { network });
  assert.notEqual(mock.calls[0]?.arguments[0].pacedChunkBytes, undefined);
});
