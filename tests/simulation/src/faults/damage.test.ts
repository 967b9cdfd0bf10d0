import assert from "node:assert/strict";
import { test } from "node:test";
import { adler32, WATERMARK_FILE } from "@vivarium/server/internal/storage";
import { leavesPlausibleEpoch } from "./damage.ts";

const DIRECTORY = "/data/version-2";

for (const [name, recorded, damaged, isPlausible] of [
  ["currentEpoch", 5, "7", true],
  ["currentEpoch", 4, "4", true],
  ["acceptedEpoch", 4, "4", true],
  ["currentEpoch", 5, "4", false],
  ["currentEpoch", 4, "1", false],
  ["currentEpoch", 0, "%", false],
  ["currentEpoch", 0, "", false],
  ["currentEpoch", 0, null, false],
  ["commitPoint", 0, "7", false],
] as const) {
  const outcome = isPlausible ? "is not injected" : "must be detected";
  test(`${name} that changes from 5 to ${JSON.stringify(damaged)} under a watermark of epoch ${recorded} ${outcome}`, async () => {
    const path = `${DIRECTORY}/${name}`;
    const line = JSON.stringify({ format: 1, acceptedEpoch: recorded, currentEpoch: recorded });
    const files = new Map([
      [path, Buffer.from("5")],
      [`${DIRECTORY}/${WATERMARK_FILE}`, Buffer.from(`${line}\n${adler32(Buffer.from(line)).toString(16)}\n`)],
    ]);
    const content = damaged === null ? null : Buffer.from(damaged);
    assert.equal(await leavesPlausibleEpoch({ path, content, description: "" }, files), isPlausible);
  });
}
