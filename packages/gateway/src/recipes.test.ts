import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, Perms, text, type ZooKeeper } from "@vivarium/client";
import {
  type BaseQueue,
  ClusterJob,
  DelayQueue,
  Group,
  LeaderLatch,
  LeaderSelector,
  Mutex,
  PriorityQueue,
  Queue,
  ReadWriteLock,
  Semaphore,
  ServiceDiscovery,
  SetPartitioner,
  ShardedQueue,
} from "@vivarium/recipes";
import type { Responses } from "./responses.ts";
import { errorOf, type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

interface Listed {
  readonly path: string;
  readonly session: string | null;
  readonly data: { readonly text: string | null; readonly isTruncated: boolean; readonly isOmitted: boolean } | null;
  readonly [field: string]: unknown;
}
type Items = { readonly total: number | null; readonly items: Listed[] };
type View = { type: string; path: string; total: number; holders: number; oldestMs: number | null } & Record<
  "instances" | "contenders" | "members",
  Listed[]
> &
  Record<"waiting" | "delayed" | "running" | "dead", Items>;

/** Requests a view, which must not write. */
async function viewOf({ send, server }: GatewayFixture, path: string): Promise<View> {
  const zk = await server.connect();
  // The first request opens the gateway's session.
  await send("GET", "/v1/nodes/");
  const lastZxid = async () => {
    await zk.sync("/");
    return zk.session.lastZxid;
  };
  const before = await lastZxid();
  const response = await send("GET", `/v1/recipes${path}`);
  assert.equal(response.status, 200);
  assert.equal(await lastZxid(), before, "a view writes nothing");
  return ((await response.json()) as { recipe: View }).recipe;
}

const texts = (nodes: readonly Listed[]) => nodes.map(({ data }) => data?.text);
const sessionOf = (zk: ZooKeeper) => `0x${BigInt.asUintN(64, zk.session.id).toString(16)}`;
const ignore = () => undefined;

const contenders: readonly [
  title: string,
  type: string,
  holders: number,
  join: (zk: ZooKeeper, holder: string) => Promise<unknown>,
][] = [
  ["a LeaderLatch", "election", 1, (zk, holder) => new LeaderLatch(zk, "/r", { holder, onError: ignore }).start()],
  ["a LeaderSelector", "election", 1, (zk, holder) => new LeaderSelector(zk, "/r", { holder }).campaign()],
  [
    "an election in kazoo's format",
    "election",
    1,
    (zk, holder) => new LeaderSelector(zk, "/r", { holder, format: "kazoo" }).campaign(),
  ],
  [
    "an election whose leader has a lock's name, as with Curator's LeaderSelector,",
    "election",
    1,
    (zk, holder) =>
      holder === "a" ? new Mutex(zk, "/r", { holder }).acquire() : new LeaderSelector(zk, "/r", { holder }).campaign(),
  ],
  ...(["curator", "kazoo", "zookeeper", "go"] as const).map((format): (typeof contenders)[number] => [
    `a mutex in the format ${format}`,
    "lock",
    1,
    (zk, holder) => new Mutex(zk, "/r", { holder, format }).acquire(),
  ]),
  [
    "a read-write lock",
    "lock",
    2,
    (zk, holder) => new ReadWriteLock(zk, "/r", { holder })[holder === "c" ? "write" : "read"].acquire(),
  ],
  ["a semaphore", "semaphore", 2, (zk, holder) => new Semaphore(zk, "/r", { holder, limit: 2 }).acquire()],
];
for (const [title, type, holders, join] of contenders) {
  test(`${title} is shown with its holders first, then its waiters in order`, async (t) => {
    const fixture = await startGateway(t);
    const sessions: string[] = [];
    for (const holder of ["a", "b", "c"]) {
      const zk = await fixture.server.connect();
      sessions.push(sessionOf(zk));
      join(zk, holder).catch(ignore);
      await fixture.server.advance(0);
    }
    const view = await viewOf(fixture, type === "semaphore" ? "/r/leases" : "/r");
    assert.deepEqual([view.type, view.total, view.holders], [type, 3, holders]);
    assert.deepEqual(
      view.contenders.map(({ data, session, isHolder }) => [data?.text, session, isHolder]),
      ["a", "b", "c"].map((holder, index) => [holder, sessions[index], index < holders]),
    );
  });
}

for (const [format, expected] of [
  ["curator", ["1", "2"]],
  ["kazoo", ["z", "a"]],
] as const) {
  test(`a group in the format ${format} is shown with its members in order of joining`, async (t) => {
    const fixture = await startGateway(t);
    const group = new Group(await fixture.server.connect(), "/g", { format, onError: ignore });
    for (const [index, name] of ["z", "a"].entries())
      await group.join(name, format === "kazoo" ? "" : String(index + 1));
    const { type, total, members } = await viewOf(fixture, "/g");
    assert.deepEqual([type, total, texts(members)], ["group", 2, expected]);
  });
}

test("a service is shown with its instances, also beside a node that is not one", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const discovery = new ServiceDiscovery(zk, "/s", { payloadClass: "com.example.Meta", onError: ignore });
  await zk.create("/s/api/broken", '{"name":"api","id":"broken","uriSpec":{"parts":7}}', { makeParents: true });
  await discovery.register({ name: "api", address: "10.0.0.7", port: 80, payload: { zone: "a" } });
  await discovery.register({ name: "api", address: "::1", sslPort: 443, enabled: false, serviceType: "STATIC" });
  const { type, instances } = await viewOf(fixture, "/s/api");
  assert.deepEqual(
    [type, ...instances.map(({ instance, session }) => [instance, session])],
    [
      "service",
      [null, null],
      [{ address: "10.0.0.7", port: 80, sslPort: null, enabled: true, serviceType: "DYNAMIC" }, sessionOf(zk)],
      [{ address: "::1", port: null, sslPort: 443, enabled: false, serviceType: "STATIC" }, null],
    ],
  );
  assert.equal(instances[1]?.data?.text, '{"zone":"a"}');
});

