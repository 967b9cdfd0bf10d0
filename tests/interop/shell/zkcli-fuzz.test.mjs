// Runs random command lines in Apache's zkCli and in `vivarium shell`, each on the same initial tree. The resulting
// trees must be equal, and so must success or failure. `SEED` repeats a run.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { runShellWith } from "../../../packages/cli/dist/shell/testing/run-script.js";
import { SeededRandom } from "../differential/random.mjs";
import { javaArgs } from "../lib/apache.mjs";
import { dumpTree, superProperties, superUser } from "../lib/dump-tree.mjs";
import { IndependentClient } from "../lib/independent-client.mjs";
import { interopDir, repoDir } from "../lib/paths.mjs";
import { assertNoProblems, long, servers } from "../lib/suite.mjs";
import { knownDifferences } from "./known-differences.mjs";
import { randomLine } from "./random-lines.mjs";

const LINE_COUNT = long ? 10_000 : 500;
const seed = Number(process.env.SEED ?? randomInt(2 ** 31));
/** Cases that most runs would not generate. */
const RARE_LINES = [{ words: ["addWatch", "-m", "PERSISTENT", "/a"], input: "addWatch -m 'PERSISTENT'/a", chroot: "" }];

const everyone = (perms) => [{ perms, scheme: "world", id: "anyone" }];
const [READ, ALL] = [1, 31];
const BUILT_IN_PATHS = ["/", "/zookeeper", "/zookeeper/quota"];
const INITIAL_TREE = [
  { path: "/a" },
  { path: "/a/b" },
  { path: "/a/b/c" },
  { path: "/locked", perms: READ },
  { path: "/locked/b" },
  { path: "/locked/b/c" },
  { path: "/hidden", perms: ALL - READ },
  { path: "/q" },
  { path: "/zookeeper/quota/q" },
  { path: "/zookeeper/quota/q/zookeeper_limits", data: "count=5,bytes=100" },
  { path: "/zookeeper/quota/q/zookeeper_stats", data: "count=1,bytes=3" },
];

/** Starts the JVM, and returns a function that runs zkCli in it once. */
async function startZkCli(t) {
  const source = join(interopDir, "java", "src", "ZkCliRunner.java");
  const args = await javaArgs(source, [], {
    logLevel: "off",
    properties: { "file.encoding": "UTF-8", "zookeeper.sasl.client": false },
  });
  // Without JLine, zkCli reads from System.in.
  const java = spawn(
    "java",
    args.map((arg) => arg.replace(/[^:]*jline[^:]*:?/g, "")),
    { stdio: ["pipe", "pipe", "inherit"] },
  );
  t.after(() => java.kill());
  const responses = createInterface({ input: java.stdout })[Symbol.asyncIterator]();
  return async (args, input) => {
    java.stdin.write(`${[input, ...args].map(encodeURIComponent).join(",")}\n`);
    const { value, done } = await responses.next();
    assert.ok(!done, "the JVM has exited");
    return { code: Number.parseInt(value, 10), err: value };
  };
}

/** Describes each node by what does not depend on the time or on earlier lines. */
async function readTree(port) {
  const nodes = await dumpTree(port, { skip: (path) => path === "/zookeeper/config" });
  return new Map(
    Object.entries(nodes).map(([path, { data, acl, stat }]) => {
      const versions = BUILT_IN_PATHS.includes(path) ? [] : [stat.version, stat.aversion, stat.cversion];
      return [path, JSON.stringify([data, acl, versions])];
    }),
  );
}

/** @param {IndependentClient} admin */
async function resetTree(admin, existingPaths) {
  const removable = existingPaths.filter((path) => !BUILT_IN_PATHS.includes(path)).reverse();
  await Promise.all([
    ...removable.map((path) => admin.request("delete", { path, version: -1 })),
    ...BUILT_IN_PATHS.flatMap((path) => [
      admin.request("setACL", { path, acl: everyone(ALL), version: -1 }),
      admin.request("setData", { path, data: Buffer.from("old"), version: -1 }),
    ]),
    ...INITIAL_TREE.map(({ path, data = "old", perms = ALL }) =>
      admin.request("create", { path, data: Buffer.from(data), acl: everyone(perms), flags: 0 }),
    ),
  ]);
}

/** Starts a server, and returns a function that runs a line in a shell, reports the changes and undoes them. */
async function startServer(t) {
  const server = await servers.vivarium({
    config: { maxClientCnxns: 0 },
    properties: { ...superProperties, "zookeeper.extendedTypesEnabled": "true", "zookeeper.forceSync": "no" },
  });
  const admin = await IndependentClient.connect({ port: server.port, timeOut: 30_000 });
  t.after(async () => {
    admin.destroy();
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  });
  admin.keepAlive();
  await admin.request("auth", { scheme: "digest", auth: superUser });
  // The versions of the built-in nodes cannot be reset, so raise them above those that the lines expect.
  for (let round = 0; round < 4; round++) await resetTree(admin, [...(await readTree(server.port)).keys()]);
  const before = await readTree(server.port);
  const lastZxid = async () => (await admin.call("ping")).zxid;
  return async (shell, { words, input, chroot }) => {
    const args = ["-server", `${server.hostPort}${chroot}`, ...(input === undefined ? words : [])];
    const zxidBefore = await lastZxid();
    const { code, err } = await shell(args, input === undefined ? "" : `${input}\n`);
    // Opening and closing the session take two transactions.
    const after = (await lastZxid()) - zxidBefore <= 2n ? before : await readTree(server.port);
    const changes = [...new Set([...before.keys(), ...after.keys()])]
      .filter((path) => before.get(path) !== after.get(path))
      .map((path) => `${path.replace(/\d{10}$/, "<sequence>")} ${after.get(path) ?? "deleted"}`);
    if (changes.length > 0) await resetTree(admin, [...after.keys()]);
    return { succeeded: code === 0, changes, message: err };
  };
}

test(`${LINE_COUNT} random command lines have the same effect as in zkCli (SEED=${seed})`, async (t) => {
  const [zkCli, runOnFirst, runOnSecond] = await Promise.all([startZkCli(t), startServer(t), startServer(t)]);
  const random = new SeededRandom(seed);
  const problems = [];
  const counts = new Map();
  const randomLines = Array.from({ length: LINE_COUNT }, () => randomLine(random));
  for (const line of [...RARE_LINES, ...randomLines]) {
    const [apache, own] = await Promise.all([runOnFirst(zkCli, line), runOnSecond(runShellWith, line)]);
    const isEqual = apache.succeeded === own.succeeded && isDeepStrictEqual(apache.changes, own.changes);
    const changesMore = own.changes.some((change) => !apache.changes.includes(change));
    const known = knownDifferences.find(
      ({ matches, createsElsewhere }) =>
        (!changesMore || createsElsewhere) && matches({ ...line, name: line.words[0], apache, own }),
    );
    const verdict = isEqual ? `Equal, ${own.changes.length > 0 ? "with" : "without"} changes` : known?.title;
    if (verdict === undefined) problems.push(JSON.stringify({ line, changesMore, apache, own }));
    else counts.set(verdict, (counts.get(verdict) ?? 0) + 1);
  }
  for (const [verdict, count] of counts) t.diagnostic(`${verdict}: ${count}`);
  assertNoProblems(problems);
});

test("compatibility.md lists every known difference", () => {
  const page = readFileSync(join(repoDir, "docs", "reference", "compatibility.md"), "utf8");
  assertNoProblems(knownDifferences.map(({ title }) => title).filter((title) => !page.includes(`| ${title} |`)));
});
