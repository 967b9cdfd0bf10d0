// Tests the traffic features on a complete server with a virtual clock and raw protocol clients.
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { decode, encode } from "@vivarium/core/jute";
import {
  CreateMode,
  ErrorCode,
  ExtendedMultiReadRequest,
  ExtendedOp,
  formatTenant,
  GetDataResponse,
  ListWithDataRequest,
  OpCode,
  TENANT_REPORT_PATH,
  TENANTS_PATH,
  type TenantLimits,
  type TenantReport,
  VIRTUAL_CZXID,
  VirtualPath,
} from "@vivarium/core/protocol";
import { collectLogs, MemoryDisk, MemoryNetwork, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import {
  alone,
  auth,
  checkNotExists,
  closeSession,
  create,
  createBody,
  createIfNotExists,
  exists,
  getChildren,
  getData,
  multi,
  openStream,
  ping,
  RawClient,
  type Request,
  raw,
  remove,
  removeRecursive,
  setData,
  sync,
} from "@vivarium/test-support";
import { parseConfig } from "../config/index.ts";
import { answerFourLetterWord } from "../four-letter-words/index.ts";
import { collectMetrics } from "../metric-tables/index.ts";
import type { Distribution } from "../metrics/index.ts";
import { createEnvironment, StandaloneServer, startOrCleanUp } from "../service/index.ts";
import { Traffic } from "./traffic.ts";

const digestOf = (user: string) => `${user}:${hash("sha1", `${user}:pw`, "base64")}`;
const configOf = (lines: string) =>
  parseConfig({
    text: `dataDir=/data\nclientPort=2181\nclientPortAddress=10.0.0.1\npreAllocSize=0\ntickTime=1000
DigestAuthenticationProvider.superDigest=${digestOf("super")}\n${lines}`,
  }).config;

async function start(lines = "", limits: { maxRateWaitMs?: number; maxNamespaces?: number } = {}) {
  const [config, clock, random] = [configOf(lines), new VirtualClock(), new SeededRandom(1)];
  const { logger, records } = collectLogs();
  const network = new MemoryNetwork({ clock });
  // A separate random generator keeps the samples independent of the server's other random numbers.
  const traffic = new Traffic({ config, clock, random: new SeededRandom(1), logger, ...limits });
  const environment = createEnvironment({
    clock,
    random,
    disk: new MemoryDisk({ clock, random }),
    network: network.host("10.0.0.1"),
    maxRateWaitMs: limits.maxRateWaitMs,
  });
  const server = await clock.runUntil(
    startOrCleanUp(
      new StandaloneServer({ config, logger, environment: traffic.installIn(environment), answerFourLetterWord }),
    ),
  );
  const client = async (user?: string, address = "10.0.0.9") => {
    const rawClient = new RawClient(network.host(address).connect({ host: "10.0.0.1", port: 2181 }), () =>
      clock.run(0),
    );
    await clock.run(0);
    await rawClient.handshake({ timeOut: 4000 });
    if (user !== undefined) await rawClient.call(auth("digest", user));
    rawClient.take();
    return rawClient;
  };
  return { clock, traffic, records, client, server, stats: server.status().stats };
}

const times = (count: number, request: Request) => new Array<Request>(count).fill(request);
const servedCount = ({ replies }: RawClient) => replies.filter(({ err }) => err !== ErrorCode.THROTTLEDOP).length;
const multiCreate = (...paths: string[]) =>
  multi(...paths.map((path) => ({ type: OpCode.create, ...createBody(path) })));

const listPart = (path: string) =>
  ({ type: ExtendedOp.listWithData, path, watch: false, filter: 0, withStat: true, withData: true }) as const;
const listWithData = (path: string) => raw(ExtendedOp.listWithData, encode(ListWithDataRequest, listPart(path)));
const KEEPER_READS = [
  listWithData("/a"),
  raw(OpCode.multiRead, encode(ExtendedMultiReadRequest, [listPart("/none"), listPart("/a")])),
];

// Each row lists how many of 20 requests are served for: a client that impersonates Bob, Bob, Bob at another address,
// and an unauthenticated client at Bob's address.
for (const [rule, request, expectedCounts] of [
  ["10", exists("/a"), [10, 0, 0, 0]],
  ["10", ping, [20, 20, 20, 20]],
  ["10", raw(OpCode.getData), [10, 0, 0, 0]],
  ["10", multi(), [10, 0, 0, 0]],
  ["10 writes", exists("/a"), [20, 20, 20, 20]],
  ["10 reads", create("/a"), [20, 20, 20, 20]],
  ["10 writes below /a", create("/a"), [10, 0, 0, 0]],
  ["10 below /a", exists("/a/b"), [10, 0, 0, 0]],
  ...KEEPER_READS.map((read) => ["10 below /a", read, [10, 0, 0, 0]] as const),
  ["10 below /a", exists("/ab"), [20, 20, 20, 20]],
  ["10 below /a", multiCreate("/b", "/a/1", "/a/2"), [5, 0, 0, 0]],
  ["10 reads below /a", alone(checkNotExists("/a")), [10, 0, 0, 0]],
  ["10 writes below /a", alone(createIfNotExists("/a")), [10, 0, 0, 0]],
  ["10 writes below /a", multi(removeRecursive("/a/1"), checkNotExists("/b"), createIfNotExists("/a/2")), [5, 0, 0, 0]],
  ["10 writes below /a/b", alone(removeRecursive("/a")), [10, 0, 0, 0]],
  ["10 writes below /ab", alone(removeRecursive("/a")), [20, 20, 20, 20]],
  ["10 writes below /a/b", multi(checkNotExists("/a"), removeRecursive("/other")), [20, 20, 20, 20]],
  ["10 reads below /a/b", listWithData("/a"), [10, 0, 0, 0]],
  ...["/", ""].map((path) => ["10 reads below /a", listWithData(path), [10, 0, 0, 0]] as const),
  ["10 reads below /a/b/c", listWithData("/a"), [20, 20, 20, 20]],
  ["10 for digest:bob", exists("/a"), [10, 10, 0, 20]],
  ["10 for *", exists("/a"), [10, 10, 0, 10]],
  ["10 for ip:*", exists("/a"), [10, 0, 10, 0]],
  ["10 for ip:10.0.0.8", exists("/a"), [20, 20, 10, 20]],
] as const) {
  test(`the rule "${rule}" lets ${expectedCounts.join(", ")} requests of type ${request.type} through`, async () => {
    const { client, clock } = await start(`rateLimit.r=${rule}`, { maxRateWaitMs: 0 });
    const all = [await client("bob:guess"), await client("bob:pw"), await client("bob:pw", "10.0.0.8"), await client()];
    for (const rawClient of all) {
      rawClient.sendBatch(...times(20, request));
      await clock.run(0);
    }
    assert.deepEqual(all.map(servedCount), expectedCounts);
  });
}

for (const [isEnabled, expectedCount] of [
  [true, 20],
  [false, 10],
]) {
  test(`a rule lets ${expectedCount} reads of the features through with extensionsEnabled=${isEnabled}`, async () => {
    const { client, clock } = await start(`rateLimit.r=10\nextensionsEnabled=${isEnabled}`, { maxRateWaitMs: 0 });
    const rawClient = await client();
    rawClient.sendBatch(...times(20, getData(VirtualPath.extensions)));
    await clock.run(0);
    assert.equal(servedCount(rawClient), expectedCount);
  });
}

test("only a rule with a for clause binds the superuser", async () => {
  for (const [rule, expectedCount] of [
    ["10", 20],
    ["10 below /a", 20],
    ["10 for *", 10],
    ["10 for ip:*", 10],
  ] as const) {
    const { client, clock } = await start(`rateLimit.r=${rule}`, { maxRateWaitMs: 0 });
    const superuser = await client("super:pw");
    superuser.sendBatch(...times(20, exists("/a")));
    await clock.run(0);
    assert.equal(servedCount(superuser), expectedCount, rule);
  }
});

test("an invalid rule is rejected with the expected syntax", () => {
  for (const rule of ["", "0", "fast", "5 below app", "5 below /app/", "5 for bob", "5 deletes"])
    assert.throws(() => configOf(`rateLimit.r=${rule}`), /Write RATE/, rule);
});

test("a client that sends one request at a time is slowed down to its rate and never refused", async () => {
  const { client, clock, stats } = await start("rateLimit.r=10");
  const rawClient = await client();
  let answers = 0;
  rawClient.onPacket = () => {
    answers++;
    rawClient.send(exists("/"));
  };
  rawClient.send(exists("/"));
  await clock.run(10_050);
  assert.deepEqual([answers, stats.rateRefusals.size, stats.rateWaits.get("r")], [110, 0, 101]);
});

test("a client far above its rate is answered in order and keeps its session, and other clients do not wait", async () => {
  const { client, clock, stats } = await start("rateLimit.r=10 writes");
  const greedy = await client();
  for (let second = 0; second < 10; second++) {
    greedy.sendBatch(...times(200, setData("/", "x")));
    await clock.run(500);
    const other = await client();
    assert.equal(await other.outcome(exists("/")), "OK");
    await other.call(closeSession);
    await clock.run(500);
  }
  await clock.run(1000);
  assert.deepEqual(
    greedy.replies.map(({ xid }) => xid),
    Array.from({ length: 2000 }, (_, at) => at + 1),
  );
  assert.ok(servedCount(greedy) >= 100 && servedCount(greedy) <= 120, `${servedCount(greedy)} served`);
  assert.equal(stats.rateRefusals.get("r"), 2000 - servedCount(greedy));
  assert.deepEqual([greedy.isClosed, stats.sessionsExpired], [false, 0]);
});

test("bytes are counted for a limited number of namespaces, and counting restarts after a reset", async () => {
  const { client, stats } = await start("metrics.perNamespace=true", { maxNamespaces: 2 });
  const rawClient = await client();
  const sums = (all: Map<string, Distribution>) =>
    [...all].map(([name, { count, total }]) => `${name} ${count} ${total}`);
  for (const request of [
    create("/a", { data: "12345" }),
    create("/ab"),
    multiCreate("/a/xy", "/c"),
    multiCreate("/a/z", "/c"),
    remove("/c"),
    getData("/a"),
    exists("/ab"),
    getChildren("/a"),
    getData("/a/none"),
    getChildren("/"),
    { ...multi({ type: OpCode.getData, path: "/a", watch: false }), type: OpCode.multiRead },
  ])
    await rawClient.call(request);
  assert.deepEqual(sums(stats.writeBytes), ["a 2 12", "ab 1 3", "_others 2 4"]);
  assert.deepEqual(sums(stats.readBytes), ["a 3 222", "ab 1 71"]);
  stats.reset();
  for (const request of [create("/c", { mode: CreateMode.EPHEMERAL }), closeSession]) await rawClient.call(request);
  assert.deepEqual(sums(stats.writeBytes), ["c 2 4"]);
});

test("deleted namespaces make way for new ones, and for those that were counted as _others", async () => {
  const { client, stats } = await start("metrics.perNamespace=true", { maxNamespaces: 2 });
  const rawClient = await client();
  await rawClient.call(create("/kept"));
  for (const path of ["/a", "/b", "/c"])
    for (const request of [create(path), getData(path), remove(path)]) await rawClient.call(request);
  for (const request of [create("/d"), create("/late"), remove("/d"), setData("/late", ""), getData("/late")])
    await rawClient.call(request);
  assert.deepEqual([...stats.writeBytes.keys()], ["kept", "_others", "late"]);
  assert.deepEqual([...stats.readBytes.keys()], ["late"]);
});

test("Keeper's reads count towards their namespace, also after a failed part in Keeper's form", async () => {
  const { client, stats } = await start("metrics.perNamespace=true");
  const rawClient = await client();
  for (const request of [getData(VirtualPath.keeperFeatureFlags), create("/a"), ...KEEPER_READS])
    assert.equal(await rawClient.outcome(request), "OK");
  assert.deepEqual([stats.readBytes.get("a")?.count, stats.readBytes.has("none")], [2, false]);
});

test("sampling finds the busy subtrees among thousands of quiet ones, within 10%", async () => {
  const { client, clock, traffic } = await start();
  const bob = await client("bob:pw");
  const end = traffic.sample({ depth: 2, rows: 2, by: "requests" });
  for (let round = 0; round < 8000; round++) {
    const light = [1, 2, 3, 4, 5].map((at) => exists(`/light/${round}-${at}`));
    bob.sendBatch(...times(2, exists(`/app/hot/${round}`)), exists("/warm"), ...light);
  }
  await clock.run(0);
  const { paths, clients } = end();
  assert.deepEqual(
    paths.map(({ name, reads }) => [name, Math.round(reads / 1600) * 1600]),
    [
      ["/app/hot", 16_000],
      ["/warm", 8000],
    ],
  );
  assert.match(clients[0]?.name ?? "", /^10\.0\.0\.9:\d+ 0x\w+ digest:bob$/);
  assert.equal(traffic.hookCount, 0);
});

test("pathStats.enabled logs the paths requested since the last report", async () => {
  const { client, clock, records } = await start("pathStats.enabled=true\npathStats.sampleRate=1");
  for (const path of ["/a", "/b"]) {
    await (await client()).call(exists(path));
    await clock.run(300_000);
  }
  const reported = records.filter(({ message }) => message === "a busy path").map(({ fields }) => fields);
  assert.deepEqual(
    reported,
    ["/a", "/b"].map((path) => ({ path, reads: 1, writes: 0, bytes: 31 })),
  );
});

test("a write that a rate limit refuses has no zxid, and later writes of its stream apply", async () => {
  const bed = await start("rateLimit.slow=1 writes below /slow", { maxRateWaitMs: 0 });
  const client = await bed.client();
  await client.call(openStream());
  client.take();
  client.sendBatch(...Array.from({ length: 5 }, () => create("/slow")), create("/fast"));
  await client.call(setData("/", ""));
  const refused = client.replies.filter(({ err }) => err === ErrorCode.THROTTLEDOP);
  assert.deepEqual(new Set(refused.map(({ zxid }) => zxid)), new Set([-1]));
  assert.equal(client.replies[5]?.err, ErrorCode.OK);
});

const definitionOf = (name: string, limits: TenantLimits) =>
  formatTenant({
    name,
    path: `/${name}`,
    members: [{ scheme: "digest", id: digestOf(name) }],
    limits,
    isRemoved: false,
  });
const addTenant = (name: string, limits: TenantLimits) => [
  create(`/${name}`),
  create(`${TENANTS_PATH}/${name}`, { data: definitionOf(name, limits) }),
];

/** Starts a server with the tenants "a", which has these limits, and "b". */
async function startWithTenants(limits: TenantLimits, ...options: Parameters<typeof start>) {
  const bed = await start(...options);
  const superuser = await bed.client("super:pw");
  for (const request of [create(TENANTS_PATH), ...addTenant("a", limits), ...addTenant("b", {})])
    assert.equal(await superuser.outcome(request), "OK");
  const report = async () => {
    const { data, stat } = decode(GetDataResponse, (await superuser.call(getData(TENANT_REPORT_PATH))).body);
    assert.equal(stat.czxid, VIRTUAL_CZXID);
    return JSON.parse(new TextDecoder().decode(data ?? undefined)) as TenantReport;
  };
  return { ...bed, superuser, report };
}

test("a tenant's members share its rate, other clients do not use it up, and a new limit applies at once", async () => {
  const { client, clock, superuser } = await startWithTenants({ rate: 10 }, "", { maxRateWaitMs: 0 });
  const served = async (user: string, path = "/a/x") => {
    const rawClient = await client(user);
    rawClient.sendBatch(...times(30, exists(path)));
    await clock.run(0);
    return servedCount(rawClient);
  };
  const counts = [];
  for (const user of ["a:guess", "b:pw", "super:pw", "a:pw", "a:pw"]) counts.push(await served(user));
  assert.deepEqual([...counts, await served("a:pw", "/ab")], [30, 30, 30, 10, 0, 30]);
  await superuser.call(setData(`${TENANTS_PATH}/a`, definitionOf("a", { rate: 20 })));
  assert.equal(await served("a:pw"), 20);
  await superuser.call(setData(`${TENANTS_PATH}/a`, definitionOf("a", {})));
  assert.equal(await served("a:pw"), 30);
});

test("a request that its tenant's limit refuses is not charged to a rule", async () => {
  const { client, clock } = await startWithTenants({ rate: 5 }, "rateLimit.r=10", { maxRateWaitMs: 0 });
  const member = await client("a:pw");
  member.sendBatch(...times(20, exists("/a")), ...times(20, exists("/")));
  await clock.run(0);
  assert.equal(servedCount(member), 10);
});

test("reads that are queued before an auth packet do not get its identity, and so escape no limit", async () => {
  const { client, clock } = await startWithTenants({ rate: 10 }, "", { maxRateWaitMs: 0 });
  const late = await client();
  late.sendBatch(setData("/", ""), sync("/"), ...times(30, getData("/a")), auth("digest", "a:pw"));
  await clock.run(100);
  assert.equal(late.replies.filter(({ err }) => err === ErrorCode.NOAUTH).length, 30);
  assert.equal(await late.outcome(getData("/a")), "OK");
});

const LARGE = "x".repeat(40 << 10);
// `cost` is the number of requests that the tenant is charged for one.
for (const { title, connections, window, request, cost } of [
  { title: "a deep pipeline", connections: 1, window: 3000, request: exists("/a"), cost: 1 },
  { title: "many connections", connections: 200, window: 1, request: setData("/a", ""), cost: 1 },
  {
    title: "multis",
    connections: 10,
    window: 5,
    request: multi(...new Array(50).fill({ type: OpCode.check, path: "/a", version: -1 })),
    cost: 50,
  },
  { title: "large writes", connections: 20, window: 2, request: setData("/a", LARGE), cost: 11 },
  { title: "large reads", connections: 20, window: 2, request: getData("/a"), cost: 11 },
]) {
  test(`a flood with ${title} is held to its tenant's limit, gets few refusals, and keeps its sessions`, async () => {
    const [rate, seconds] = [100, 8];
    const { client, clock, stats, superuser } = await startWithTenants({ rate }, "maxClientCnxns=0");
    await superuser.call(setData("/a", LARGE));
    await superuser.call(closeSession);
    const other = await client("b:pw");
    const flooders = [];
    for (let at = 0; at < connections; at++) flooders.push(await client("a:pw"));
    // The burst and the pauses of all connections come on top of the 1,000 refusals per second.
    const maxAnswers = (rate + 1000) * (seconds + 2) + 16 * connections * seconds;
    let [answers, served] = [0, 0];
    for (const flooder of flooders) {
      flooder.onPacket = (packet) => {
        if (packet.kind === "reply" && packet.err === ErrorCode.OK) served += cost;
        if (++answers <= maxAnswers) flooder.send(request);
      };
      flooder.sendBatch(...times(window, request));
    }
    for (let second = 0; second < seconds; second++) {
      await clock.run(1000);
      assert.equal(await other.outcome(exists("/b")), "OK");
    }
    assert.ok(served >= rate * seconds && served <= rate * (seconds + 2) + cost, `${served} served`);
    assert.ok(answers <= maxAnswers, `${answers} answers`);
    assert.deepEqual([flooders.filter(({ isClosed }) => isClosed).length, stats.sessionsExpired], [0, 0]);
  });
}

test("delayed writes are released in batches, which share an fsync, and keep their rate", async () => {
  const { client, clock } = await start("rateLimit.r=500");
  const writers = [];
  for (let at = 0; at < 10; at++) writers.push(await client());
  await writers[0]?.call(multi(...new Array(500).fill({ type: OpCode.check, path: "/", version: -1 })));
  const replyTimesMs: number[] = [];
  for (const writer of writers) {
    writer.onPacket = () => {
      replyTimesMs.push(clock.monotonicMs());
      writer.send(setData("/", ""));
    };
    writer.send(setData("/", ""));
  }
  await clock.run(400);
  assert.ok(replyTimesMs.length >= 200, `${replyTimesMs.length} writes`);
  assert.ok(new Set(replyTimesMs).size <= 41, `${new Set(replyTimesMs).size} batches`);
});

test("the pauses after refusals delay a ping by at most a quarter of the session timeout, and end with the flood", async () => {
  const { client, clock } = await start("rateLimit.r=10");
  const flooders = [];
  for (let at = 0; at < 4; at++) flooders.push(await client());
  for (const flooder of flooders) flooder.sendBatch(...times(2000, exists("/")), ping);
  await clock.run(1100);
  assert.deepEqual(
    flooders.map(({ replies }) => replies.length),
    [2001, 2001, 2001, 2001],
  );
  await clock.run(3000);
  const late = await client();
  await late.call(multi(...new Array(50).fill({ type: OpCode.check, path: "/", version: -1 })));
  await clock.run(1000);
  late.take();
  late.sendBatch(...times(40, exists("/")));
  await clock.run(0);
  assert.deepEqual([late.replies.length, servedCount(late)], [40, 0]);
});

for (const [title, request] of [
  ["writes", setData("/a", "x".repeat(1_000_000))],
  ["reads", getData("/a")],
] as const) {
  test(`a member that ${title} a megabyte at a time is slowed down to one per second, and never refused`, async () => {
    const { client, clock, superuser } = await startWithTenants({ rate: 10 });
    await superuser.call(setData("/a", "x".repeat(1_000_000)));
    const member = await client("a:pw");
    const errors: number[] = [];
    member.onPacket = (packet) => {
      if (packet.kind === "reply" && errors.push(packet.err) < 10) member.send(request);
    };
    member.send(request);
    await clock.run(3500);
    assert.deepEqual(errors, new Array(5).fill(ErrorCode.OK));
  });
}

test("a reply of several megabytes costs a second's allowance for each", async () => {
  const { client, clock, superuser } = await startWithTenants({ rate: 10 });
  await superuser.call(setData("/a", "x".repeat(1_000_000)));
  const member = await client("a:pw");
  const reads = new Array(8).fill({ type: OpCode.getData, path: "/a", watch: false });
  await member.call({ ...multi(...reads), type: OpCode.multiRead });
  await clock.run(2500);
  const other = await client("a:pw");
  assert.equal((await other.call(exists("/a"))).err, ErrorCode.THROTTLEDOP);
});

for (const settings of ["", "extensionsEnabled=false"]) {
  test(`only the superuser reads the report of tenants, which no real node hides (${settings || "defaults"})`, async () => {
    const { client, superuser, report } = await startWithTenants({ rate: 3, znodes: 9 }, settings, {
      maxRateWaitMs: 0,
    });
    const [member, gone, outsider] = [await client("a:pw"), await client("a:pw"), await client("b:pw")];
    await outsider.call(create(TENANT_REPORT_PATH));
    assert.equal(await outsider.outcome(getData(TENANT_REPORT_PATH)), "NOAUTH");
    for (const rawClient of [superuser, outsider, gone]) await rawClient.call(exists("/a"));
    await gone.call(closeSession);
    for (const request of [create("/a/x", { data: "123" }), setData("/a", "45"), exists("/a")])
      await member.call(request);
    const common = { isRemoved: false };
    assert.deepEqual(await report(), {
      digestAlgorithm: "sha1",
      isReconfigOpen: false,
      tenants: [
        {
          ...common,
          name: "a",
          path: "/a",
          limits: { rate: 3, znodes: 9 },
          znodes: 2,
          bytes: 5,
          sessions: 1,
          requests: 4,
          throttled: 1,
        },
        { ...common, name: "b", path: "/b", limits: {}, znodes: 1, bytes: 0, sessions: 0, requests: 0, throttled: 0 },
      ],
    });
  });
}

test("each of 1,000 tenants has its own metrics, which outlast a change and end with its definition", async () => {
  const { client, clock, server, stats, superuser, report } = await startWithTenants({});
  for (let at = 0; at < 998; at++) superuser.sendBatch(...addTenant(`t${at}`, { rate: 1000 }));
  await clock.run(100);
  const member = await client("t997:pw");
  const samplesOf = (name: string) =>
    [...collectMetrics(server.status())].find((metric) => metric.name === name)?.samples ?? [];
  const requests = () => samplesOf("tenant_requests").find(({ key }) => key === "t997")?.value;
  const definition = `${TENANTS_PATH}/t997`;
  await member.call(exists("/t997"));
  await superuser.call(setData(definition, definitionOf("t997", { rate: 5 })));
  await member.call(exists("/t997"));
  assert.deepEqual(
    [(await report()).tenants.length, samplesOf("tenant_rate_limit").length, requests()],
    [1000, 998, 2],
  );
  stats.reset();
  await member.call(exists("/t997"));
  assert.equal(requests(), 1);
  await superuser.call(remove(definition));
  await superuser.call(create(definition, { data: definitionOf("t997", {}) }));
  assert.equal(requests(), 0);
  await superuser.call(remove(definition));
  assert.equal(requests(), undefined);
});
