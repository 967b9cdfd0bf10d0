/** The compiler checks these tests: the build fails if a line below `@ts-expect-error` compiles. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type BorrowedFrames,
  BorrowedReader,
  bufferView,
  copyOf,
  encode,
  FrameBuffer,
  Reader,
  record,
  vector,
} from "@vivarium/core/jute";
import {
  copyOfPacket,
  OpCode,
  QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  readTxn,
  SetDataRequest,
} from "@vivarium/core/protocol";
import { PacketReader } from "../quorum-transport/index.ts";
import { EntryMemory, readWriteOp } from "../tree/index.ts";

const DATA = Uint8Array.of(1, 2, 3);
const REUSED = Uint8Array.of(0, 0, 0);

test("a frame, and any part of it, can be kept only as a copy", () => {
  const chunk = Uint8Array.of(0, 0, 0, DATA.length, ...DATA);
  const frames: BorrowedFrames = new FrameBuffer(100);
  frames.append(chunk);
  assert.ok(frames.next());
  const { bytes, start, end } = frames;
  // @ts-expect-error: the frame is borrowed.
  const whole: Uint8Array = bytes;
  // @ts-expect-error: so is a part of it.
  const part: Uint8Array = bytes.subarray(start, end);
  // @ts-expect-error: its memory is not exposed.
  const memory = bytes.buffer;
  // @ts-expect-error: a Reader would return views that may be kept.
  new Reader(bytes);
  const copy: Uint8Array = copyOf(bytes, start, end);
  chunk.fill(0);
  assert.equal(whole.buffer, memory);
  assert.deepEqual([part, copy], [REUSED, DATA]);
});

test("the data of a write can be kept only as a copy", () => {
  const body = encode(SetDataRequest, { path: "/a", data: DATA, version: -1 });
  // @ts-expect-error: the data is a view of the record.
  const view: Uint8Array | null = readWriteOp(OpCode.setData, new BorrowedReader(body)).data;
  const copy: Uint8Array | null = SetDataRequest.read(new BorrowedReader(body)).data;
  // @ts-expect-error: a transaction would keep a view of the record.
  assert.throws(() => readTxn(new BorrowedReader(body)));
  body.fill(0);
  assert.deepEqual([view, copy], [REUSED, DATA]);
});

test("views in nested records and vectors are borrowed", () => {
  const Nested = record({ inner: record({ data: bufferView }), list: vector(bufferView) });
  const bytes = encode(Nested, { inner: { data: DATA }, list: [DATA] });
  const { inner, list } = Nested.read(new BorrowedReader(bytes));
  // @ts-expect-error: a view in a record.
  const data: Uint8Array | null = inner.data;
  // @ts-expect-error: views in a vector.
  const items: (Uint8Array | null)[] = list;
  bytes.fill(0);
  assert.deepEqual([data, ...items], [REUSED, REUSED]);
});

test("a received packet can be kept only as a copy or as a log entry", () => {
  const chunk = encode(QuorumPacket, quorumPacket(QuorumPacketType.PROPOSAL, 1, DATA));
  const reader = new PacketReader(100);
  reader.append(chunk);
  const packet = reader.next();
  assert.ok(packet?.data);
  const queue: QuorumPacket[] = [];
  // @ts-expect-error: the packet is borrowed.
  queue.push(packet);
  // @ts-expect-error: so is the packet that the codec reads from borrowed bytes.
  queue.push(QuorumPacket.read(new BorrowedReader(chunk)));
  queue.push(copyOfPacket(packet));
  const entry: Uint8Array = new EntryMemory().keep(packet.data, packet.zxid);
  chunk.fill(0);
  assert.deepEqual([...queue.map(({ data }) => data), entry], [REUSED, REUSED, DATA, DATA]);
});
