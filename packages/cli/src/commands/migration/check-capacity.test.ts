import assert from "node:assert/strict";
import { test } from "node:test";
import { compareCapacity } from "./check-capacity.ts";

const MIB = 1 << 20;
const TLS_ONLY = { clientPort: undefined, secureClientPort: 2281 };
const BOTH = { secureClientPort: 2281 };
const FITS = /^Note: This server has [^\n]*$/;

const cases: readonly {
  about: string;
  connections?: number;
  watches?: number;
  /** The number of other members, each with the same load. */
  others?: number;
  ports?: object;
  treeMib?: number;
  heapMib?: number;
  expected: RegExp;
}[] = [
  {
    about: "many plaintext clients",
    connections: 20_000,
    expected: /^Note: .* no client uses TLS.* 1\.0 GiB.* 512 MiB[^\n]*$/,
  },
  {
    about: "TLS clients that fit",
    connections: 10_000,
    ports: TLS_ONLY,
    expected: /^Note: .*every client uses TLS[^\n]*$/,
  },
  { about: "too many TLS clients", connections: 20_000, ports: TLS_ONLY, expected: /^Problem: .*memory budget/m },
  { about: "TLS clients beside a large tree", connections: 5000, ports: TLS_ONLY, treeMib: 400, expected: /^Problem/m },
  { about: "clients that may use TLS", connections: 20_000, ports: BOTH, expected: /may not fit[^\n]*$/ },
  { about: "watches that fit", watches: 500_000, expected: FITS },
  { about: "watches that fit only on shared paths", watches: 2_000_000, expected: /may not fit[^\n]*$/ },
  { about: "too many watches", watches: 3_000_000, expected: /^Problem: .*max-old-space-size/m },
  { about: "as many watches in a larger heap", watches: 3_000_000, heapMib: 768, expected: /may not fit[^\n]*$/ },
  {
    about: "clients that fit until a member stops",
    connections: 9000,
    others: 2,
    ports: TLS_ONLY,
    expected: /13,500.*\n.*may not fit[^\n]*$/,
  },
];

for (const { about, connections = 1, watches = 0, others = 0, ports, treeMib = 0, heapMib = 512, expected } of cases) {
  test(`the capacity check of migrate reports ${about}`, () => {
    const config = {
      memoryLimit: 0.9,
      bufferMemoryLimit: 0.15,
      clientPort: 2181,
      secureClientPort: undefined,
      clientPortUnification: false,
      ...ports,
    };
    const server = { config, memory: { totalBytes: 1024 * MIB, heapBytes: heapMib * MIB }, treeBytes: treeMib * MIB };
    const load = { connections, watches };
    const { notes, problems } = compareCapacity(
      server,
      load,
      Array.from({ length: others }, () => load),
    );
    assert.match(
      [...notes.map((note) => `Note: ${note}`), ...problems.map((problem) => `Problem: ${problem}`)].join("\n"),
      expected,
    );
  });
}
