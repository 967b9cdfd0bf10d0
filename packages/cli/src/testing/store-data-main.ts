/** Writes this version's stored data to the folder in the first argument. See docs/internals/releasing.md. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { promisify } from "node:util";
import { CreateMode, connect, READ_ACL_UNSAFE, text } from "@vivarium/client";
import { NodeClock, NodeDisk, silentLogger } from "@vivarium/core/runtime";
import * as recipes from "@vivarium/recipes";
import { restoreDirectory } from "@vivarium/server/internal/backup";
import { loadConfig, startServer } from "@vivarium/server/internal/startup";
import * as storage from "@vivarium/server/internal/storage";
import { DataTree } from "@vivarium/server/internal/tree";
import { createTempDirectory } from "@vivarium/test-support";
import {
  digestId,
  HOUR_MS,
  LIMITER,
  listNodes,
  podVolume,
  queuesOf,
  SETTINGS,
  STATES,
  SUPERUSER,
} from "./stored-data.ts";

const target = resolve(process.argv[2] ?? assert.fail("name the folder for the fixture"));
const program = join(import.meta.dirname, "../../bin/vivarium.js");
const vivarium = (...args: string[]) => promisify(execFile)(process.execPath, [program, ...args]);
/** Resolves once `run` has started a job that never ends. */
const untilStarted = (run: (work: () => Promise<void>) => Promise<void>) =>
  new Promise<void>((resolve, reject) => run(() => new Promise(() => resolve())).catch(reject));
const disk = new NodeDisk();
process.chdir(createTempDirectory());
// A dead letter would store the paths of this checkout.
Error.stackTraceLimit = 0;

// A pod's volume, which is also a member's data directory.
const dataDir = resolve("pod");
const tree = new DataTree({ digest: true, extendedTypes: false, emulate353Ttl: false });
const history = { tree, lastEpoch: 0, epochIncrement: 1, salt: randomBytes(16) };
await podVolume(dataDir).stage((staging) =>
  restoreDirectory({ disk, clock: new NodeClock(), dataDir: staging, ...history }),
);
const clusterId = (await storage.readClusterId(disk, "pod/bootstrap/version-2"))?.id ?? assert.fail();
await podVolume(dataDir).bootstrap(
  { settings: SETTINGS, record: { host: "zk-0.zk", clusterId } },
  "server.1=127.0.0.1:22888:23888;127.0.0.1:22181\n",
);
const server = await startServer({ ...(await loadConfig({ file: "pod/conf/zoo.cfg" })), logger: silentLogger });
const address = `127.0.0.1:${server.address.port}`;
const open = () => connect(address, { auth: [SUPERUSER] });
const zk = await open();

// A tenant with a former member in its grace period, and a removed tenant.
const authFile = join(createTempDirectory(), "superuser");
writeFileSync(authFile, SUPERUSER.auth);
const tenant = (...args: string[]) => vivarium("tenant", ...args, "--server", address, "--auth-file", authFile);
const [oldMember, newMember] = [`digest:${digestId("web:old")}`, `digest:${digestId("web:new")}`];
await tenant("add", "web", "--path", "/teams/web", "--member", oldMember, "--znodes", "2", "--bytes", "1000");
await tenant("set", "web", "--add-member", newMember, "--remove-member", oldMember, "--grace", "1d", "--rate", "100");
await zk.create("/teams/web/config", "blue");
await tenant("add", "removed");
await tenant("remove", "removed");

// Backups, exports and roles.
await zk.create("/app", "text");
await zk.create("/app/binary", Buffer.of(0xc0, 0xff));
await zk.create("/app/read-only-", null, { mode: CreateMode.PERSISTENT_SEQUENTIAL, acl: READ_ACL_UNSAFE });
writeFileSync("backup.key", randomBytes(32).toString("hex"));
await vivarium("backup", "pod", "--to", "incremental");
const firstRun = { zxid: (await zk.getData("/app")).stat.pzxid, nodes: await listNodes(zk, "/app") };
await zk.setData("/app", "changed\ntext");
await vivarium("backup", "pod", "--to", "incremental");
await vivarium("backup", "pod", "--to", "plain");
await vivarium("backup", "pod", "--to", "encrypted", "--key-file", "backup.key");
for (const file of ["export.json", "export.yaml"])
  await vivarium("shell", "-server", address, "export", "/app", "-f", file);
await zk.create(
  "/zookeeper/roles",
  JSON.stringify({ readers: { members: ["world:anyone"], paths: { "/app/**": "r" } } }),
);

// Queues, with an item in each state.
for (const kind of Object.keys(queuesOf(zk)) as (keyof ReturnType<typeof queuesOf>)[]) {
  const { queue, put } = queuesOf(zk, { retryDelayMs: 1 })[kind];
  const putAndFail = async (value: string, options: Parameters<typeof queuesOf>[1]) => {
    await put(value);
    await (await queuesOf(zk, options)[kind].queue.take()).fail(new Error("it failed"));
  };
  await putAndFail("dead", { maxAttempts: 1 });
  await putAndFail("later", { retryDelayMs: HOUR_MS });
  await put("crashed");
  // Each worker records the crash of the previous one.
  for (const isLast of [false, false, true]) {
    const worker = await open();
    await untilStarted((work) => queuesOf(worker, { retryDelayMs: 1 })[kind].queue.run(work));
    if (isLast) {
      await putAndFail("failed", { retryDelayMs: 1 });
      await (await queue.take()).release();
    }
    await worker.close();
  }
  await put("fresh");
  await put("urgent");
}

