import assert from "node:assert/strict";
import { test } from "node:test";
import { command } from "../commands/command.ts";
import {
  accessList,
  booleanFlag,
  integer,
  optional,
  path,
  required,
  text,
  valueFlag,
  verbatim,
} from "../commands/parameters.ts";
import { readInput } from "./read-input.ts";

const make = command({
  name: "make",
  topic: "nodes",
  description: "Makes.",
  args: { path: required(path), data: optional(text), acl: optional(accessList) },
  flags: {
    ephemeral: booleanFlag("e", "Goes."),
    sequence: booleanFlag("s", "Counts."),
    ttl: valueFlag("t", integer("ms"), "Time."),
    add: valueFlag("", text, "More."),
  },
  switches: ["ephemeral", "sequence"],
  example: "make /a",
  async run() {},
});
const resolver = { resolve: (word: string) => word };
const defaults = {
  path: "/a",
  data: undefined,
  acl: undefined,
  ephemeral: false,
  sequence: false,
  ttl: undefined,
  add: undefined,
};

test("flags are accepted in zkCli, zk-shell and GNU style", () => {
  const lines: [words: string, values: object][] = [
    ["/a", {}],
    ["-e -s /a", { ephemeral: true, sequence: true }],
    ["-se /a", { ephemeral: true, sequence: true }],
    ["/a -t 300", { ttl: 300 }],
    ["-t300 /a", { ttl: 300 }],
    ["-st300 /a", { sequence: true, ttl: 300 }],
    ["--ttl=300 /a", { ttl: 300 }],
    ["-add x=y /a", { add: "x=y" }],
    ["-add=x=y /a", { add: "x=y" }],
    ["/a -5", { data: "-5" }],
    ["/a -- -e", { data: "-e" }],
    ["/a b ephemeral=true", { data: "b", ephemeral: true }],
    ["/a b ephemeral=false true", { data: "b", sequence: true }],
    ["/a b sequence=true", { data: "b", sequence: true }],
    ["/a true", { data: "true" }],
  ];
  for (const [args, values] of lines) {
    assert.deepEqual(
      readInput(make, args.split(" "), resolver),
      { values: { ...defaults, ...values }, unused: [] },
      args,
    );
  }
});

test("invalid arguments are reported with the usage and an example", () => {
  const lines: [words: string, message: RegExp][] = [
    ["", /missing argument: path\.\nusage: make .*\nexample: make \/a$/],
    ["/a -q", /unknown option -q/],
    ["/a --tl 3", /did you mean --ttl\?/],
    ["/a -t", /-t needs a value/],
    ["/a -t soon", /"soon" is not an integer/],
    ["/a --ephemeral=yes", /--ephemeral takes no value/],
    ["/a b invalid", /"invalid" is not an ACL entry.*world:anyone:r/],
  ];
  for (const [args, message] of lines) {
    assert.throws(
      () => readInput(make, args.split(" ").filter(Boolean), resolver),
      { name: "UsageError", message },
      args,
    );
  }
});

test("extra arguments are returned to the caller", () => {
  assert.deepEqual(readInput(make, ["/a", "b", "world:anyone:r", "more", "words"], resolver).unused, ["more", "words"]);
});

test("flags after the start of a nested command belong to that command", () => {
  const time = command({
    name: "time",
    topic: "shell",
    description: "Times.",
    example: "time ls",
    flags: { quiet: booleanFlag("q", "Print less output") },
    args: { command: verbatim },
    async run() {},
  });
  assert.deepEqual(readInput(time, ["-q", "get", "-s", "--", "-x"], resolver).values, {
    quiet: true,
    command: ["get", "-s", "--", "-x"],
  });
});

test("a required argument takes precedence over an earlier optional one", () => {
  const find = command({
    name: "find",
    topic: "trees",
    description: "Finds.",
    example: "find a",
    flags: {},
    args: { path: optional(path), match: required(text) },
    async run() {},
  });
  assert.deepEqual(readInput(find, ["x"], resolver).values, { path: undefined, match: "x" });
  assert.deepEqual(readInput(find, ["/a", "x"], resolver).values, { path: "/a", match: "x" });
});
