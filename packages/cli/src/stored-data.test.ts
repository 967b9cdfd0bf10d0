// Opens what earlier versions have stored, and checks that the files of a newer version are refused.

import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { test } from "node:test";
import { connect, NoAuthError, text, type ZooKeeper } from "@vivarium/client";
import { MemoryDisk, MemoryNetwork, NodeDisk, SeededRandom, silentLogger, VirtualClock } from "@vivarium/core/runtime";
import * as recipes from "@vivarium/recipes";
import { loadConfig, loadEnsembleModule, startServer } from "@vivarium/server/internal/startup";
import * as storage from "@vivarium/server/internal/storage";
import { createTempDirectory } from "@vivarium/test-support";
import { entriesOf, parseTreeFile } from "@vivarium/tree-sync";
import { cliCommand } from "./testing/cli-command.ts";
import { FakeTerminal } from "./testing/fake-terminal.ts";
import {
  HOUR_MS,
  LIMITER,
  listNodes,
  podVolume,
  queuesOf,
  SETTINGS,
  STATES,
  SUPERUSER,
} from "./testing/stored-data.ts";

const FIXTURES = join(import.meta.dirname, "../src/testdata/stored-data");
/** Small fixtures of the files and optional fields that were added between two releases. */
const ADDITIONS = "additions";
const disk = new NodeDisk();

/** Returns the names of the fixtures that have this folder. */
const fixturesWith = (folder: string) =>
  readdirSync(FIXTURES).filter((name) => existsSync(join(FIXTURES, name, folder)));

/** Returns the contents of all files below a directory, by their relative paths. */
function filesIn(directory: string): Map<string, Buffer> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map(({ parentPath, name }) => join(parentPath, name));
  // On macOS, the lock file stays.
  const kept = paths.filter((path) => basename(path) !== "vivarium.lock");
  return new Map(kept.map((path) => [relative(directory, path).replaceAll("\\", "/"), readFileSync(path)]));
}

async function vivarium(name: string, ...args: string[]) {
  const terminal = new FakeTerminal();
  const code = await cliCommand(name)({ args, terminal });
  return { code, output: terminal.printed + terminal.errors };
}

type Use = (zk: ZooKeeper, anonymous: ZooKeeper, clock: VirtualClock) => Promise<void>;

/** Runs a server in virtual time on a copy of a data directory: a pod's member, or else a standalone server. */
async function serve(dataDir: string, wallMs: number, use: Use, settings = SETTINGS): Promise<void> {
  const [clock, random] = [new VirtualClock({ wallMs }), new SeededRandom(1)];
  const [disk, network] = [new MemoryDisk({ clock, random }), new MemoryNetwork({ clock }).host("127.0.0.1")];
  disk.setContent("/data/conf/zoo.cfg", Buffer.from(`dataDir=/data\nclientPort=22181\n${settings}\n`));
  for (const [path, content] of filesIn(dataDir)) disk.setContent(`/data/${path}`, content);
  await loadEnsembleModule();
  const { config } = await clock.runUntil(loadConfig({ file: "/data/conf/zoo.cfg", disk }));
  const warnings: string[] = [];
  const environment = { clock, network, random };
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const run = async () => {
    const server = await startServer({ config, logger: silentLogger, environment: { ...environment, disk } });
    try {
      await using zk = await connect("127.0.0.1:22181", { ...environment, logger, auth: [SUPERUSER] });
      await using anonymous = await connect("127.0.0.1:22181", environment);
      await use(zk, anonymous, clock);
      assert.deepEqual(warnings, []);
    } finally {
      await server.stop();
    }
  };
  await clock.runUntil(run());
}

const checkTenants: Use = async (zk, anonymous, clock) => {
  await assert.rejects(anonymous.getData("/teams/web/config"), NoAuthError);
  await anonymous.addAuth("digest", "web:old");
  assert.equal(String((await anonymous.getData("/teams/web/config")).data), "blue");
  await assert.rejects(anonymous.create("/teams/web/third", ""), { name: "QuotaExceededError" });
  await assert.rejects(anonymous.getData("/removed"), NoAuthError);
  const { tenants } = JSON.parse(String((await zk.getData("/zookeeper/tenant-report")).data));
  const web = tenants.find(({ name }: { name: string }) => name === "web");
  assert.deepEqual(web.limits, { znodes: 2, bytes: 1000, rate: 100 });
  // The old password has a grace period of one day.
  clock.jumpWall(25 * HOUR_MS);
  await assert.rejects(anonymous.getData("/teams/web/config"), NoAuthError);
  await anonymous.addAuth("digest", "web:new");
  await anonymous.getData("/teams/web/config");
};

