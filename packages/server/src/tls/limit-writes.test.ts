import assert from "node:assert/strict";
import { once } from "node:events";
import { Writable } from "node:stream";
import { test } from "node:test";
import { limitWrites } from "./limit-writes.ts";

/** Like a socket, it accepts strings, and completes a write later. `onPart` returns the outcome of each write. */
function openStream(onPart: (stream: Writable) => Error | null = () => null) {
  const parts: string[] = [];
  const stream: Writable = new Writable({
    decodeStrings: false,
    writev(writes, callback) {
      parts.push(Buffer.concat(writes.map(({ chunk }) => Buffer.from(chunk))).toString("latin1"));
      setImmediate(() => callback(onPart(stream)));
    },
  });
  limitWrites(stream, () => 4);
  return { parts, stream };
}

const CASES: [title: string, writes: (string | Buffer)[], parts: string[]][] = [
  ["a write of the largest size is passed on", ["1234"], ["1234"]],
  ["a larger write is split", [Buffer.from("123456789")], ["1234", "5678", "9"]],
  ["a string is split by its bytes", ["abc\u00e9d"], ["abc\xc3", "\xa9d"]],
  ["queued writes are merged into full parts", ["1", Buffer.from("234567"), "", "8"], ["1234", "5678"]],
  ["empty writes are skipped", ["", Buffer.alloc(0)], []],
];

for (const [title, writes, expected] of CASES) {
  test(title, async () => {
    const { parts, stream } = openStream();
    stream.cork();
    for (const chunk of writes) stream.write(chunk);
    await once(stream.end(), "finish");
    assert.deepEqual(parts, expected);
  });
}

for (const [event, onPart] of [
  ["an error", () => new Error("reset")],
  ["the stream is destroyed", (stream: Writable) => stream.destroy().errored],
] as const) {
  test(`no further part is written after ${event}`, async () => {
    const { parts, stream } = openStream(onPart);
    await new Promise((resolve) => stream.on("error", () => {}).write("123456789", resolve));
    assert.deepEqual(parts, ["1234"]);
  });
}