const NESTED = "[".repeat(20_000) + "]".repeat(20_000);
for (const [place, fields] of [
  ["a class name", `"id":"deep","payload":[${NESTED},1]`],
  ["a payload", `"id":"deep","payload":${NESTED}`],
  ["a port", `"id":"deep","port":${NESTED}`],
]) {
  test(`deeply nested JSON as ${place} does not hide the other instances`, async (t) => {
    const fixture = await startGateway(t);
    const zk = await fixture.server.connect();
    await zk.create("/s/api/deep", `{"name":"api",${fields}}`, { makeParents: true });
    await new ServiceDiscovery(zk, "/s", { onError: ignore }).register({ name: "api" });
    assert.equal((await viewOf(fixture, "/s/api")).instances.length, 2);
    assert.equal((await fixture.send("GET", "/v1/services/")).status, 200);
  });
}

test("services are found at any depth, and one without instances only beside another", async (t) => {
  const { send, server } = await startGateway(t);
  const zk = await server.connect();
  await server.seed({
    "/a/s/folder": "",
    "/a/s/empty/gone": "",
    "/config/empty/gone": "",
    "/users/ada": '{"name":"Ada","id":"ada"}',
  });
  for (const path of ["/a/s/empty/gone", "/config/empty/gone"]) await zk.delete(path);
  for (const [base, name] of [
    ["/a/s", "api"],
    ["/a/s", "api"],
    ["/b", "mail"],
  ] as const)
    await new ServiceDiscovery(zk, base, { onError: ignore }).register({ name });
  const find = async (path: string) => (await send("GET", `/v1/services${path}`)).json();
  const inA = [
    { path: "/a/s/api", instances: 2 },
    { path: "/a/s/empty", instances: 0 },
  ];
  assert.deepEqual(await find("/"), { services: [...inA, { path: "/b/mail", instances: 1 }], isComplete: true });
  assert.deepEqual(await find("/a/s"), { services: inA, isComplete: true });
  assert.deepEqual(await find("/config"), { services: [], isComplete: true });
  await zk.setACL("/b", [{ perms: Perms.ADMIN, id: { scheme: "world", id: "anyone" } }]);
  assert.deepEqual(await find("/"), { services: inA, isComplete: false });
});

const overviewOf = async ({ send }: GatewayFixture) =>
  (await (await send("GET", "/v1/overview/")).json()) as Responses["overview"];

const treeOf = (count: number, pathOf: (index: number) => string) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [pathOf(index), "data"]));

for (const [title, tree, isComplete] of [
  ["1,200 leaves", treeOf(1200, (i) => `/keys/${i}a`), true],
  ["1,200 folders", treeOf(1200, (i) => `/keys/${i}a/b`), false],
  ["a deep and wide tree", treeOf(2401, (i) => `/keys/${[...i.toString(7).padStart(4, "0")].join("a/")}a`), false],
  ["30 large folders", treeOf(3000, (i) => `/keys-${i % 30}a/${i}a/b`), false],
  ["300 other nodes in the root", treeOf(300, (i) => `/${i}a`), true],
  ["a very long name", { [`/${"a".repeat(20_000)}/b`]: "" }, false],
] as const) {
  test(`a service is found beside ${title}`, async (t) => {
    const fixture = await startGateway(t);
    await fixture.server.seed(tree);
    const discovery = new ServiceDiscovery(await fixture.server.connect(), "/shop/eu/services", { onError: ignore });
    await discovery.register({ name: "orders" });
    const found = await overviewOf(fixture);
    assert.deepEqual(found.services, [{ path: "/shop/eu/services/orders", instances: 1 }]);
    assert.equal(found.isComplete, isComplete);
  });
}

test("the overview counts the items of each kind of queue, also of an idle one", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const options = { codec: text, maxAttempts: 1 };
  const flat = new Queue(zk, "/q/flat", options);
  const nested = new PriorityQueue(zk, "/q/nested", { ...options, format: "kazoo" });
  const sharded = new ShardedQueue(zk, "/q/sharded", { ...options, shardItems: 2 });
  for (const value of "abcde") {
    await Promise.all([flat.put(value), nested.put(value, { priority: 1 }), sharded.put(value)]);
  }
  for (const queue of [flat, nested, sharded]) {
    await (await queue.take()).fail(new Error("failed"));
    await queue.take();
  }
  const idle = new Queue(zk, "/q/idle", options);
  await idle.put("a");
  await (await idle.take()).done();
  const busy = { items: 4, running: 1, dead: 1, stalledMs: null };
  assert.deepEqual((await overviewOf(fixture)).queues, [
    { path: "/q/flat", ...busy },
    { path: "/q/idle", items: 0, running: 0, dead: 0, stalledMs: null },
    { path: "/q/nested", ...busy },
    { path: "/q/sharded", ...busy },
  ]);
});

