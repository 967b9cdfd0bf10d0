import assert from "node:assert/strict";
import { test } from "node:test";
import { commands } from "./commands/index.ts";
import { readInvocation } from "./invocation.ts";

const parse = (line: string) => readInvocation(line.split(" "), commands);

test("the servers come from --server or the first argument, and default to 127.0.0.1:2181", () => {
  const cases = {
    "ls /": "127.0.0.1:2181",
    "--server zk1:2181 ls /": "zk1:2181",
    "--server=zk1:2181,zk2:2181/app ls /": "zk1:2181,zk2:2181/app",
    "zk1 ls /": "zk1",
  };
  for (const [line, expected] of Object.entries(cases)) {
    const { hosts, command } = parse(line);
    assert.deepEqual({ hosts, command }, { hosts: expected, command: ["ls", "/"] }, line);
  }
});

test("--timeout is in milliseconds and overrides --connect-timeout, which is in seconds", () => {
  assert.equal(parse("ls /").client.sessionTimeoutMs, 30_000);
  assert.equal(parse("--connect-timeout 1.5 ls /").client.sessionTimeoutMs, 1500);
  assert.equal(parse("--timeout 700 --connect-timeout 1.5 ls /").client.requestTimeoutMs, 700);
});

test("-r allows read-only servers, --read-only rejects writes, and --readonly does both", () => {
  const modes = ["-r", "--read-only", "--readonly"].map((flag) => parse(`${flag} ls /`));
  assert.deepEqual(
    modes.map(({ client }) => client.readOnly),
    [true, false, true],
  );
  assert.deepEqual(
    modes.map(({ readOnly }) => readOnly),
    [false, true, true],
  );
});
