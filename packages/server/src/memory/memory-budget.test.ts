import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "./memory-budget.ts";

interface Holder {
  bytes: number;
  owner?: string;
  protectedBytes?: number;
  isProgressing?: boolean;
  isEstablished?: boolean;
  inTransitBytes?: number;
  newBytes?: number;
  isFixed?: boolean;
}

const CASES: [title: string, holders: Holder[], shed: number[]][] = [
  ["nothing if usage is exactly at the limit", [{ bytes: 60 }, { bytes: 40 }], []],
  ["the largest consumer, not the one that charged last", [{ bytes: 20 }, { bytes: 70 }, { bytes: 11 }], [1]],
  ["the oldest of equally large consumers", [{ bytes: 51 }, { bytes: 51 }], [0]],
  ["as many consumers as necessary", [{ bytes: 30 }, { bytes: 40 }, { bytes: 90, isFixed: true }], [1, 0]],
  [
    "a consumer of the owner that holds the most in total",
    [{ bytes: 45 }, { bytes: 20, owner: "a" }, { bytes: 40, owner: "a" }],
    [2],
  ],
  [
    "an owner's stalled consumer before its progressing one",
    [
      { bytes: 60, owner: "a", isProgressing: true },
      { bytes: 50, owner: "a" },
    ],
    [1],
  ],
  [
    "a progressing consumer that holds nearly everything",
    [
      { bytes: 2, owner: "a" },
      { bytes: 99, owner: "a", isProgressing: true },
    ],
    [1],
  ],
  ["a new owner before a larger, established one", [{ bytes: 70, isEstablished: true }, { bytes: 40 }], [1]],
  [
    "an owner's new consumer before its larger, established one",
    [
      { bytes: 70, owner: "a", isEstablished: true },
      { bytes: 40, owner: "a" },
    ],
    [1],
  ],
  [
    "an owner's small, new consumers before its progressing, established one, if they outweigh it together",
    [
      { bytes: 72, owner: "a", isProgressing: true, isEstablished: true },
      ...Array.from({ length: 3 }, () => ({ bytes: 10, owner: "a", isProgressing: true })),
    ],
    [1],
  ],
  [
    "an owner's progressing, established consumer that outweighs all its new ones",
    [
      { bytes: 85, owner: "a", isProgressing: true, isEstablished: true },
      ...Array.from({ length: 2 }, () => ({ bytes: 10, owner: "a", isProgressing: true })),
    ],
    [0],
  ],
  [
    "an owner's established consumer before dozens of its tiny, new ones",
    [
      { bytes: 40, owner: "a", isProgressing: true, isEstablished: true },
      ...Array.from({ length: 31 }, () => ({ bytes: 2, owner: "a", isProgressing: true })),
    ],
    [0],
  ],
  ["a small consumer before one whose output is in transit", [{ bytes: 90, inTransitBytes: 88 }, { bytes: 20 }], [1]],
  [
    "an owner's small consumer before its established one whose output is new",
    [
      { bytes: 90, newBytes: 88, owner: "a", isEstablished: true },
      { bytes: 20, owner: "a", isEstablished: true },
    ],
    [1],
  ],
  [
    "an owner's new consumer whose output is new before its small one",
    [
      { bytes: 90, newBytes: 88, owner: "a" },
      { bytes: 20, owner: "a" },
    ],
    [0],
  ],
  ["an owner whose output is new before a smaller one", [{ bytes: 90, newBytes: 88 }, { bytes: 20 }], [0]],
  ["output in transit if little else is held", [{ bytes: 100, inTransitBytes: 100 }, { bytes: 2 }], [0]],
  ["an established consumer that is far larger", [{ bytes: 90, isEstablished: true }, { bytes: 20 }], [0]],
  ["an unprotected consumer first", [{ bytes: 70, protectedBytes: 70 }, { bytes: 40 }], [1]],
  [
    "a protected consumer if no other is left",
    [
      { bytes: 70, protectedBytes: 70 },
      { bytes: 40, isFixed: true },
    ],
    [0],
  ],
  ["a protected consumer before a tiny one", [{ bytes: 5 }, { bytes: 99, protectedBytes: 99 }], [1]],
  [
    "no further consumer once those that can be shed hold at most a quarter of the limit",
    [{ bytes: 5 }, { bytes: 40 }, { bytes: 200, isFixed: true }, { bytes: 20 }],
    [1],
  ],
  ["never a consumer that cannot be shed", [{ bytes: 200, isFixed: true }], []],
];