interface Expected {
  stoppedMs: number;
  tickMs: number;
  nodes: string[];
  /** The kinds of queue whose items have ids. Default: only "fifo". */
  queuesWithIds?: string[];
  hasTenants?: boolean;
  /** The state at the first of the incremental backup's two runs. */
  firstRun: { zxid: number; nodes: string[] };
}

for (const version of readdirSync(FIXTURES).filter((name) => name !== ADDITIONS)) {
  const at = (path: string) => join(FIXTURES, version, path);
  const expected: Expected = JSON.parse(readFileSync(at("expected.json"), "utf8"));
  const memberTest = (title: string, use: Use) =>
    test(`${version}: ${title}`, () => serve(at("pod"), expected.stoppedMs, use));

  for (const [source, directory] of Object.entries({ "member's log": "pod", snapshot: "snapshot" })) {
    test(`${version}: a ${source} gives every node, the roles, the sessions and the nodes' lifetimes`, () =>
      serve(at(directory), expected.stoppedMs, async (zk, anonymous, clock) => {
        assert.deepEqual(await listNodes(zk, "/"), expected.nodes);
        await anonymous.getData("/app");
        await assert.rejects(anonymous.getData("/job"), NoAuthError);
        const sleep = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
        // An ephemeral node, a container and a TTL node.
        const remaining = async () =>
          (await zk.getChildren("/")).children.filter((name) => ["node", "mutex", "ttl"].includes(name)).sort();
        await sleep(5000);
        assert.deepEqual(await remaining(), ["mutex", "node", "ttl"]);
        await sleep(180_000);
        assert.deepEqual(await remaining(), ["ttl"]);
        clock.jumpWall(HOUR_MS);
        await sleep(180_000);
        assert.deepEqual(await remaining(), []);
      }));
  }

  test(`${version}: the pod's record and each metadata file are read`, async () => {
    const [states, snapshots] = [at("states"), at("pod/version-2")];
    const volume = await podVolume(at("pod")).inspect();
    assert.ok(volume.kind === "data");
    assert.deepEqual(volume.record, { host: "zk-0.zk", clusterId: volume.clusterId });
    const lastZxid = await storage.lastStoredZxid(disk, { snapshots, logs: snapshots });
    assert.equal((await storage.readWatermark(disk, { snapshots, logs: snapshots })).watermark?.zxid, lastZxid);
    assert.equal((await storage.readCommitPoint(disk, snapshots))?.zxid, lastZxid);
    const read = {
      digestAlarm: await storage.readDigestAlarm(disk, states),
      digestAccepted: await storage.readAcceptedDigest(disk, states),
      historyRefused: await storage.readRefusal(disk, states),
      sessionSecret: await storage.readSessionSecret(disk, states),
      voteRestriction: await storage.readVoteRestriction(disk, states),
      repair: await storage.readRepairState(disk, { snapshots: states }),
      lastBackup: await storage.readLastBackup(disk, states),
    };
    assert.deepEqual(read, STATES);
  });

  for (const kind of ["plain", "incremental", "encrypted"]) {
    test(`${version}: the ${kind} backup is restored`, async () => {
      const [dataDir, key] = [createTempDirectory(), kind === "encrypted" ? ["--key-file", at("backup.key")] : []];
      const { code, output } = await vivarium("restore", at(kind), "--to", dataDir, ...key);
      assert.equal(code, 0, output);
      const nodes = expected.nodes.filter((line) => line.startsWith("/app"));
      await serve(dataDir, expected.stoppedMs, async (zk) => assert.deepEqual(await listNodes(zk, "/app"), nodes));
    });
  }

  test(`${version}: the incremental backup spans two runs, and is restored to the first`, async () => {
    const [dataDir, { zxid, nodes }] = [createTempDirectory(), expected.firstRun];
    const [folder = "", ...others] = readdirSync(at("incremental"));
    assert.deepEqual(others, []);
    const { begun } = JSON.parse(readFileSync(at(`incremental/${folder}/backup.json`), "utf8"));
    await serve(at("pod"), expected.stoppedMs, async (zk) => {
      assert.ok(Date.parse(begun) < (await zk.getData("/app")).stat.mtime, "it began before its last write");
    });
    const { code, output } = await vivarium(
      "restore",
      at("incremental"),
      "--to",
      dataDir,
      "--at",
      `0x${zxid.toString(16)}`,
    );
    assert.equal(code, 0, output);
    await serve(dataDir, expected.stoppedMs, async (zk) => assert.deepEqual(await listNodes(zk, "/app"), nodes));
  });

  test(`${version}: the exports are read`, async () => {
    for (const file of ["export.json", "export.yaml"]) {
      const entries = entriesOf(await parseTreeFile(readFileSync(at(file)), file), file);
      assert.deepEqual(
        Array.from(entries, ([path, { data, acl, sequence }]) => [path, data?.toHex(), acl?.[0]?.perms, sequence]),
        [
          ["", Buffer.from("changed\ntext").toHex(), undefined, 2],
          ["/binary", "c0ff", undefined, undefined],
          ["/read-only-0000000001", undefined, 1, undefined],
        ],
      );
    }
  });

  memberTest("each queue keeps its items' order, attempts, ids and due times", async (zk, _, clock) => {
    const [queues, { queuesWithIds = ["fifo"] }] = [Object.entries(queuesOf(zk)), expected];
    const drain = async (values: string[], attempts: number[]) => {
      for (const [kind, { queue }] of queues) {
        const taken = [];
        for (let item = await queue.tryTake(); item !== null; item = await queue.tryTake()) {
          taken.push([item.value, item.attempt, item.id]);
          await item.done();
        }
        const items = values.map((value, at) => [
          value,
          attempts[at],
          queuesWithIds.includes(kind) ? value : undefined,
        ]);
        // "urgent" was put last, with a better priority where the queue has one.
        if (values.includes("urgent") && ["kazoo", "priority"].includes(kind)) items.unshift(...items.splice(-1));
        assert.deepEqual(taken, items, kind);
      }
    };
    await drain(["crashed", "failed", "fresh", "urgent"], [4, 2, 1, 1]);
    clock.jumpWall(HOUR_MS / 2);
    await drain([], []);
    clock.jumpWall(HOUR_MS / 2);
    await drain(["later"], [2]);
    for (const [, { queue }] of queues) {
      const [letter] = await queue.deadLetters();
      assert.deepEqual([letter?.error, letter?.attempts], ["Error: it failed", 1]);
      await queue.redrive(letter?.name ?? "");
    }
    await drain(["dead"], [1]);
  });

  if (expected.hasTenants) {
    memberTest("the tenants keep their members, limits and removal", checkTenants);
    test(`${version}: a snapshot gives the tenants`, () => serve(at("snapshot"), expected.stoppedMs, checkTenants));
  }

  memberTest("an item keeps its crashes", async (zk) => {
    await (await queuesOf(zk).fifo.queue.take()).fail(new Error("it failed"));
    // A failure reduces their number to at most 1.
    assert.match(String((await zk.getChildren("/queues/fifo")).children), /\|crashed\|retry-4-\d+-1-/);
  });

  memberTest("a ClusterJob continues after its last tick", async (zk, _, clock) => {
    const [ticks, stop] = [[expected.tickMs, expected.tickMs + 5000], new AbortController()];
    // This process reaches the claimed tick only now.
    clock.jumpWall(expected.tickMs - 1 - clock.wallMs());
    const next = (after: Date) => new Date(ticks.find((ms) => ms > after.getTime()) ?? after.getTime() + HOUR_MS);
    await new recipes.ClusterJob(zk, "/job", { next }).run((tick) => stop.abort(tick), { signal: stop.signal });
    assert.equal(stop.signal.reason.getTime(), ticks[1]);
  });

  memberTest("counters, limits, settings and decisions keep their values", async (zk) => {
    const limiter = new recipes.RateLimiter(zk, "/limiter", LIMITER);
    assert.deepEqual([await limiter.tryAcquire(), await limiter.tryAcquire()], [true, false]);
    assert.equal(await new recipes.AtomicLong(zk, "/long").get(), 7);
    assert.equal(await new recipes.AtomicValue(zk, "/value", { codec: text, initial: "" }).get(), "seven");
    assert.equal(await new recipes.SharedCount(zk, "/count").get(), 7);
    assert.equal(await new recipes.IdBlocks(zk, "/ids").next(), 7);
    assert.equal(await new recipes.CountdownLatch(zk, "/latch", { count: 3 }).countDown(), 1);
    await assert.rejects(new recipes.Barrier(zk, "/barrier").wait({ timeoutMs: 100 }), { name: "RequestTimeoutError" });
    await using flags = await new recipes.FeatureFlags(zk, "/flags", { beta: false }).start();
    assert.deepEqual([flags.isOn("beta", "ann"), flags.isOn("beta", "bob")], [true, false]);
    await using settings = await new recipes.Configuration(zk, "/configuration", { codec: text, initial: "" }).start();
    assert.deepEqual([settings.value, settings.rollout], ["stable", { value: "next", percent: 7 }]);
    const commit = new recipes.TwoPhaseCommit(zk, "/commit");
    assert.deepEqual([await commit.proposal(), await commit.abort()], [7, "commit"]);
  });

  memberTest("the nodes of an old session count until it expires", async (zk) => {
    const locks = [
      new recipes.Mutex(zk, "/mutex"),
      new recipes.MultiLock(zk, ["/multi"]),
      new recipes.ReadWriteLock(zk, "/read-write").read,
      new recipes.Semaphore(zk, "/semaphore", { limit: 1 }),
    ];
    for (const lock of locks) assert.equal(await lock.tryAcquire(), null);
    for (const path of ["/selector", "/leader"]) {
      const election =
        path === "/leader" ? new recipes.LeaderLatch(zk, path).election : new recipes.LeaderSelector(zk, path);
      assert.equal((await election.candidates())[0]?.holder, "old");
    }
    await using group = await new recipes.Group(zk, "/group").start();
    assert.equal(group.members.get("old"), "data");
    assert.equal((await new recipes.ServiceDiscovery(zk, "/services").instances("api"))[0]?.port, 7);
    await new recipes.DoubleBarrier(zk, "/double", { members: 2 }).enter({ timeoutMs: 1000 });

    const stop = new AbortController();
    await new recipes.SetPartitioner(zk, "/partitions", ["a"]).run((item) => stop.abort(item), { signal: stop.signal });
    for (const lock of locks) assert.notEqual(await lock.tryAcquire(), null);
    await using node = await new recipes.PersistentNode(zk, "/node", "new").start();
    await using ttlNode = await new recipes.TtlNode(zk, "/ttl", "new", { ttlMs: HOUR_MS }).start();
    for (const { path } of [node, ttlNode]) assert.equal(String((await zk.getData(path)).data), "new");
  });
}

