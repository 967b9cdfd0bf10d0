import assert from "node:assert/strict";
import { test } from "node:test";
import { BufferPool, MIN_POOLED_BYTES } from "./buffer-pool.ts";
import { FrameBuffer } from "./frame-buffer.ts";
import { Writer } from "./writer.ts";

test("a released buffer is reused for a request of the same or a slightly smaller size", () => {
  const pool = new BufferPool(1 << 20);
  const memory = pool.acquire(100_000);
  pool.release(memory);
  assert.equal(pool.bytes, memory.length);
  assert.notEqual(pool.acquire(50_000), memory);
  assert.equal(pool.acquire(99_000), memory);
  assert.equal(pool.bytes, 0);
  assert.notEqual(pool.acquire(99_000), memory, "a buffer in use must not be returned again");
});

test("rounding a request up to a size class wastes at most an eighth", () => {
  const pool = new BufferPool(0);
  for (let bytes = 1; bytes < 40_000_000; bytes = Math.ceil(bytes * 1.01)) {
    const { length } = pool.acquire(bytes);
    assert.ok(length >= bytes && length <= bytes * 1.125, `${length} for ${bytes}`);
  }
});

test("a buffer is not pooled if it is too small, does not match a size class or would exceed the limit", () => {
  const pool = new BufferPool(50_000);
  for (const size of [MIN_POOLED_BYTES - 1, MIN_POOLED_BYTES + 1, 65_536]) pool.release(new Uint8Array(size));
  assert.equal(pool.bytes, 0);
  for (let i = 0; i < 9; i++) pool.release(new Uint8Array(16_384));
  assert.equal(pool.bytes, 3 * 16_384);
});

test("a pool with a lower minimum size reuses small buffers", () => {
  const pool = new BufferPool(1 << 20, undefined, 16);
  for (let bytes = 16; bytes <= MIN_POOLED_BYTES; bytes++) {
    const memory = pool.acquire(bytes);
    assert.ok(memory.length >= bytes && memory.length <= bytes * 1.125, `${memory.length} for ${bytes}`);
    pool.release(memory);
    assert.equal(pool.acquire(bytes), memory);
  }
});

test("the limit bounds the number of small buffers, and leaves the others to the garbage collector", () => {
  const pool = new BufferPool(6 * MIN_POOLED_BYTES, () => assert.fail("a small buffer was freed"), 16);
  const buffers = Array.from({ length: 10 }, () => pool.acquire(16));
  for (const memory of buffers) pool.release(memory);
  assert.equal(buffers.filter(() => buffers.includes(pool.acquire(16))).length, 3);
  assert.equal(pool.bytes, 0);
});

test("idle small buffers leave half of the limit to large ones", () => {
  const pool = new BufferPool(1 << 20, () => assert.fail("a large buffer was freed"), 16);
  const small = Array.from({ length: 1000 }, () => pool.acquire(64));
  for (const memory of small) pool.release(memory);
  const large = pool.acquire(1 << 19);
  pool.release(large);
  assert.equal(pool.acquire(1 << 19), large);
});

for (const burstBytes of [32, 65_536]) {
  test(`a pool that buffers of ${burstBytes} bytes have filled goes on reusing small buffers of two other sizes`, () => {
    const pool = new BufferPool(1 << 20, undefined, 16);
    const useBoth = (): Uint8Array[] => {
      const buffers = [pool.acquire(64), pool.acquire(1024)];
      for (const memory of buffers) pool.release(memory);
      return buffers;
    };
    useBoth();
    const inUse = [pool.acquire(64), pool.acquire(1024)];
    for (const memory of Array.from({ length: 1000 }, () => pool.acquire(burstBytes))) pool.release(memory);
    for (const memory of inUse) pool.release(memory);
    assert.ok(useBoth().every((memory) => inUse.includes(memory)));
    assert.ok(pool.bytes <= 1 << 20);
  });
}

test("a full pool frees only as many buffers of another size as a large buffer needs", () => {
  const freed: number[] = [];
  const pool = new BufferPool(1 << 20, (memory) => freed.push(memory.length));
  for (const memory of Array.from({ length: 16 }, () => pool.acquire(65_536))) pool.release(memory);
  const large = pool.acquire(131_072);
  pool.release(large);
  assert.deepEqual(freed, [65_536, 65_536]);
  assert.ok(pool.acquire(131_072) === large);

  pool.release(pool.acquire(2 << 20));
  assert.deepEqual(freed.slice(2), [2 << 20], "a buffer that can never fit evicts nothing");
});