test("the overview does not take an empty node for a service, unless it is beside one and no part of a queue", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await fixture.server.seed({ "/app/idle-lock": "", "/app/all/stopped/gone": "" });
  await zk.delete("/app/all/stopped/gone");
  await new ServiceDiscovery(zk, "/app/all", { onError: ignore }).register({ name: "orders" });
  await new Queue(zk, "/app/all/jobs", { codec: text }).put("a");
  await zk.ensurePath("/app/all/jobs-dead/gone");
  await zk.delete("/app/all/jobs-dead/gone");
  const { services } = (await (await fixture.send("GET", "/v1/overview/app")).json()) as Responses["overview"];
  assert.deepEqual(services, [
    { path: "/app/all/orders", instances: 1 },
    { path: "/app/all/stopped", instances: 0 },
  ]);
});

test("the overview shows a busy queue once, although it reads the entries and the locks at different times", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const queue = new Queue(zk, "/q", { codec: text });
  await queue.put("a");
  await (await queue.take()).done();
  // The entry came after the queue was listed. Its lock gives no Stat, like one that is released after it was listed.
  const acl = [{ perms: Perms.ADMIN, id: { scheme: "world", id: "anyone" } }];
  await zk.create("/q-locks/queue-0000000001", null, { mode: CreateMode.EPHEMERAL, acl });
  const { queues } = await overviewOf(fixture);
  assert.deepEqual(
    queues.map(({ path }) => path),
    ["/q"],
  );
});

test("the overview searches folders whose names end like sequential nodes", async (t) => {
  const fixture = await startGateway(t);
  await fixture.server.seed({ "/accounts/111111111111": "data" });
  await new Queue(await fixture.server.connect(), "/accounts/222222222222/jobs", { codec: text }).put("a");
  const { queues } = await overviewOf(fixture);
  assert.deepEqual(queues, [{ path: "/accounts/222222222222/jobs", items: 1, running: 0, dead: 0, stalledMs: null }]);
});

test("locks with huge names make the search incomplete, and do not exhaust the gateway's memory", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await new ServiceDiscovery(zk, "/services", { onError: ignore }).register({ name: "orders" });
  const options = { mode: CreateMode.EPHEMERAL_SEQUENTIAL, makeParents: true };
  for (let index = 0; index < 40; index++) {
    await zk.create(`/locks/${index % 8}a/_c_${"a".repeat(900_000)}-lock-`, null, options);
  }
  const { services, isComplete } = await overviewOf(fixture);
  assert.deepEqual(services, [{ path: "/services/orders", instances: 1 }]);
  assert.equal(isComplete, false);
});

test("the overview has the leaders, and the locks that are held", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await new Mutex(zk, "/quiet", { holder: "a" }).acquire();
  await (await new Mutex(zk, "/released").acquire()).release();
  await new Semaphore(zk, "/spare", { limit: 2, holder: "a" }).acquire();
  for (const [index, holder] of ["a", "b", "c"].entries()) {
    await new LeaderLatch(zk, "/election", { holder, onError: ignore }).start();
    const acquired = [new Mutex(zk, "/mutex", { holder }), new Semaphore(zk, "/slots", { limit: 1, holder })].map(
      (lock) => lock.acquire().catch(ignore),
    );
    if (index === 0) await Promise.all(acquired);
  }
  const countOf = async (path: string) => (await zk.exists(path))?.numChildren;
  while ((await countOf("/slots/leases")) !== 2 || (await countOf("/slots/locks")) !== 2);
  const { elections, locks } = await overviewOf(fixture);
  const contended = { holders: 1, waiting: 2, holder: "a" };
  assert.deepEqual(elections, [{ path: "/election", type: "election", ...contended }]);
  assert.deepEqual(locks, [
    { path: "/mutex", type: "lock", ...contended },
    { path: "/quiet", type: "lock", ...contended, waiting: 0 },
    { path: "/slots/leases", type: "semaphore", ...contended },
    { path: "/spare/leases", type: "semaphore", ...contended, waiting: 0 },
  ]);
});

test("every route counts each waiter of a semaphore once", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  for (const holder of ["a", "b", "c", "d"]) {
    new Semaphore(zk, "/pool", { limit: 2, holder }).acquire({ leases: 2 }).catch(ignore);
    await fixture.server.advance(0);
  }
  for (const path of ["/pool", "/pool/leases", "/pool/locks"]) {
    assert.deepEqual(texts((await viewOf(fixture, path)).contenders), ["a", "a", "b", "c", "d"]);
    const { locks } = (await (await fixture.send("GET", `/v1/overview${path}`)).json()) as Responses["overview"];
    assert.deepEqual(locks, [{ path: "/pool/leases", type: "semaphore", holders: 2, waiting: 3, holder: "a" }]);
  }
  for (const url of ["/?recursive=true", "/pool/locks?recursive=true", "/pool/leases"]) {
    const { locks } = (await (await fixture.send("GET", `/v1/locks${url}`)).json()) as Responses["locks"];
    assert.deepEqual(
      locks.map(({ path, waiting }) => `${path} ${waiting.map(({ holder }) => holder)}`),
      ["/pool/leases b,c,d"],
    );
  }
});