for (const version of fixturesWith("stop-snapshots")) {
  test(`${version}: a watermark with recoveries and stop snapshots is read, and its directory gives every node`, async () => {
    const dataDir = join(FIXTURES, version, "stop-snapshots");
    const directories = { snapshots: join(dataDir, "version-2"), logs: join(dataDir, "datalog", "version-2") };
    const { watermark, logCopy } = await storage.readWatermark(disk, directories);
    assert.deepEqual(
      [logCopy, watermark?.recoveries, watermark?.stopSnapshots],
      ["current", 2, { zxids: [4, 8], logged: { txns: 8, bytes: 447 } }],
    );
    const use: Use = async (zk) => {
      for (const path of ["/first", "/second"]) assert.equal(String((await zk.getData(path)).data), "x");
    };
    await serve(dataDir, watermark?.latestTimeMs ?? 0, use, `${SETTINGS}\ndataLogDir=/data/datalog`);
  });
}

test("the ids of items with a priority or a due time are read", () =>
  serve(join(FIXTURES, ADDITIONS, "queue-ids"), Date.UTC(2028, 0), async (zk) => {
    const { priority, delay } = queuesOf(zk);
    for (const { queue } of [priority, delay]) {
      assert.equal(await queue.remove("fresh"), 1);
      const { value, id, attempt } = await queue.take();
      assert.deepEqual([value, id, attempt], ["failed", "failed", 2]);
    }
  }));

