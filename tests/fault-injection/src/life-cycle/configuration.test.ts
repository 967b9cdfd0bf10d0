import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "@vivarium/core/runtime";
import { drawConfiguration } from "./configuration.ts";

test("any four consecutive seeds enable port unification, quorum TLS, quorum SASL and an I/O thread", () => {
  for (let first = 1; first <= 100; first++) {
    const drawn = [0, 1, 2, 3].map((offset) => drawConfiguration(first + offset, new SeededRandom(first + offset)));
    const features = [
      drawn.some(({ clients }) => clients === "unified"),
      drawn.some(({ peers }) => peers !== "plain"),
      drawn.some(({ quorumSasl }) => quorumSasl === "required"),
      drawn.some(({ ioThreads }) => ioThreads > 0),
    ];
    assert.deepEqual(features, [true, true, true, true], `from seed ${first}`);
  }
});
