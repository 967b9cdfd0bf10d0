/** Tests packet parsing with captured Apache traffic in any chunk size, and the early rejection of malformed input. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode, Writer } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  quorumPacketName,
} from "@vivarium/core/protocol";
import { PacketReader } from "./packet-reader.ts";
import { capturedQuorums, concatBytes, sentBy, splitIntoChunks } from "./testing/capture.ts";

const LIMIT = 4096;

for (const size of [1, 3, 17, 1_000_000]) {
  test(`parses captured Apache packets in chunks of ${size} bytes`, () => {
    let count = 0;
    for (const connection of capturedQuorums) {
      for (const from of [connection.dialer, connection.acceptor]) {
        const expected = sentBy(connection, from).filter(({ kind }) => kind !== "snapshot");
        const reader = new PacketReader(LIMIT);
        const packets: { kind: string; zxid: string; hex: string }[] = [];
        for (const chunk of splitIntoChunks(concatBytes(expected.map(({ bytes }) => bytes)), size)) {
          const borrowed = Uint8Array.from(chunk);
          reader.append(borrowed);
          for (let packet = reader.next(); packet !== undefined; packet = reader.next()) {
            const hex = Buffer.from(encode(QuorumPacket, packet)).toString("hex");
            packets.push({ kind: quorumPacketName(packet.type), zxid: String(packet.zxid), hex });
          }
          reader.keep();
          borrowed.fill(0xa5);
        }
        assert.deepEqual(
          packets,
          expected.map(({ kind, hex, value }) => ({ kind, zxid: value?.["zxid"], hex })),
        );
        count += packets.length;
      }
    }
    assert.ok(count > 300, `only ${count} packets in the capture`);
  });
}

/** Builds the start of a packet: type, zxid, then the given ints. */
function packetPrefix(type: number, ...ints: number[]): Uint8Array {
  const writer = new Writer();
  writer.int(type);
  writer.number(1);
  for (const value of ints) writer.int(value);
  return writer.copy();
}

const malformed: [what: string, bytes: Uint8Array, problem: RegExp][] = [
  ["type 0", packetPrefix(0), /^unknown packet type 0$/],
  ["a type after the last", packetPrefix(20), /^unknown packet type 20$/],
  ["a client connect request", Uint8Array.of(0, 0, 0, 45, 0, 0), /^unknown packet type 45$/],
  ["TLS", Uint8Array.of(0x16, 3, 1, 2, 0), /appears to use TLS/],
  ["SASL", Uint8Array.of(0x5f, 0x24, 0x35, 0x01), /appears to use quorum SASL/],
  ["an HTTP request", Buffer.from("GET / HTTP/1.1"), /^unknown packet type 1195725856$/],
  ["data of a negative length", packetPrefix(5, -2), /invalid length field -2/],
  ["more data than accepted", packetPrefix(2, LIMIT + 1), /a packet of 4097 bytes exceeds the limit of 4096/],
  ["the maximum int as a length", packetPrefix(2, 0x7fff_ffff), /a packet of 2147483647 bytes/],
  ["a negative count of identities", packetPrefix(1, -1, -2), /with -2 identities/],
  ["a PING with too many identities", packetPrefix(5, -1, 1001), /with 1001 identities/],
  ["a scheme of a negative length", packetPrefix(1, -1, 1, -5), /invalid length field -5/],
  ["a PING whose identities together are too long", packetPrefix(5, -1, 2, -1, LIMIT), /a packet of \d+ bytes/],
  ["a negative length among skipped identities", packetPrefix(1, -1, 1001, -5), /invalid length field -5/],
  ["a zxid beyond the safe integer range", Uint8Array.of(0, 0, 0, 4, 0x40, ...Array(15).fill(0)), /beyond 2\^53/],
];
for (const [description, bytes, problem] of malformed) {
  test(`${description} is refused`, () => {
    const reader = new PacketReader(LIMIT);
    reader.append(bytes);
    assert.throws(() => reader.next(), { name: "ProtocolError", message: problem });
  });
}

test("a packet of the maximum size is accepted, and memory is allocated only as its bytes arrive", () => {
  const packet = quorumPacket(QuorumPacketType.PROPOSAL, 7, new Uint8Array(LIMIT - 20).fill(3));
  const reader = new PacketReader(LIMIT);
  const [first, ...rest] = splitIntoChunks(encode(QuorumPacket, packet), 20);
  reader.append(first as Uint8Array);
  assert.equal(reader.next(), undefined);
  assert.equal(reader.reader.bytes.length, 20);
  for (const chunk of rest) {
    reader.append(chunk);
    const read = reader.next();
    if (chunk === rest.at(-1)) assert.deepEqual(read, packet);
    else assert.equal(read, undefined);
  }
});

const excessive = {
  "too many": Array.from({ length: 1001 }, (_, index) => ({ scheme: "digest", id: `user${index}` })),
  "too long": [{ scheme: "digest", id: "u".repeat(3 * LIMIT) }],
};
for (const [description, authinfo] of Object.entries(excessive)) {
  for (const size of [1, 7, 1000, 1_000_000]) {
    test(`a REQUEST's identities that are ${description} are skipped in chunks of ${size} bytes, without being buffered`, () => {
      const request = quorumPacket(QuorumPacketType.REQUEST, -1, Uint8Array.of(1, 2, 3));
      const ping = quorumPacket(QuorumPacketType.PING, 7);
      const bytes = concatBytes([{ ...request, authinfo }, ping].map((packet) => encode(QuorumPacket, packet)));
      const reader = new PacketReader(LIMIT);
      const packets: BorrowedPacket[] = [];
      for (const chunk of splitIntoChunks(bytes, size)) {
        const borrowed = Uint8Array.from(chunk);
        reader.append(borrowed);
        for (let packet = reader.next(); packet !== undefined; packet = reader.next()) packets.push(packet);
        reader.keep();
        borrowed.fill(0xa5);
        assert.ok(reader.heldBytes < LIMIT, `${reader.heldBytes} bytes are held`);
      }
      assert.deepEqual(packets, [{ ...request, authinfo: [] }, ping]);
    });
  }
}