test("stored tenants keep their members, limits and removal", () =>
  serve(join(FIXTURES, ADDITIONS, "tenants"), Date.UTC(2028, 0), checkTenants));

test("the original path in an export of the console is read", async () => {
  const file = join(FIXTURES, ADDITIONS, "console-export.json");
  assert.equal(entriesOf(await parseTreeFile(readFileSync(file), file), file).get("")?.exportedFrom, "/shop/config");
});

for (const version of fixturesWith("rollback")) {
  test(`${version}: the record of a rollback is read`, async () => {
    const directory = join(FIXTURES, version, "rollback");
    assert.equal(await storage.readRollback(disk, { snapshots: directory, logs: directory }), 1);
  });
}

/** Copies a part of a fixture, replaces one file, and returns the copy with a check that no file has changed since. */
function copyWith(part: string, file: string, change: (text: string) => string) {
  const directory = createTempDirectory();
  cpSync(join(FIXTURES, "fc64f51e", part), directory, { recursive: true });
  const files = filesIn(directory);
  const path = [...files.keys()].find((path) => path.endsWith(file)) ?? file;
  writeFileSync(join(directory, path), change(files.get(path)?.toString() ?? ""));
  const before = filesIn(directory);
  return { directory, assertUnchanged: () => assert.deepEqual(filesIn(directory), before) };
}