test("a deadlock is found beside a lock that the caller may not read, and the report is then incomplete", async (t) => {
  const fixture = await startGateway(t);
  const [first, second] = [await fixture.server.connect(), await fixture.server.connect()];
  for (const [a, b] of [
    [first, second],
    [second, first],
  ] as const) {
    new Mutex(a, "/mutex").acquire().catch(ignore);
    new Semaphore(b, "/pool", { limit: 1 }).acquire().catch(ignore);
    await fixture.server.advance(0);
  }
  for (const isComplete of [true, false]) {
    for (const url of ["/v1/overview/", "/v1/locks/?recursive=true"]) {
      const found = (await (await fixture.send("GET", url)).json()) as Responses["overview" | "locks"];
      const cycles = found.deadlocks.map((cycle) => cycle.map(({ waitsFor }) => waitsFor).sort());
      assert.deepEqual([cycles, found.isComplete], [[["/mutex", "/pool/leases"]], isComplete]);
    }
    await first.ensurePath("/private");
    for (const client of [first, second])
      await client.create("/private/lock-", "", { mode: CreateMode.EPHEMERAL_SEQUENTIAL, acl: ADMIN_ONLY });
  }
});

test("the overview has the members and the locks of a SetPartitioner", async (t) => {
  const fixture = await startGateway(t);
  const items = Array.from({ length: 12 }, (_, index) => `shard-${index}`);
  const stop = new AbortController();
  const runs: Promise<void>[] = [];
  for (const name of ["a", "b", "c"]) {
    const partitioner = new SetPartitioner(await fixture.server.connect(), "/shards", items, { name });
    runs.push(partitioner.run(ignore, { signal: stop.signal }));
  }
  await fixture.server.advance(1000);
  const { groups, locks } = await overviewOf(fixture);
  stop.abort();
  await Promise.all(runs);
  assert.deepEqual(groups, [{ path: "/shards/members", members: 3, names: ["a", "b", "c"] }]);
  assert.equal(
    locks
      .map(({ holder }) => holder)
      .sort()
      .join(""),
    "a".repeat(4) + "b".repeat(4) + "c".repeat(4),
  );
});

test("the overview of thousands of held locks is bounded, and says that it is incomplete", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const options = { mode: CreateMode.EPHEMERAL_SEQUENTIAL, makeParents: true };
  await Promise.all(Array.from({ length: 2000 }, (_, index) => zk.create(`/locks/${index}a/lock-`, "a", options)));
  await new Group(zk, "/workers").join("a");
  const { locks, groups, isComplete } = await overviewOf(fixture);
  assert.ok(locks.length > 100 && locks.length <= 1000, `${locks.length} locks`);
  assert.deepEqual([groups.length, isComplete], [1, false]);
});

const ephemerals = (zk: ZooKeeper, names: readonly string[]) =>
  Promise.all(names.map((name) => zk.create(`/g/${name}`, "data", { mode: CreateMode.EPHEMERAL, makeParents: true })));
const numbered = (count: number) => Array.from({ length: count }, (_, index) => `m${100 + index}`);

const groups: readonly [
  title: string,
  fill: (zk: ZooKeeper) => Promise<unknown>,
  members?: number,
  names?: string[],
][] = [
  ["a kazoo party", (zk) => new Group(zk, "/g", { format: "kazoo" }).join("ada"), 1, ["ada"]],
  ["a large group", (zk) => ephemerals(zk, numbered(100)), 100, numbered(5)],
  ["a member with a long name", (zk) => ephemerals(zk, ["a".repeat(5000)]), 1, ["a".repeat(64)]],
  ["the locks of a queue", (zk) => ephemerals(zk, ["queue-0000000001", "queue-0000000001.0123456789abcdef"])],
  ...[5, 40].map((count): (typeof groups)[number] => [
    `${count} ephemeral nodes beside a folder`,
    (zk) => ephemerals(zk, numbered(count)).then(() => zk.ensurePath("/g/z/config")),
  ]),
];

for (const [title, fill, members, names] of groups) {
  test(`the overview shows ${title} as ${names ? "a group, with its first names" : "no group"}`, async (t) => {
    const fixture = await startGateway(t);
    await fill(await fixture.server.connect());
    assert.deepEqual((await overviewOf(fixture)).groups, names ? [{ path: "/g", members, names }] : []);
  });
}

