import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { type TestContext, test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { runShell } from "../run-shell.ts";
import { runShellScript, Sink } from "../testing/run-script.ts";

/** Runs a script that starts on the first of two servers, and returns the nodes that it has created on each. */
async function run(t: TestContext, lines: readonly string[]) {
  const [first, second] = await Promise.all([TestServer.start(), TestServer.start()]);
  t.after(() => Promise.all([first.stop(), second.stop()]));
  const script = lines.map((line) => line.replaceAll("SECOND", second.connectString));
  const { code, err } = await runShellScript(first, script);
  return { code, err, created: [Object.keys(first.dump()), Object.keys(second.dump())] };
}

for (const line of [
  "connect SECOND/app/",
  "connect SECOND/tenants//app",
  "connect 127.0.0.1:",
  "connect /app",
  "connect ''",
  "connect -server SECOND",
  "connect 'SECOND",
  "'connect SECOND",
  "--json connect SECONDx",
]) {
  test(`after ${line}, a script has no session until a connect succeeds`, async (t) => {
    const attempts = ["create /a", "connect", "create /b", "reconnect", "create /c", "srvr"];
    const failed = await run(t, [line, ...attempts]);
    assert.deepEqual([failed.code, failed.created], [1, [[], []]]);
    assert.equal(failed.err.match(/the last connect failed/g)?.length, attempts.length);
    const recovered = await run(t, [line, "connect SECOND", "create /a"]);
    assert.deepEqual([recovered.code, recovered.created], [0, [[], ["/a"]]]);
  });
}

for (const line of ["connect SECONDx", "connect 'SECOND"]) {
  test(`redo of ${line} closes the session too`, async (t) => {
    assert.deepEqual((await run(t, [line, "connect SECOND", "redo 0", "create /a"])).created, [[], []]);
  });
}

/** What `create /a`, `connect` and `create /b` create after each line. */
const OUTCOMES = [
  {
    title: "keeps its session",
    created: ["/a", "/b"],
    lines: [
      "get /none",
      "deleteall /a/",
      "delete -v 0 /a/",
      "set -v 7 /zookeeper x",
      "get '/a",
      "addauth",
      "addauth x -y",
      "redo 9",
      "x",
    ],
  },
  {
    title: "loses its session",
    created: ["/b"],
    lines: ["addauth digest", "addauth none x", "addauth '' x", "addauth 'none x", "close -f", "close '"],
  },
  {
    title: "ends",
    created: [],
    lines: [
      "quit -f",
      "quit '",
      "redo x",
      "redo 00",
      "redo '0",
      "delete -v x /a",
      "set -v2147483648 /a x",
      "set -b /a !",
      "addWatch /a/",
    ],
  },
];

for (const { title, created, lines } of OUTCOMES) {
  for (const line of lines) {
    test(`a script ${title} after ${line}`, async (t) => {
      const outcome = await run(t, ["pwd", line, "create /a", "connect", "create /b"]);
      assert.deepEqual([outcome.code, outcome.created[0]], [title === "ends" ? 1 : 0, created]);
    });
  }
}

for (const [invalid, valid] of [
  ["set -b /a !", "set -v 0 /a x"],
  ["addWatch /a/", "addWatch /a"],
] as const) {
  test(`without a session, ${invalid} ends the script, but ${valid} does not`, async (t) => {
    assert.deepEqual((await run(t, ["close", invalid, "connect", "create /a"])).created, [[], []]);
    assert.deepEqual((await run(t, ["close", valid, "connect", "create /a"])).created, [["/a"], []]);
  });
}

test("redo counts comments and blank lines, but not empty lines, as in zkCli", async (t) => {
  const lines = ["# comment", "", " ", "create -s /a", "create -s /b", "create -s /c", "redo 2"];
  assert.deepEqual((await run(t, lines)).created[0]?.filter((path) => path.startsWith("/a")).length, 2);
});

test("a script changes nothing after its session has expired", async (t) => {
  const server = await TestServer.start();
  t.after(() => server.stop());
  const input = new PassThrough();
  const args = [server.connectString];
  const exited = runShell({ args, input, output: new Sink(), errors: new Sink(), client: server.clientOptions });
  const observer = await server.connect();
  const events = await observer.addWatch("/owner");
  input.write("create -e /owner\n");
  for await (const _ of events) break;
  await server.expireSession(server.node("/owner")?.stat.ephemeralOwner ?? 0n);
  input.end("ls /\ncreate /a\n");
  assert.deepEqual([await exited, server.dump()], [1, {}]);
});
