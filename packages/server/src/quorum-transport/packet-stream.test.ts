/** Tests a leader-learner connection: ordering, read timeouts, backpressure, snapshots and closing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type BorrowedBytes, encode, type Infer } from "@vivarium/core/jute";
import { QuorumPacket, QuorumPacketType, quorumPacket, quorumPacketName } from "@vivarium/core/protocol";
import { PacketReader } from "./packet-reader.ts";
import type { PacketStream } from "./packet-stream.ts";
import { snapshotStream } from "./snapshot-stream.ts";
import { capturedQuorums, concatBytes, sentBy, splitIntoChunks } from "./testing/capture.ts";
import { InMemorySnapshot } from "./testing/in-memory-snapshot.ts";
import { type RawEndpoint, TransportFixture } from "./testing/transport-fixture.ts";

type Packet = Infer<typeof QuorumPacket>;
const packet = (name: keyof typeof QuorumPacketType, zxid = 0, data: Uint8Array | null = null): Packet =>
  quorumPacket(QuorumPacketType[name], zxid, data);
const bytesOf = (...packets: Packet[]): Uint8Array => concatBytes(packets.map((item) => encode(QuorumPacket, item)));
const slicesOf = (state: InMemorySnapshot): Uint8Array[] =>
  Array.from(snapshotStream(state.source()), (slice) => slice.slice());

/** Records a stream's events as strings, in order. */
function recordEvents(stream: PacketStream): string[] {
  const events: string[] = [];
  stream.onPacket = ({ type, zxid }) => events.push(`${quorumPacketName(type)} ${zxid}`);
  stream.onClose = (reason) => events.push(`closed: ${reason}`);
  return events;
}

/** Returns the type and zxid of each packet that a raw endpoint has received. */
function received({ chunks }: RawEndpoint): string[] {
  const reader = new PacketReader(1 << 24);
  const names: string[] = [];
  for (const chunk of chunks) reader.append(chunk);
  for (let item = reader.next(); item !== undefined; item = reader.next()) {
    names.push(`${quorumPacketName(item.type)} ${item.zxid}`);
  }
  return names;
}

test("packets sent in one event-loop turn are batched into one write, in order", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  for (let zxid = 1; zxid <= 100; zxid++) stream.send(packet("PROPOSAL", zxid, new Uint8Array(10)));
  assert.equal(raw.chunks.length, 0);
  await fixture.settle();
  assert.equal(raw.chunks.length, 1);
  stream.send(packet("COMMIT", 1));
  stream.flush();
  stream.send(packet("COMMIT", 2));
  await fixture.settle();
  assert.equal(raw.chunks.length, 3);
  assert.deepEqual(received(raw).slice(99), ["PROPOSAL 100", "COMMIT 1", "COMMIT 2"]);
});

const proposals = (count: number, bytes: number): Packet[] =>
  Array.from({ length: count }, (_, i) => packet("PROPOSAL", i + 1, new Uint8Array(bytes)));

for (const { title, packets, expected } of [
  {
    title: "a packet of another type",
    packets: [...proposals(2, 10), packet("COMMIT", 2), packet("PROPOSAL", 3), packet("INFORM", 4)],
    expected: ["batch of 2", "COMMIT 2", "batch of 1", "batch of 1"],
  },
  { title: "64 packets", packets: proposals(65, 10), expected: ["batch of 64", "batch of 1"] },
  { title: "16 KiB of data", packets: proposals(3, 8192), expected: ["batch of 2", "batch of 1"] },
]) {
  test(`a batch of received packets ends at ${title}`, async () => {
    const fixture = new TransportFixture();
    const { stream, raw } = await fixture.stream();
    const events = recordEvents(stream);
    stream.batching = {
      types: [QuorumPacketType.PROPOSAL, QuorumPacketType.INFORM],
      onBatch: ({ length }) => events.push(`batch of ${length}`),
    };
    raw.connection.write(bytesOf(...packets));
    await fixture.settle();
    assert.deepEqual(events, expected);
    assert.equal(stream.packetsReceived, packets.length);
  });
}