test("a cluster job is shown with its last run, also when no process runs it, and other times are no jobs", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const stop = new AbortController();
  let lastRunMs = 0;
  const job = (tick: Date) => {
    lastRunMs = tick.getTime();
    stop.abort();
  };
  await fixture.server.advanceUntil(
    new ClusterJob(zk, "/jobs/report", { everyMs: 1000 }).run(job, { signal: stop.signal }),
  );
  const { data } = await zk.getData("/jobs/report");
  const others = { number: `${lastRunMs}`, date: new Date(lastRunMs).toISOString(), bad: `${data}`.replace("-", "x") };
  for (const [name, value] of Object.entries(others)) {
    await zk.create(`/jobs/${name}`, value);
    assert.equal(await viewOf(fixture, `/jobs/${name}`), null);
  }
  await new Mutex(zk, "/jobs/report/mutex").acquire();
  const { jobs, locks } = await overviewOf(fixture);
  assert.deepEqual([jobs, locks.length], [[{ path: "/jobs/report", lastRunMs }], 1]);
  assert.deepEqual(await viewOf(fixture, "/jobs/report"), { type: "job", lastRunMs });

  await fixture.server.seed(Object.fromEntries(numbered(300).map((name) => [`/tenants/${name}`, `${data}`])));
  assert.equal((await overviewOf(fixture)).jobs.length, 301);
});

const MINUTE_MS = 60_000;
/** Two polls of the console: long enough for the gateway to conclude that no item is being removed. */
const QUIET_MS = 6000;

async function filled<Kind extends Queue<string> | ShardedQueue<string>>(queue: Kind, count = 5): Promise<Kind> {
  for (let index = 0; index < count; index++) await queue.put("a");
  return queue;
}
const plain = (zk: ZooKeeper, options = {}) => filled(new Queue(zk, "/q", { codec: text, ...options }));
const sharded = (zk: ZooKeeper, count = 5) => filled(new ShardedQueue(zk, "/q", { codec: text, shardItems: 1 }), count);
const finishOne = async (queue: BaseQueue<string>) => (await queue.take()).done();
async function refilled(queue: Queue<string> | ShardedQueue<string>): Promise<void> {
  await finishOne(await filled(queue, 1));
  await filled(queue);
}
const rawEntry = (zk: ZooKeeper, prefix = "queue-", options = {}) =>
  zk.create(`/q/${prefix}`, "a", { mode: CreateMode.PERSISTENT_SEQUENTIAL, makeParents: true, ...options });
const dueIn = (zk: ZooKeeper, ms: number) =>
  rawEntry(zk, `queue-|${(zk.environment.clock.wallMs() + ms).toString(16).toUpperCase()}|`);
const ADMIN_ONLY = [{ perms: Perms.ADMIN, id: { scheme: "world", id: "anyone" } }];

/**
 * `fill` runs ten minutes before the first look, and a function that it returns runs before each look. `minutes` is how
 * long the queue is reported to be stalled at each of two looks.
 */
const stalls: readonly [title: string, minutes: (number | null)[], fill: (zk: ZooKeeper) => Promise<unknown>][] = [
  ["has never had a worker", [10, 10], plain],
  ["is in kazoo's format and has no worker", [10, 10], (zk) => plain(zk, { format: "kazoo" })],
  ["has 40 shards and no worker", [10, 10], (zk) => sharded(zk, 40)],
  ["was filled by Curator and has no worker", [10, 10], rawEntry],
  ["has lost its worker", [null, 10], async (zk) => finishOne(await plain(zk))],
  ["has shards and has lost its worker", [null, 10], async (zk) => finishOne(await sharded(zk))],
  ["lost its worker while it was empty", [10, 10], async (zk) => refilled(new Queue(zk, "/q", { codec: text }))],
  [
    "has shards and lost its worker while it was empty",
    [10, 10],
    (zk) => refilled(new ShardedQueue(zk, "/q", { codec: text, shardItems: 2 })),
  ],
  [
    "has a producer and has lost its worker",
    [null, 10],
    async (zk) => {
      const queue = await plain(zk);
      await finishOne(queue);
      return () => queue.put("a");
    },
  ],
  ["has a long job running", [null, null], async (zk) => (await plain(zk)).take()],
  ["has shards and a long job running", [null, null], async (zk) => (await sharded(zk, 40)).take()],
  ["has a job running with another lockPath", [null, null], async (zk) => (await plain(zk, { lockPath: "/l" })).take()],
  ["has a worker between two items", [null, null], (zk) => plain(zk).then((queue) => () => finishOne(queue))],
  [
    "has shards and a worker between two items",
    [null, null],
    (zk) => sharded(zk).then((queue) => () => finishOne(queue)),
  ],
  [
    "has a slow Curator consumer without locks",
    [null, null],
    (zk) => Promise.all([rawEntry(zk), rawEntry(zk)]).then(([{ path }]) => zk.delete(path)),
  ],
  [
    "was filled by this library and has a Curator consumer without locks",
    [null, null],
    async (zk) => {
      await plain(zk);
      return async () => zk.delete(`/q/${(await zk.getChildren("/q")).children.sort()[0]}`);
    },
  ],
  ["has only new items", [null, null], async (zk) => () => rawEntry(zk)],
  ["has a new item with an old due time", [null, null], async (zk) => () => dueIn(zk, -60 * MINUTE_MS)],
  ["has an item that is not due", [null, null], (zk) => dueIn(zk, 60 * MINUTE_MS)],
  ["has an item that has just become due", [null, null], (zk) => dueIn(zk, 10 * MINUTE_MS - 1000)],
  [
    "has an item that is overdue, behind 1,500 that are not due",
    [3, 3],
    (zk) => Promise.all(Array.from({ length: 1501 }, (_, index) => dueIn(zk, (index < 1500 ? 60 : 7) * MINUTE_MS))),
  ],
  [
    "has an item that is backing off",
    [null, null],
    async (zk) => {
      const queue = await filled(new Queue(zk, "/q", { codec: text, retryDelayMs: 60 * MINUTE_MS }), 1);
      await (await queue.take()).fail(new Error("failed"));
    },
  ],
  [
    "has locks that the caller may not list",
    [null, null],
    (zk) => plain(zk).then(() => zk.setACL("/q-locks", ADMIN_ONLY)),
  ],
  ["has an item that the caller may not read", [null, null], (zk) => rawEntry(zk, "queue-", { acl: ADMIN_ONLY })],
];

