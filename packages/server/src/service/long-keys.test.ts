// V8 compares a very long key of any Map or Set with all others of its length, even for a lookup that finds nothing. These
// tests check that long text from a client gives correct results without becoming such a key.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { encode, Reader } from "@vivarium/core/jute";
import { CreateMode, ErrorCode, type Id, MultiRequest, OpCode, Perms } from "@vivarium/core/protocol";
import { collectLogs, MemoryDisk, MemoryNetwork, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { auth, create, createBody, exists, getData, RawClient } from "@vivarium/test-support";
import { eventsOf, readAudited } from "../auth/audit/audited-write.ts";
import { CredentialExpiry } from "../auth/credential-expiry.ts";
import { parseConfig } from "../config/index.ts";
import { DeleteSeriesFinder } from "../data-files/logs/delete-series.ts";
import { answerFourLetterWord } from "../four-letter-words/index.ts";
import { Traffic } from "../traffic/traffic.ts";
import { AuthRegistry } from "../tree/acl/auth-registry.ts";
import { DigestProvider } from "../tree/acl/digest-provider.ts";
import { EnsembleProvider } from "../tree/acl/ensemble-provider.ts";
import { LONG_ACL_ENTRIES } from "../tree/acl/grants.ts";
import { Roles } from "../tree/acl/roles.ts";
import { SaslProvider } from "../tree/acl/sasl-provider.ts";
import { NONE } from "../tree/index.ts";
import { HASHED_LENGTH } from "../tree/maps/text-hash.ts";
import { createEnvironment, StandaloneServer, startOrCleanUp } from "./index.ts";

/** Names of one length that differ only in their last character. */
const [A, B, C] = ["a", "b", "c"].map((last) => "x".repeat(HASHED_LENGTH) + last) as [string, string, string];

/** Fails the test if a long string reaches a Map or a Set from now on. */
function forbidLongKeys(t: TestContext): void {
  const spies = [
    ...(["get", "has", "set", "delete", "getOrInsert", "getOrInsertComputed"] as const).map((name) =>
      t.mock.method(Map.prototype, name),
    ),
    ...(["add", "has", "delete"] as const).map((name) => t.mock.method(Set.prototype, name)),
  ];
  t.after(() => {
    t.mock.restoreAll();
    for (const call of spies.flatMap(({ mock }) => [...mock.calls])) {
      const key: unknown = call.arguments[0];
      assert.ok(typeof key !== "string" || key.length <= HASHED_LENGTH, call.stack.stack);
    }
  });
}

const registry = new AuthRegistry([
  new DigestProvider({ hash: () => "hash" }),
  new SaslProvider({ isName: () => true }),
  new EnsembleProvider(["main"]),
]);

for (const scheme of ["digest", "sasl"]) {
  for (const padding of [0, LONG_ACL_ENTRIES]) {
    test(`an ACL with ${padding} other entries tells long ${scheme} IDs apart, and drops their duplicates`, (t) => {
      forbidLongKeys(t);
      const idOf = (name: string): Id => ({ scheme, id: `${name}:hash` });
      const entries = [
        { perms: Perms.READ, id: idOf(A) },
        { perms: Perms.WRITE, id: idOf(B) },
        { perms: Perms.ADMIN, id: idOf(A) },
        ...Array.from({ length: padding }, (_, index) => ({ perms: Perms.ALL, id: idOf(`user${index}`) })),
      ];
      assert.deepEqual(registry.fixupACL([...entries, ...entries], []), entries);
      const granted = (name: string) =>
        [Perms.READ, Perms.WRITE, Perms.ADMIN].filter((perm) => registry.checkACL(entries, perm, [idOf(name)]));
      assert.deepEqual([A, B, C].map(granted), [[Perms.READ, Perms.ADMIN], [Perms.WRITE], []]);
    });
  }
}

test("a long scheme or ensemble name is unknown", (t) => {
  forbidLongKeys(t);
  const entry = { perms: Perms.ALL, id: { scheme: A, id: "x" } };
  assert.equal(registry.fixupACL([entry], []), ErrorCode.INVALIDACL);
  assert.equal(registry.checkACL([entry], Perms.READ, []), false);
  assert.equal(registry.authenticate(A, new Uint8Array(1), { remoteAddress: "10.0.0.9" }), undefined);
  assert.equal(registry.checkEnsembleName("ensemble", Buffer.from(A)), "fail");
});

test("roles tell long names apart", (t) => {
  forbidLongKeys(t);
  const roles = Roles.parse(Buffer.from(JSON.stringify({ r: { members: ["sasl:bob"], paths: { [`/${A}`]: "r" } } })));
  const mayRead = (name: string) => registry.checkRoles(roles, `/${name}`, Perms.READ, [{ scheme: "sasl", id: "bob" }]);
  assert.deepEqual([A, B].map(mayRead), [true, false]);
});

test("the audit log has the type of each long path in a multi", (t) => {
  forbidLongKeys(t);
  const ops = [
    { type: OpCode.create, ...createBody(`/${A}`) },
    { type: OpCode.create, ...createBody(`/${B}`, { mode: CreateMode.EPHEMERAL }) },
  ];
  const write = readAudited(OpCode.multi, new Reader(encode(MultiRequest, ops)));
  assert.ok(write);
  const results = ops.map(({ type, path }) => ({ type, path, node: NONE, err: ErrorCode.OK }));
  const events = eventsOf(write, { type: OpCode.multi, node: NONE, err: ErrorCode.OK, results });
  assert.deepEqual(
    events.map(({ znodeType }) => znodeType),
    ["persistent", "ephemeral"],
  );
});

test("renewing one long identity does not extend another", async (t) => {
  forbidLongKeys(t);
  const clock = new VirtualClock();
  const [connection, expired] = [{}, [] as object[]];
  const expiry = new CredentialExpiry({ clock, onExpired: (which) => expired.push(which) });
  const track = (id: string, validMs: number) =>
    expiry.track(connection, { ids: [{ scheme: "token", id }], untilMs: clock.wallMs() + validMs });
  track(A, 1000);
  track(B, 2000);
  track(A, 9000);
  await clock.run(1500);
  assert.deepEqual(expired, []);
  await clock.run(1000);
  assert.deepEqual(expired, [connection]);
});

test("a series of deletes finds its long ancestor", (t) => {
  forbidLongKeys(t);
  const finder = new DeleteSeriesFinder("/", 1);
  for (const [index, path] of [`/${A}/child`, `/${B}`, `/${A}`].entries()) {
    const header = { clientId: 1n, cxid: 1, zxid: index + 1, time: 0, type: OpCode.delete };
    finder.apply({ header, body: { type: OpCode.delete, path }, digest: null });
    assert.equal(finder.found?.ancestor, index === 2 ? `/${A}` : undefined);
  }
});

test("a server limits long identities separately, and counts long paths under their first characters", async (t) => {
  const { config } = parseConfig({
    text: `dataDir=/data\nclientPort=2181\nclientPortAddress=10.0.0.1\npreAllocSize=0
      metrics.perNamespace=true\nrateLimit.r=2 reads for *`,
  });
  const [clock, random, { logger }] = [new VirtualClock(), new SeededRandom(1), collectLogs()];
  const network = new MemoryNetwork({ clock });
  const traffic = new Traffic({ config, clock, random, logger });
  const disk = new MemoryDisk({ clock, random });
  const environment = traffic.installIn(
    createEnvironment({ clock, random, disk, network: network.host("10.0.0.1"), maxRateWaitMs: 0 }),
  );
  const server = await clock.runUntil(
    startOrCleanUp(new StandaloneServer({ config, logger, environment, answerFourLetterWord })),
  );
  forbidLongKeys(t);
  const endSample = traffic.sample({ depth: 1, rows: 5, by: "requests" });
  const outcomes = [];
  for (const name of [A, B, A]) {
    const connection = network.host("10.0.0.9").connect({ host: "10.0.0.1", port: 2181 });
    const client = new RawClient(connection, () => clock.run(0));
    await clock.run(0);
    await client.handshake({ timeOut: 4000 });
    await client.call(auth("digest", `${name}:secret`));
    for (const request of [create(`/${name}`), exists(`/${name}`, true), getData(`/${name}`, true)])
      outcomes.push(await client.outcome(request));
  }
  assert.deepEqual(outcomes, [...Array(6).fill("OK"), "NODEEXISTS", "THROTTLEDOP", "THROTTLEDOP"]);
  const { readBytes, writeBytes } = server.status().stats;
  assert.deepEqual(
    [...readBytes, ...writeBytes].map(([name, { count }]) => [name, count]),
    [4, 2].map((count) => [A.slice(0, 256), count]),
  );
  assert.deepEqual(
    endSample().paths.map(({ name, writes }) => [name, writes]),
    [[`/${A}`.slice(0, 256), 3]],
  );
});
