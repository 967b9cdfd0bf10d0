import assert from "node:assert/strict";
import { test } from "node:test";
import type { Stat } from "@vivarium/client";
import { checkWriteRecords, type WriteRecord } from "./check-write-records.ts";

const stat = (version = 0, numChildren = 0): Stat => ({ version, numChildren }) as Stat;
const write = (
  kind: WriteRecord["kind"],
  data: string,
  outcome: WriteRecord["outcome"],
  results = {},
): WriteRecord => ({
  kind,
  data,
  outcome,
  isInterrupted: true,
  ...results,
});
const create = (data: string, path: string) => write("create", data, "applied", { created: { path, stat: stat() } });
const set = (data: string, version: number) => write("set", data, "applied", { set: stat(version) });

interface Case {
  readonly title: string;
  readonly records: readonly WriteRecord[];
  readonly children?: readonly string[];
  readonly root?: readonly [data: string, version: number];
  readonly fails?: RegExp;
}

const cases: readonly Case[] = [
  {
    title: "unknown writes may be applied or not",
    records: [write("set", "a", "unknown"), write("multi", "b", "unknown"), write("create", "c", "unknown")],
    children: ["b"],
    root: ["b", 2],
  },
  { title: "a create is applied twice", records: [create("a", "0")], children: ["a", "a"], fails: /applied twice/ },
  { title: "a create is lost", records: [create("a", "0")], fails: /is not the next child/ },
  {
    title: "creates are reordered",
    records: [create("a", "1"), create("b", "0")],
    children: ["b", "a"],
    fails: /is not the next child/,
  },
  { title: "a create returns another name", records: [create("a", "7")], children: ["a"], fails: /another name/ },
  {
    title: "a create that was reported as not applied exists",
    records: [write("create", "a", "notApplied")],
    children: ["a"],
    fails: /is in the tree/,
  },
  { title: "a set is applied twice", records: [set("a", 2)], root: ["a", 2], fails: /has version 2/ },
  {
    title: "a set that was reported as not applied is counted",
    records: [write("set", "a", "notApplied")],
    root: ["a", 1],
    fails: /has version 1/,
  },
];

for (const { title, records, children = [], root: [data, version] = ["", 0], fails } of cases) {
  test(`the check of write outcomes ${fails === undefined ? "passes" : "fails"} if ${title}`, () => {
    const check = () =>
      checkWriteRecords("/w", records, {
        root: { path: "/w", data, stat: stat(version) },
        children: children.map((childData, index) => ({ path: `${index}`, data: childData, stat: stat() })),
      });
    if (fails === undefined) check();
    else assert.throws(check, fails);
  });
}