for (const [title, minutes, fill] of stalls) {
  test(`a queue that ${title} is ${minutes[1] === null ? "not " : ""}stalled`, async (t) => {
    const fixture = await startGateway(t);
    const beforeLook = await fill(await fixture.server.connect());
    const seen = [];
    for (const ms of [10 * MINUTE_MS, QUIET_MS]) {
      await fixture.server.advance(ms);
      if (typeof beforeLook === "function") await beforeLook();
      const stalledMs = (await overviewOf(fixture)).queues[0]?.stalledMs;
      const { recipe } = (await (await fixture.send("GET", "/v1/recipes/q")).json()) as Responses["recipes"];
      assert.equal(recipe?.type === "queue" && recipe.stalledMs, stalledMs);
      seen.push(stalledMs && Math.floor(stalledMs / MINUTE_MS));
    }
    assert.deepEqual(seen, minutes);
  });
}

test("the overview shows nothing of what the caller may not read, and says that it is incomplete", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await new LeaderLatch(zk, "/private/election", { onError: ignore }).start();
  await zk.setACL("/private", [{ perms: Perms.ADMIN, id: { scheme: "world", id: "anyone" } }]);
  assert.deepEqual(await overviewOf(fixture), {
    services: [],
    queues: [],
    elections: [],
    locks: [],
    deadlocks: [],
    groups: [],
    jobs: [],
    isComplete: false,
  });
});

const plainNodes: readonly [title: string, tree: Record<string, string>][] = [
  ["a missing node", {}],
  ["an empty node beside one named like a queue's locks", { "/n": "", "/n-locks": "" }],
  ["a node with ordinary children", { "/n/a": "1", "/n/entries": "" }],
  ["a node with persistent children that are named like locks", { "/n/lock-0000000001": "" }],
  ["a node with other JSON that has a name and an id", { "/n/ada": '{"name":"Ada","id":"ada"}' }],
];
for (const [title, tree] of plainNodes) {
  test(`${title} is no recipe`, async (t) => {
    const fixture = await startGateway(t);
    await fixture.server.seed(tree);
    assert.equal(await viewOf(fixture, "/n"), null);
  });
}

const OPTIONS = { codec: text, holder: "me", retryDelayMs: 60_000, onError: ignore };
type Open = (
  zk: ZooKeeper,
  options: typeof OPTIONS & { maxAttempts?: number },
) => [BaseQueue<string>, (value: string) => Promise<void>];
const withPut = <Q extends BaseQueue<string>>(
  queue: Q,
  put: (queue: Q, value: string) => Promise<void>,
): ReturnType<Open> => [queue, (value) => put(queue, value)];

const queues: readonly [title: string, deadPath: string, open: Open][] = [
  ["a queue", "/q-dead", (zk, options) => withPut(new Queue(zk, "/q", options), (q, value) => q.put(value))],
  [
    "a queue with ids",
    "/q-dead",
    (zk, options) => withPut(new Queue(zk, "/q", options), (q, value) => q.put(value, { id: "98765432101" })),
  ],
  [
    "a queue in kazoo's format",
    "/q/dead",
    (zk, options) => withPut(new Queue(zk, "/q", { ...options, format: "kazoo" }), (q, value) => q.put(value)),
  ],
  ...[0, -3].map((priority): (typeof queues)[number] => [
    `a queue with priority ${priority}`,
    "/q-dead",
    (zk, options) => withPut(new PriorityQueue(zk, "/q", options), (q, value) => q.put(value, { priority })),
  ]),
  [
    "a delay queue",
    "/q-dead",
    (zk, options) => withPut(new DelayQueue(zk, "/q", options), (q, value) => q.put(value, { delayMs: 0 })),
  ],
  [
    "a sharded queue",
    "/q/dead",
    (zk, options) => withPut(new ShardedQueue(zk, "/q", { ...options, shardItems: 2 }), (q, value) => q.put(value)),
  ],
];
for (const [title, deadPath, open] of queues) {
  test(`${title} is shown with the items in each state`, async (t) => {
    const fixture = await startGateway(t);
    const zk = await fixture.server.connect();
    const [queue, put] = open(zk, OPTIONS);
    for (const value of ["dead", "delayed", "running", "first", "second"]) await put(value);
    await (await open(zk, { ...OPTIONS, maxAttempts: 1 })[0].take()).fail(new Error("broken"));
    await (await queue.take()).fail(new Error("later"));
    await queue.take();
    await fixture.server.advance(2000);
    const view = await viewOf(fixture, "/q");
    const { waiting, delayed, running, dead } = view;
    assert.deepEqual(
      [waiting, delayed, running, dead].map(({ total, items }) => [total, ...texts(items)]),
      [
        [2, "first", "second"],
        [1, "delayed"],
        [1, "running"],
        [1, "dead"],
      ],
    );
    const consumer = running.items[0]?.["consumer"] as Listed;
    assert.deepEqual([consumer.session, consumer.data?.text], [sessionOf(zk), "me"]);
    assert.deepEqual([dead.items[0]?.["error"], delayed.items[0]?.["failures"]], ["Error: broken", 1]);
    assert.equal(view.oldestMs, running.items[0]?.["createdMs"]);
    assert.deepEqual(await viewOf(fixture, deadPath), view);
  });
}