const JSON_FILES = [
  "vivarium.watermark",
  "clusterId",
  "commitPoint",
  "historyRefused",
  "sessionSecret",
  "voteRestriction",
  "repair",
  "rollback",
];
const withChecksum = (line: string) => `${line}\n${storage.adler32(Buffer.from(line)).toString(16)}\n`;
const UNKNOWN_FILES = [
  ...JSON_FILES.map((name) => [name, withChecksum('{"format":2}'), "it has format 2"]),
  ...["digestAlarm", "digestAccepted"].map((name) => [name, "format=2\n", "it has format 2"]),
  ["commitPoint", withChecksum('{"format":0}'), "it has format 0, but .* supports only format 1"],
  ["commitPoint", withChecksum("{x"), "its first line is not valid JSON"],
];

for (const [name, content = "", problem] of UNKNOWN_FILES) {
  test(`${name} with ${content.split("\n")[0]} is refused by the server and the tools, which change nothing`, async () => {
    const { directory, assertUnchanged } = copyWith("pod", `version-2/${name}`, () => content);
    const message = new RegExp(`${name}: ${problem}`);
    const file = join(createTempDirectory(), "zoo.cfg");
    const members = "initLimit=10\nsyncLimit=5\nserver.1=127.0.0.1:1:2;3\nserver.2=127.0.0.1:4:5;6";
    writeFileSync(file, `dataDir=${directory.replaceAll("\\", "/")}\n${members}\n`);
    const clock = new VirtualClock();
    const network = new MemoryNetwork({ clock }).host("127.0.0.1");
    const environment = { clock, network, disk, random: new SeededRandom(1) };
    const starting = startServer({ ...(await loadConfig({ file })), logger: silentLogger, environment });
    await assert.rejects(starting, { message });
    await assert.rejects(podVolume(directory).inspect(), { message });
    for (const [command = "", ...args] of [
      ["upgrade-check", directory],
      ["purge", directory, "--online"],
      ["log", "repair", join(directory, "version-2", "log.200000001"), "--yes"],
      ["log", "chop", join(directory, "version-2", "log.200000001"), "0x200000003"],
      ["backup", directory, "--to", createTempDirectory()],
      ["recover", file, "--yes"],
      ["repair", file, "--yes"],
      ["repair", file, "--accept-data", "--yes"],
    ]) {
      const { code, output } = await vivarium(command, ...args);
      assert.match(output, message, command);
      assert.notEqual(code, 0);
    }
    assertUnchanged();
  });
}

test("a newer format of pod.json is refused", async () => {
  const { directory } = copyWith("pod", "pod.json", (text) => text.replace("{", '{"format":2,'));
  await assert.rejects(podVolume(directory).inspect(), /pod\.json: it has format 2/);
});

test("an export with an unknown field is refused", async () => {
  const newer = readFileSync(join(FIXTURES, "fc64f51e/export.json"), "utf8").replace('"data"', '"owner": 1, "data"');
  const parsed = await parseTreeFile(Buffer.from(newer), "export.json");
  assert.throws(() => entriesOf(parsed, "export.json"), /export\.json.*unknown field owner/);
});

test("roles with an unknown key are refused", () =>
  serve(join(FIXTURES, "fc64f51e/pod"), 0, async (zk) => {
    const roles = String((await zk.getData("/zookeeper/roles")).data);
    const newer = roles.replace('"paths"', '"deny":{},"paths"');
    await assert.rejects(zk.setData("/zookeeper/roles", newer), { name: "BadArgumentsError" });
    assert.equal((await zk.setData("/zookeeper/roles", roles)).version, 1);
  }));

test("a newer backup is neither restored nor purged", async () => {
  const { directory, assertUnchanged } = copyWith("plain", "backup.json", (text) =>
    text.replace('"version": 1', '"version": 2'),
  );
  for (const [command = "", ...args] of [
    ["restore", directory, "--to", createTempDirectory()],
    ["backup", "verify", directory],
    ["backup", "purge", directory, "--keep", "1"],
  ]) {
    assert.match((await vivarium(command, ...args)).output, /backup\.json has format 2/);
  }
  assertUnchanged();
});