test("two sizes that are in use evict the idle buffers of a burst, not each other", () => {
  let freedCount = 0;
  const pool = new BufferPool(1 << 20, () => freedCount++);
  const use = (count: number, bytes: number): void => {
    for (const memory of Array.from({ length: count }, () => pool.acquire(bytes))) pool.release(memory);
  };
  const useBoth = (): void => {
    use(40, 8192);
    use(20, 16_384);
  };
  useBoth();
  use(10, 65_536);
  for (let round = 0; round < 10; round++) useBoth();
  freedCount = 0;
  useBoth();
  assert.equal(freedCount, 0);
});

test("a buffer that exceeds the limit is freed, including that of an incomplete frame", () => {
  const freed: number[] = [];
  const pool = new BufferPool(50_000, (memory) => freed.push(memory.length));
  const frames = new FrameBuffer(1 << 20, undefined, pool);
  frames.append(Uint8Array.of(0, 1, 0, 0));
  frames.keep();
  frames.append(new Uint8Array(60_000));
  frames.clear();
  assert.equal(frames.pending, 0);
  assert.deepEqual(freed, [61_440]);
  assert.equal(pool.bytes, 0);
});

test("fragmented frames share pooled buffers without corrupting each other", () => {
  const pool = new BufferPool(1 << 20);
  const streams = Array.from({ length: 3 }, (_, id) => ({ id, frames: new FrameBuffer(1 << 20, undefined, pool) }));
  const frame = (id: number, round: number) => new Uint8Array(20_000 + 1000 * id).fill(16 * id + round + 1);
  const receivedIds: number[] = [];
  for (let round = 0; round < 8; round++) {
    const encodedFrames = streams.map(({ id }) => {
      const payload = frame(id, round);
      return Buffer.concat([Buffer.from([0, 0, payload.length >> 8, payload.length]), payload]);
    });
    for (let at = 0; at < 30_000; at += 3000) {
      for (const { id, frames } of streams) {
        const borrowed = Uint8Array.from((encodedFrames[id] as Buffer).subarray(at, at + 3000));
        frames.append(borrowed);
        for (; frames.next(); receivedIds.push(id)) {
          assert.deepEqual(new Uint8Array(frames.bytes.slice(frames.start, frames.end)), frame(id, round));
        }
        frames.keep();
        borrowed.fill(0xa5);
      }
    }
  }
  assert.equal(receivedIds.length, 3 * 8);
  assert.ok(pool.bytes < 250_000, `${pool.bytes} bytes for three frames at a time`);
});

test("a growing writer acquires buffers from the pool and releases the ones it outgrows", () => {
  const pool = new BufferPool(1 << 20);
  const writeInts = (writer: Writer) => {
    for (let i = 0; i < 20_000; i++) writer.int(i);
    return writer.written();
  };
  const first = writeInts(new Writer(16, 0, pool));
  const pooledBytes = pool.bytes;
  assert.ok(pooledBytes > 0);
  const second = writeInts(new Writer(16, 0, pool));
  assert.deepEqual(second, first);
  assert.notEqual(second.buffer, first.buffer);
  assert.equal(pool.bytes, pooledBytes, "every buffer but the last must come from the pool");
});

test("prepended frames precede the unconsumed bytes, however those arrived, and the current frame stays valid", () => {
  const stream = Uint8Array.of(0, 0, 0, 2, 1, 1, 0, 0, 0, 3, 2, 2, 2, 0, 0, 0, 1, 3);
  for (let split = 0; split <= 6; split++) {
    for (let arrived = 6; arrived <= stream.length; arrived++) {
      const pool = new BufferPool(1 << 20, undefined, 16);
      const frames = new FrameBuffer(64, undefined, pool);
      frames.append(stream.slice(0, split));
      frames.keep();
      frames.append(stream.slice(split, arrived));
      assert.ok(frames.next());
      const idleBytes = pool.bytes;
      frames.prepend([Uint8Array.of(9), frames.bytes.subarray(frames.start, frames.end)]);
      assert.equal(pool.bytes, idleBytes);
      frames.append(stream.slice(arrived));
      const payloads: number[][] = [];
      while (frames.next()) payloads.push([...frames.bytes.subarray(frames.start, frames.end)]);
      assert.deepEqual(payloads, [[9], [1, 1], [2, 2, 2], [3]]);
    }
  }
});