for (const [title, holders, expected] of CASES) {
  test(`an exhausted budget sheds ${title}`, () => {
    const budget = new MemoryBudget(100);
    const shed: number[] = [];
    for (const [i, holder] of holders.entries()) {
      const { bytes, owner, protectedBytes, isFixed } = holder;
      const consumer = {
        kind: "clients",
        owner,
        protectedBytes,
        isProgressing: () => holder.isProgressing === true,
        inTransitBytes: () => holder.inTransitBytes ?? 0,
        newBytes: () => holder.newBytes ?? 0,
        isEstablished: () => holder.isEstablished === true,
      } as const;
      const isOpen = budget.open(isFixed ? consumer : { ...consumer, shed: () => shed.push(i) }).charge(bytes);
      assert.equal(isOpen, !shed.includes(i));
    }
    const leftBytes = holders.reduce((sum, { bytes }, i) => sum + (expected.includes(i) ? 0 : bytes), 0);
    assert.deepEqual(
      [
        shed,
        budget.shedCountOf("clients"),
        budget.usedBytes,
        budget.usedBytesOf("clients"),
        budget.usedBytesOf("admin"),
      ],
      [expected, expected.length, leftBytes, leftBytes, 0],
    );
  });
}

test("lowering the limit sheds a consumer, and its account ignores later calls", () => {
  const budget = new MemoryBudget();
  const account = budget.open({ kind: "gateway", shed() {} });
  account.charge(50);
  budget.resize(49);
  account.release(50);
  assert.deepEqual([account.charge(1), budget.usedBytes], [false, 0]);
});

for (const owners of [1, 100, 10_000]) {
  test(`shedding most of 10,000 consumers of ${owners} owners takes few scans, and leaves the owners equal`, () => {
    const budget = new MemoryBudget();
    const remaining = Array<number>(owners).fill(10_000 / owners);
    let visits = 0;
    for (let i = 0; i < 10_000; i++) {
      const shed = () => {
        remaining[i % owners] = (remaining[i % owners] as number) - 1;
      };
      budget.open({ kind: "clients", owner: `${i % owners}`, isEstablished: () => visits++ < 0, shed }).charge(1000);
    }
    budget.resize(1_000_000, 2_000_000);
    assert.deepEqual([budget.shedCountOf("clients"), budget.floorBytes], [7000, 1_000_000]);
    assert.ok(Math.max(...remaining) - Math.min(...remaining) <= 1);
    assert.ok(visits < 40 * 10_000, `${visits} visits`);
  });
}

test("consumers that keep arriving at a full budget share scans, and displace about as many as they are", () => {
  const budget = new MemoryBudget(5_000_000);
  let visits = 0;
  for (let i = 0; i < 5200; i++) {
    budget.open({ kind: "clients", isEstablished: () => visits++ < 0, shed: () => {} }).charge(1000);
    assert.ok(budget.usedBytes <= budget.limitBytes);
  }
  assert.ok(budget.shedCountOf("clients") < 225, `${budget.shedCountOf("clients")} were shed`);
  assert.ok(visits < 15 * 5000, `${visits} visits`);
});

test("no small consumer follows a large one that has exhausted a nearly full budget", () => {
  const budget = new MemoryBudget(5_000_000);
  for (const bytes of [...Array<number>(4999).fill(1000), 2_000_000])
    budget.open({ kind: "clients", shed: () => {} }).charge(bytes);
  assert.deepEqual([budget.shedCountOf("clients"), budget.usedBytes], [1, 4_999_000]);
});

test("a large consumer is not shed for the margin", () => {
  const budget = new MemoryBudget(5_000_000);
  budget.open({ kind: "replication" }).charge(4_989_000);
  budget.resize(0, 5_000_000);
  const large = budget.open({ kind: "clients", owner: "a", isProgressing: () => true, shed: () => {} });
  large.charge(3000);
  for (let i = 0; i < 9; i++) budget.open({ kind: "clients", owner: "a", shed: () => {} }).charge(1000);
  assert.deepEqual([large.isOpen, budget.shedCountOf("clients") > 1], [true, true]);
});

test("one scan does not shed an owner's tiny stalled consumer once its large stalled ones are gone", () => {
  const budget = new MemoryBudget();
  const shed: string[] = [];
  const open = (name: string, bytes: number, owner: string, isProgressing = true) =>
    budget
      .open({ kind: "clients", owner, isProgressing: () => isProgressing, shed: () => shed.push(name) })
      .charge(bytes);
  open("stalled", 400, "a", false);
  open("tiny", 1, "a", false);
  open("progressing", 1000, "a");
  for (let i = 0; i < 100; i++) open("other", 500, `${i}`);
  budget.resize(budget.usedBytes - 1000);
  assert.deepEqual(shed, ["stalled", "progressing"]);
});

test("releasing more than was charged breaks an invariant", () => {
  assert.throws(() => new MemoryBudget().open({ kind: "admin" }).release(1), /released more/);
});