for (const size of [1, 1000]) {
  test(`reads a captured Apache sync, including its snapshot, in chunks of ${size} bytes`, async () => {
    const scene = "SNAP: a follower lost its disk";
    const connection = capturedQuorums.find((item) => item.scene === scene);
    assert.ok(connection);
    const messages = sentBy(connection, connection.acceptor);
    const fixture = new TransportFixture();
    const { stream, raw } = await fixture.stream();
    const events = recordEvents(stream);
    const state = new InMemorySnapshot();
    const { onPacket } = stream;
    stream.onPacket = (item) => {
      onPacket(item);
      if (item.type !== QuorumPacketType.SNAP) return;
      stream.receiveSnapshot(state).then(() => events.push("snapshot"), assert.fail);
    };
    for (const chunk of splitIntoChunks(concatBytes(messages.map(({ bytes }) => bytes)), size))
      raw.connection.write(chunk);
    await fixture.settle();
    assert.deepEqual(
      events.map((item) => item.split(" ")[0]),
      messages.map(({ kind }) => kind),
    );
    assert.deepEqual(
      state.nodes.map(({ path }) => path),
      messages.find(({ kind }) => kind === "snapshot")?.value?.["paths"],
    );
  });
}

test("after SNAP, reading stops without a timeout until receiveSnapshot is called", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  stream.setReadTimeout(100);
  const state = InMemorySnapshot.filled(3, 10);
  raw.connection.write(concatBytes([bytesOf(packet("SNAP", 7)), ...slicesOf(state), bytesOf(packet("NEWLEADER", 8))]));
  await fixture.settle(5000);
  assert.deepEqual(events, ["SNAP 7"]);
  const copy = new InMemorySnapshot();
  const done = stream.receiveSnapshot(copy).then(() => events.push("received"));
  await fixture.settle();
  await done;
  assert.deepEqual(events, ["SNAP 7", "received", "NEWLEADER 8"]);
  assert.deepEqual(copy.nodes, state.nodes);
  await assert.rejects(stream.receiveSnapshot(copy), /no snapshot is expected/);
});

test("packets sent during a snapshot follow it, and little is buffered for a slow learner", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const state = InMemorySnapshot.filled(200, 10_000);
  raw.connection.pause();
  stream.send(packet("SNAP", 7));
  let isSent = false;
  const sent = stream.sendSnapshot(state.source()).then(() => {
    isSent = true;
  });
  stream.send(packet("NEWLEADER", 8));
  await fixture.settle(1000);
  assert.equal(isSent, false);
  assert.ok(stream.queuedBytes < 200_000, `${stream.queuedBytes} bytes are queued`);
  raw.connection.resume();
  await fixture.settle();
  await sent;
  assert.equal(state.isClosed, true);
  const expected = [bytesOf(packet("SNAP", 7)), ...slicesOf(state), bytesOf(packet("NEWLEADER", 8))];
  assert.deepEqual(concatBytes(raw.chunks), concatBytes(expected));
  assert.ok(raw.chunks.length > 20, "in slices");
});

test("a snapshot is aborted and its source closed when the learner disconnects", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  const state = InMemorySnapshot.filled(200, 10_000);
  raw.connection.pause();
  const sent = assert.rejects(stream.sendSnapshot(state.source()), /ECONNRESET/);
  await fixture.settle(10);
  await assert.rejects(stream.sendSnapshot(InMemorySnapshot.filled(1, 1).source()), /being sent already/);
  raw.connection.destroy();
  await fixture.settle();
  await sent;
  assert.equal(state.isClosed, true);
  assert.equal(events.length, 1);
});

test("a malformed snapshot closes the connection and rejects receiveSnapshot", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  raw.connection.write(concatBytes([bytesOf(packet("SNAP", 7)), Uint8Array.of(255, 0, 0, 0)]));
  await fixture.settle();
  const reading = assert.rejects(stream.receiveSnapshot(new InMemorySnapshot()), /invalid count of sessions: -\d+/);
  await fixture.settle();
  await reading;
  assert.match(events.at(-1) ?? "", /^closed: invalid count of/);
  assert.deepEqual(fixture.warnings, ["closed the connection of a server"]);
});

test("a malformed packet closes the connection with one warning, and only earlier packets are delivered", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  stream.name = "server 2 at 10.0.0.2:40112";
  raw.connection.write(concatBytes([bytesOf(packet("ACK", 1)), Uint8Array.of(0, 0, 1, 0), bytesOf(packet("ACK", 2))]));
  raw.connection.write(bytesOf(packet("ACK", 3)));
  await fixture.settle();
  assert.deepEqual(events, ["ACK 1", "closed: unknown packet type 256"]);
  const warnings = fixture.logs.records.filter(({ level }) => level === "warn");
  assert.deepEqual(
    warnings.map(({ fields }) => fields),
    [{ peer: "server 2 at 10.0.0.2:40112", problem: "unknown packet type 256" }],
  );
  assert.equal(raw.isClosed, true);
});

