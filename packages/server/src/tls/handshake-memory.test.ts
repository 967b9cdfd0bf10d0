import assert from "node:assert/strict";
import { test } from "node:test";
import { HandshakeMemory } from "./handshake-memory.ts";

/** The address of each handshake, and its size in KiB. Of each, 3 KiB are free. */
const CASES: [title: string, handshakes: string, evicted: number[]][] = [
  ["nothing at the limit", "a8 b8", []],
  ["no ordinary handshake", "a3 a3 a3 a3 a3 b13", []],
  ["the oldest handshake of the address that has the most", "a7 b6 b7", [1]],
  ["a new handshake that is the largest", "a4 b13", [1]],
  ["as many as necessary", "a4 a4 a4 a4 a4 a4 b7 c7", [0, 1, 2, 6]],
];

for (const [title, handshakes, expected] of CASES) {
  test(`a limit of 10 KiB evicts ${title}`, () => {
    const memory = new HandshakeMemory(10 << 10);
    const evicted: number[] = [];
    for (const [index, text] of handshakes.split(" ").entries()) {
      memory.set({ address: text.slice(0, 1), evict: () => evicted.push(index) }, Number(text.slice(1)) << 10);
    }
    assert.deepEqual(evicted, expected);
  });
}
