import assert from "node:assert/strict";
import { test } from "node:test";
import { OutageMeter } from "./outage-meter.ts";

const cases: [title: string, acksBeforeFault: number[], laterAcks: number[], outageMs: number][] = [
  ["excludes the time before the first write", [], [5000, 5002], 2],
  ["excludes the time in which writes continue", [5000], [5100, 5200, 5300], 100],
  ["excludes an earlier outage", [5000, 5900], [5903], 3],
  ["begins at the last write before the fault", [5000], [5250, 5252], 250],
  ["is not ended by a reply that was in flight", [5000], [5001, 5251], 250],
];
for (const [title, acksBeforeFault, laterAcks, outageMs] of cases) {
  test(`an outage ${title}`, () => {
    const meter = new OutageMeter();
    for (const atMs of acksBeforeFault) meter.onAck(atMs);
    meter.reset();
    for (const atMs of laterAcks) meter.onAck(atMs);
    assert.equal(meter.longestGapMs, outageMs);
  });
}