test("an item of a delay queue is shown as delayed, with its due time", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const dueMs = zk.environment.clock.wallMs() + 3_600_000;
  await new DelayQueue(zk, "/q", OPTIONS).put("later", { delayMs: 3_600_000 });
  const { waiting, delayed } = await viewOf(fixture, "/q");
  assert.deepEqual([waiting.total, delayed.items.map((item) => [item["id"], item["dueMs"]])], [0, [[null, dueMs]]]);
});

const zookeeperFormat: Open = (zk, options) =>
  withPut(new Queue(zk, "/q", { ...options, format: "zookeeper" }), (q, value) => q.put(value));
for (const [title, , open] of [...queues, ["a queue in ZooKeeper's format", "", zookeeperFormat] as const]) {
  test(`a dead letter of ${title} is retried once, under a name that its consumers accept`, async (t) => {
    const fixture = await startGateway(t);
    const [queue, put] = open(await fixture.server.connect(), { ...OPTIONS, maxAttempts: 1 });
    await put("again");
    const failed = await queue.take();
    await failed.fail(new Error("broken"));
    const [{ name } = assert.fail()] = await queue.deadLetters();
    assert.equal((await fixture.send("POST", `/v1/redrive/q?name=${name}`)).status, 204);
    assert.equal((await errorOf(await fixture.send("POST", `/v1/redrive/q?name=${name}`))).code, "NONODE");
    const { value, path, attempt } = await queue.take();
    const withoutSequence = (entry: string) => entry.slice(entry.lastIndexOf("/"), -10);
    assert.deepEqual([value, withoutSequence(path), attempt], ["again", withoutSequence(failed.path), 1]);
    assert.deepEqual([await queue.size(), await queue.deadLetters()], [1, []]);
  });
}

const PLAIN_ENTRY = "/q/queue-0000000000";
const DELAYED_ENTRY = "/q/queue-|18F2C5A0B00|0000000000";
const LONG_ID = "x".repeat(5000);
for (const [title, entry, fields] of [
  ["does not say how its entry was named", PLAIN_ENTRY, {}],
  ["would create a node elsewhere", PLAIN_ENTRY, { id: "/x/", prefix: "queue-|/x/|" }],
  ["has a separator in its id", PLAIN_ENTRY, { id: "a|b", prefix: "queue-|a|b|" }],
  ["has an id that is no text", PLAIN_ENTRY, { id: [1], prefix: "queue-|1|" }],
  ["has a very long id", PLAIN_ENTRY, { id: LONG_ID, prefix: `queue-|${LONG_ID}|` }],
  ["has a very long error", PLAIN_ENTRY, { error: "x".repeat(100_000), prefix: "queue-" }],
  ["has negative attempts", PLAIN_ENTRY, { attempts: -1, prefix: "queue-" }],
  ["names another format", PLAIN_ENTRY, { prefix: "qn-" }],
  ["names kazoo's format in a flat queue", PLAIN_ENTRY, { rank: 100, prefix: "entry-100-" }],
  ["has a priority in a FIFO queue", PLAIN_ENTRY, { prefix: "queue-100000000" }],
  ["has no due time in a delay queue", DELAYED_ENTRY, { prefix: "queue-" }],
  ["has a negative due time", DELAYED_ENTRY, { rank: -1, prefix: "queue-|000000-1|" }],
] as const) {
  test(`a dead letter that ${title} is not retried`, async (t) => {
    const { send, server } = await startGateway(t);
    const header = { rank: 0, attempts: 1, error: "", ...fields };
    await server.seed({ [entry]: "", "/q-dead/dead-0000000000": `${JSON.stringify(header)}\nx` });
    const before = server.dump();
    assert.equal((await send("POST", "/v1/redrive/q?name=dead-0000000000")).status, 409);
    assert.deepEqual(server.dump(), before);
  });
}

test("a view reads a few megabytes of large dead letters, and lists the others, which can be retried too", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const queue = new Queue(zk, "/q", { ...OPTIONS, maxAttempts: 1 });
  const large = "x".repeat(600_000);
  for (const value of [...Array<string>(10).fill(large), "small"]) {
    await queue.put(value);
    await (await queue.take()).fail(new Error("broken"));
  }
  const { dead } = await viewOf(fixture, "/q");
  const shown = [false, "Error: broken"];
  assert.deepEqual(
    dead.items.map(({ data, error }) => [data?.isOmitted, error]),
    [...Array(8).fill(shown), [true, null], [true, null], shown],
  );
  assert.equal((await fixture.send("POST", "/v1/redrive/q?name=dead-0000000009")).status, 204);
  assert.equal((await queue.take()).value, large);
});

