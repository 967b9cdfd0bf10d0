/** Small requests of a stranger that would make something huge, or take hours: each is refused or quick, and others go on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@vivarium/jute";
import { auth, create, createBody, getData, multi, raw, setData } from "@vivarium/probe";
import { CreateMode, ErrorCode, MultiHeader, OpCode, Perms } from "@vivarium/protocol";
import { TestBed } from "../testing/test-bed.ts";

const entry = (scheme: string, id: string, perms: number = Perms.ALL) => ({ perms, id: { scheme, id } });
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const creates = (count: number, acl = [entry("world", "anyone")]) =>
  multi(...times(count, (i) => ({ type: OpCode.create, ...createBody(`/n${i}`, { acl }) })));

function multiRead(path: string, count: number) {
  const header = (type: number) => encode(MultiHeader, { type, done: type === -1, err: -1 });
  const part = Buffer.concat([header(OpCode.getData), getData(path).record]);
  return raw(OpCode.multiRead, Buffer.concat([...times(count, () => part), header(-1)]));
}

type Client = Awaited<ReturnType<TestBed["client"]>>;

const attacks: Record<string, (client: Client, bed: TestBed) => Promise<void>> = {
  async "an identity that is large in bytes"(client) {
    assert.equal(await client.outcome(auth("digest", `${"€".repeat(50_000)}:x`)), "AUTHFAILED");
  },
  async "an ACL that grows by being no UTF-8"(client) {
    const request = create("/n", { acl: [entry("digest", `${"u".repeat(900_000)}:x`)] });
    request.record.fill(0xff, 1000, 800_000);
    assert.equal(await client.outcome(request), "INVALIDACL");
  },
  async "a multi in which auth stands for megabytes"(client) {
    await client.call(auth("digest", `${"u".repeat(100_000)}:x`));
    await client.call(creates(11, [entry("auth", "")]));
    assert.equal(await client.outcome(getData("/n0")), "NONODE");
    await client.call(creates(10, [entry("auth", "")]));
    assert.equal(await client.outcome(getData("/n0")), "OK");
  },
  async "a digest of a million colons"(client) {
    assert.equal(await client.outcome(create("/n", { acl: [entry("digest", `${":".repeat(1e6)}x`)] })), "INVALIDACL");
  },
  async "many identities against a long ACL, many times"(client, bed) {
    for (let i = 100; i < 999; i++) await client.call(auth("digest", `u${i}:x`));
    const acl = times(15_000, (i) => entry("digest", `u100:${String(i).padStart(28, "0")}`));
    await client.call(create("/n", { acl: [...acl, entry("auth", "", Perms.READ)] }));
    assert.equal(await client.outcome(multiRead("/n", 50_000)), "OK");
    assert.deepEqual([await client.outcome(getData("/n")), await client.outcome(setData("/n", ""))], ["OK", "NOAUTH"]);
    assert.equal(await (await bed.client()).outcome(getData("/n")), "NOAUTH");
  },
  async "a quota's count with 100,000 keys"(client) {
    const stats = "/zookeeper/quota/n/zookeeper_stats";
    for (const path of ["/n", "/zookeeper/quota/n", "/zookeeper/quota/n/zookeeper_limits", stats])
      await client.call(create(path));
    await client.call(setData(stats, times(100_000, String).join()));
    await client.call(setData("/n", "x"));
    assert.ok((await client.call(getData(stats))).body.length < 1000);
  },
  async "a multiRead of gigabytes"(client) {
    await client.call(create("/n", { data: "x".repeat(1e6) }));
    assert.equal(await client.outcome(multiRead("/n", 50_000)), "MARSHALLINGERROR");
  },
  async "reads of a gigabyte behind a write"(client, bed) {
    await client.call(create("/n", { data: "x".repeat(1e6) }));
    client.connection.pause();
    for (const request of [create("/other"), ...times(900, () => getData("/n"))]) client.send(request);
    await bed.settle();
    assert.equal(bed.server.connectionOf(client.session.sessionId), undefined);
  },
  async "requests without an xid behind a slow write"(client, bed) {
    bed.disk.syncDelayMs = 100;
    for (const request of [create("/n"), ...times(5000, () => getData("/n"))]) client.send({ ...request, xid: 0 });
    await bed.clock.run(50);
    assert.equal(bed.server.connectionOf(client.session.sessionId)?.intake.pending.length, 1001);
    bed.disk.syncDelayMs = 0;
    await bed.clock.run(100);
    assert.equal(client.replies.filter(({ err }) => err === ErrorCode.OK).length, 5001);
  },
  async "ephemerals whose end would not fit into a packet between servers"(client, bed) {
    const ephemeral = create(`/${"n".repeat(1e6)}`, { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
    bed.disk.syncDelayMs = 10;
    for (let i = 0; i < 70; i++) client.send(ephemeral);
    await bed.clock.run(1000);
    bed.disk.syncDelayMs = 0;
    assert.equal(bed.server.tree.owned.ephemeralCount, 62);
  },
  async "a scheme of a megabyte, for the log"(client, bed) {
    await client.call(auth("s".repeat(1e6), ""));
    assert.ok(bed.logs.records.every(({ message, fields }) => `${message}${fields["reason"]}`.length < 1000));
  },
};

for (const [what, attack] of Object.entries(attacks)) {
  test(what, async () => {
    const bed = await TestBed.start();
    await attack(await bed.client(), bed);
    assert.equal(await (await bed.client()).outcome(create("/afterwards")), "OK");
    await bed.stop();
  });
}

test("a long name stands in the audit log once", async () => {
  const bed = await TestBed.start({ "audit.enable": true });
  const client = await bed.client();
  await client.call(auth("digest", `${"u".repeat(100_000)}:x`));
  await client.call(creates(2));
  await client.call(create("/later"));
  const lines = bed.logs.records.filter(({ fields }) => fields["operation"] === "create");
  assert.deepEqual(
    lines.map(({ fields }) => String(fields["user"]).length),
    [100_009, 259, 259],
  );
  await bed.stop();
});