// The other recipes with persistent nodes.
await new recipes.AtomicLong(zk, "/long").add(7);
await new recipes.AtomicValue(zk, "/value", { codec: text, initial: "" }).set("seven");
await new recipes.SharedCount(zk, "/count").set(7);
await new recipes.IdBlocks(zk, "/ids", { size: 7 }).next();
await new recipes.RateLimiter(zk, "/limiter", LIMITER).acquire(2);
await new recipes.Barrier(zk, "/barrier").set();
await new recipes.CountdownLatch(zk, "/latch", { count: 3 }).countDown();
await new recipes.FeatureFlags(zk, "/flags", { beta: false }).set("beta", { on: ["ann"] });
const configuration = new recipes.Configuration(zk, "/configuration", { codec: text, initial: "" });
await configuration.set("stable");
await configuration.rollOut("next", { percent: 7 });
const commit = new recipes.TwoPhaseCommit(zk, "/commit");
await Promise.all([commit.propose(["a"], 7), commit.proposal().then(() => commit.vote("a"))]);
const tick = Promise.withResolvers<Date>();
const stop = new AbortController();
const job = new recipes.ClusterJob(zk, "/job", { everyMs: 1000 }).run(tick.resolve, { signal: stop.signal });
const tickMs = (await tick.promise).getTime();
stop.abort();
await job;
await zk.close();

// The nodes of a process whose session is still open.
const old = await open();
const holder = { holder: "old" };
await new recipes.Mutex(old, "/mutex", holder).acquire();
await new recipes.MultiLock(old, ["/multi"], holder).acquire();
await new recipes.ReadWriteLock(old, "/read-write", holder).write.acquire();
await new recipes.Semaphore(old, "/semaphore", { limit: 1, ...holder }).acquire();
await new recipes.LeaderSelector(old, "/selector", holder).campaign();
await (await new recipes.LeaderLatch(old, "/leader", holder).start()).waitForLeadership();
await new recipes.Group(old, "/group").join("old", "data");
await new recipes.PersistentNode(old, "/node", "old").start();
await new recipes.TtlNode(old, "/ttl", "old", { ttlMs: HOUR_MS }).start();
await new recipes.ServiceDiscovery(old, "/services").register({ name: "api", port: 7 });
await untilStarted((work) => new recipes.SetPartitioner(old, "/partitions", ["a"]).run(work));
const barrier = new recipes.DoubleBarrier(old, "/double", { members: 2, ...holder });
await Promise.all([barrier.run(() => {}), barrier.run(() => {})]);
void barrier.enter();
while ((await old.getChildren("/double")).children.length === 0);

const contents = { queuesWithIds: ["fifo", "priority", "delay"], hasTenants: true };
const expected = { stoppedMs: Date.now(), tickMs, ...contents, firstRun, nodes: await listNodes(old, "/") };
writeFileSync("expected.json", `${JSON.stringify(expected, null, 1)}\n`);
await server.stop();
for (const file of globSync("pod/conf/*")) writeFileSync(file, readFileSync(file, "utf8").replaceAll(dataDir, "/data"));

// The same state in a snapshot, which a standalone server takes of a copy. Further sessions trigger it, and change no node.
const copy = createTempDirectory();
cpSync("pod/version-2", join(copy, "version-2"), { recursive: true });
writeFileSync(join(copy, "zoo.cfg"), `dataDir=${copy}\nclientPort=22182\nsnapCount=2\n${SETTINGS}\n`);
const standalone = await startServer({ ...(await loadConfig({ file: join(copy, "zoo.cfg") })), logger: silentLogger });
const newSnapshots = () => globSync(join(copy, "version-2/snapshot.2????????"));
while (newSnapshots().length === 0) await (await connect("127.0.0.1:22182")).close();
await standalone.stop();
const [snapshot = ""] = newSnapshots();
cpSync(snapshot, join("snapshot/version-2", basename(snapshot)));

// A standalone server with a separate log directory writes a snapshot at each stop.
const stopped = resolve("stop-snapshots");
const file = join(createTempDirectory(), "zoo.cfg");
writeFileSync(file, `dataDir=${stopped}\ndataLogDir=${stopped}/datalog\nclientPort=22182\n${SETTINGS}\n`);
for (const path of ["/first", "/second"]) {
  const running = await startServer({ ...(await loadConfig({ file })), logger: silentLogger });
  const client = await connect("127.0.0.1:22182");
  await client.create(path, "x");
  await client.close();
  await running.stop();
}

mkdirSync("rollback");
await storage.recordRollback(disk, "rollback", { epoch: 1, like: "expected.json" });

mkdirSync("states");
await storage.writeDigestAlarm(disk, "states", STATES.digestAlarm);
await storage.writeAcceptedDigest(disk, "states", STATES.digestAccepted);
await storage.writeRefusal(disk, "states", STATES.historyRefused);
await storage.writeSessionSecret(disk, "states", STATES.sessionSecret);
await storage.restrictVote(disk, "states", STATES.voteRestriction);
await storage.writeRepairState(disk, { snapshots: "states" }, STATES.repair);
await storage.writeLastBackup(disk, "states", STATES.lastBackup);

cpSync(".", target, { recursive: true });
// The old process does not close its session.
process.exit();