test("a view shows the cause and the stack of a dead letter, within limits", async (t) => {
  const fixture = await startGateway(t);
  const letter = (fields: object) =>
    `${JSON.stringify({ rank: 0, attempts: 1, error: "e", prefix: "queue-", ...fields })}\n`;
  await fixture.server.seed({
    [PLAIN_ENTRY]: "",
    "/q-dead/dead-0000000000": letter({ cause: "refused", stack: "at job" }),
    "/q-dead/dead-0000000001": letter({}),
    "/q-dead/dead-0000000002": letter({ cause: [], stack: "x".repeat(10_000) }),
  });
  const { dead } = await viewOf(fixture, "/q");
  assert.deepEqual(
    dead.items.map(({ error, cause, stack }) => [error, cause, stack]),
    [
      ["e", "refused", "at job"],
      ["e", undefined, undefined],
      ["e", undefined, "x".repeat(2000)],
    ],
  );
});

test("a view parses neither a long header nor a large instance", async (t) => {
  const fixture = await startGateway(t);
  const instance = (id: string, payload: unknown) => JSON.stringify({ name: "api", id, port: 1, payload });
  await fixture.server.seed({
    [PLAIN_ENTRY]: "",
    "/q-dead/dead-0000000000": `{"rank":0,"attempts":1,"error":"e","prefix":"queue-"${" ".repeat(100_000)}}\n`,
    "/api/a": instance("a", 1),
    "/api/b": instance("b", Array(2000).fill([])),
    "/api/c": instance("c", "x".repeat(100_000)),
  });
  assert.equal((await viewOf(fixture, "/q")).dead.items[0]?.["error"], null);
  const { instances } = await viewOf(fixture, "/api");
  assert.deepEqual(
    instances.map((node) => [node["instance"] !== null, node.data?.isOmitted]),
    [
      [true, false],
      [true, true],
      [false, true],
    ],
  );
});

test("a retry creates no shard, because the size and the ACL of shards are unknown", async (t) => {
  const { send, server } = await startGateway(t);
  const zk = await server.connect();
  const queue = new ShardedQueue(zk, "/q", { ...OPTIONS, maxAttempts: 1, shardItems: 10_000 });
  await queue.put("dead");
  await (await queue.take()).fail(new Error("broken"));
  for (let batch = 0; batch < 5; batch++) {
    const transaction = zk.multi();
    for (let count = 0; count < 1000; count++)
      transaction.create("/q/shard-0000000000/entries/entry-100-", "x", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
    await transaction.commit();
  }
  assert.equal((await send("POST", "/v1/redrive/q?name=dead-0000000000")).status, 204);
  assert.equal(await zk.exists("/q/shard-0000000001"), null);
});

test("an emptied queue is shown although its consumers have markers", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const queue = new Queue(zk, "/q", OPTIONS);
  await queue.put("done");
  await (await queue.take()).done();
  for (const count of [1, 2, 3]) await zk.create(`/q-locks/_vivarium-${String(count).repeat(32)}.journal`);
  assert.equal((await viewOf(fixture, "/q")).waiting.total, 0);
});

test("a view shows only what the caller may read, and a retry needs the caller's own permissions", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect({ auth: [{ scheme: "digest", auth: "anna:pass" }] });
  const queue = new Queue(zk, "/q", { ...OPTIONS, maxAttempts: 1 });
  for (const value of ["dead", "gold"]) await queue.put(value);
  await (await queue.take()).fail(new Error("gold"));
  const own = [{ perms: Perms.ALL, id: { scheme: "auth", id: "" } }];
  for (const path of ["/q/queue-0000000001", "/q-dead"]) await zk.setACL(path, own);
  await fixture.server.advance(2000);
  const { waiting, dead } = await viewOf(fixture, "/q");
  assert.deepEqual([waiting.total, waiting.items[0]?.data, dead], [1, null, { total: null, items: [] }]);
  const redrive = (headers = {}) => fixture.send("POST", "/v1/redrive/q?name=dead-0000000000", { headers });
  assert.equal((await redrive()).status, 401);
  assert.equal((await redrive({ authorization: `Basic ${btoa("anna:pass")}` })).status, 204);
  await zk.setACL("/q", own);
  await fixture.server.advance(2000);
  assert.equal(await viewOf(fixture, "/q"), null);
});

test("a view of many large children counts them all, and returns a few previews", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await zk.create("/q");
  await zk.create("/q/qn-", "é".repeat(100_000), { mode: CreateMode.PERSISTENT_SEQUENTIAL });
  for (let batch = 0; batch < 12; batch++) {
    const transaction = zk.multi();
    for (let count = 0; count < 1000; count++)
      transaction.create("/q/qn-", "x", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
    await transaction.commit();
  }
  const { waiting, running } = await viewOf(fixture, "/q?limit=2");
  assert.deepEqual([waiting.total, running.total], [12_001, null]);
  assert.deepEqual(
    waiting.items.map(({ data }) => [data?.text, data?.isTruncated]),
    [
      ["é".repeat(150), true],
      ["x", false],
    ],
  );
});