test("the read timeout closes the connection, and restarts on each packet and after a pause", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  stream.setReadTimeout(1000);
  for (let i = 0; i < 5; i++) {
    await fixture.settle(900);
    raw.connection.write(bytesOf(packet("PING", i)));
    await fixture.settle(0);
  }
  stream.pause();
  await fixture.settle(5000);
  stream.unpause();
  await fixture.settle(999);
  assert.equal(events.length, 5);
  stream.setReadTimeout(300);
  await fixture.settle(299);
  assert.equal(events.length, 5);
  await fixture.settle(2);
  assert.deepEqual(events.slice(5), ["closed: nothing was received for 300 ms"]);
});

test("a long step just before the check of the read timeout does not count as the peer's silence", async () => {
  const fixture = new TransportFixture();
  const { clock } = fixture;
  const virtualMs = clock.monotonicMs.bind(clock);
  let busyMs = 0;
  clock.monotonicMs = () => virtualMs() + busyMs;
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  stream.setReadTimeout(1000);
  // This runs after the stream's timer and before its deferred check.
  clock.setTimer(1000, () => {
    busyMs = 5000;
    clock.defer(() => raw.connection.write(bytesOf(packet("PING", 2))));
  });
  await fixture.settle(900);
  raw.connection.write(bytesOf(packet("COMMIT", 1)));
  await fixture.settle(100);
  assert.deepEqual([events, stream.closeReason], [["COMMIT 1", "PING 2"], null]);
  await fixture.settle(1000);
  assert.equal(stream.closeReason, "nothing was received for 1000 ms");
});

test("a paused stream delivers no packets, and delivers them in order when unpaused", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events: string[] = [];
  stream.onPacket = ({ zxid }) => {
    events.push(String(zxid));
    if (zxid === 2) stream.pause();
  };
  raw.connection.write(bytesOf(packet("ACK", 1), packet("ACK", 2), packet("ACK", 3)));
  raw.connection.write(bytesOf(packet("ACK", 4)));
  await fixture.settle();
  assert.deepEqual(events, ["1", "2"]);
  stream.unpause();
  await fixture.settle();
  assert.deepEqual(events, ["1", "2", "3", "4"]);
});

test("a peer that does not read is disconnected when the send queue is full", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream({ maxQueuedBytes: 500_000 });
  const events = recordEvents(stream);
  raw.connection.pause();
  for (let zxid = 1; zxid <= 100 && stream.closeReason === null; zxid++) {
    stream.send(packet("PROPOSAL", zxid, new Uint8Array(10_000)));
    await fixture.settle();
  }
  assert.match(stream.closeReason ?? "", /^the peer is not reading: 5\d{5} bytes are queued$/);
  assert.deepEqual(events, []);
  await fixture.settle(1000);
  assert.equal(events.length, 1);
  assert.equal(fixture.warnings.length, 1);
});

test("close flushes pending packets, and destroys the connection if the peer does not close it", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  raw.connection.onEnd = () => {};
  stream.send(packet("UPTODATE", -1));
  stream.close("done");
  stream.close("again");
  stream.send(packet("PING"));
  assert.deepEqual(events, []);
  raw.connection.write(bytesOf(packet("ACK", 1)));
  await fixture.settle(999);
  assert.deepEqual(received(raw), ["UPTODATE -1"]);
  assert.deepEqual(events, []);
  await fixture.settle(1);
  assert.deepEqual(events, ["closed: done"]);
  await assert.rejects(stream.sendSnapshot(InMemorySnapshot.filled(1, 1).source()), /closed/);
  await assert.rejects(stream.receiveSnapshot(new InMemorySnapshot()), /done/);
});

test("closing from within onPacket drops the later packets", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const events = recordEvents(stream);
  const { onPacket } = stream;
  stream.onPacket = (item) => {
    onPacket(item);
    stream.close("enough");
  };
  raw.connection.write(bytesOf(packet("ACK", 1), packet("ACK", 2)));
  await fixture.settle(2000);
  assert.deepEqual(events, ["ACK 1", "closed: enough"]);
});

test("a large packet is reassembled from many chunks", async () => {
  const fixture = new TransportFixture();
  const { stream, raw } = await fixture.stream();
  const data = new Uint8Array(1_000_000).fill(9);
  let receivedData: BorrowedBytes | null = null;
  stream.onPacket = (item) => {
    receivedData = item.data;
  };
  for (const chunk of splitIntoChunks(encode(QuorumPacket, packet("PROPOSAL", 1, data)), 1460))
    raw.connection.write(chunk);
  await fixture.settle();
  assert.deepEqual(receivedData, data);
});
