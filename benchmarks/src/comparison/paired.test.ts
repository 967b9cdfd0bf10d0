import assert from "node:assert/strict";
import { test } from "node:test";
import { pairedRatio } from "./paired.ts";

const machines = [
  { name: "a steady machine", speedAt: () => 1 },
  { name: "a machine that keeps slowing down", speedAt: (step: number) => 0.9 ** step },
  { name: "a machine that stalls once", speedAt: (step: number) => (step === 5 ? 0.01 : 1) },
];

for (const { name, speedAt } of machines) {
  test(`paired measurements find a difference of 5% on ${name}`, async () => {
    let step = 0;
    const ratio = await pairedRatio([105, 100], async (rate) => {
      const ops_s = rate * speedAt(step++);
      return { ops_s, cpu_us: 1 / ops_s };
    });
    assert.ok(Math.abs(ratio.ops_s - 1.05) < 0.01, `throughput ratio ${ratio.ops_s}`);
    assert.ok(Math.abs(ratio.cpu_us - 1 / 1.05) < 0.01, `CPU time ratio ${ratio.cpu_us}`);
  });
}
