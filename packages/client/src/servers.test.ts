import assert from "node:assert/strict";
import { test } from "node:test";
import { Stat } from "@vivarium/core/protocol";
import { type MemoryNetwork, SeededRandom } from "@vivarium/core/runtime";
import { type ClientOptions, ZooKeeper } from "./index.ts";
import { startHarness, startNamedServers } from "./testing/harness.ts";
import { ScriptedServer, sampleStat } from "./testing/scripted-server.ts";

test("dns-srv: resolves the record at startup and after each failed round", async () => {
  let records = [{ name: "10.0.0.9.", port: 2181 }];
  let lookups = 0;
  let second: ScriptedServer | undefined;
  const harness = await startHarness({
    connectString: "dns-srv://zk.example.org/app",
    resolveSrv: (name) => {
      assert.equal(name, "zk.example.org");
      lookups++;
      return Promise.resolve(records);
    },
    prepare: async (_, network: MemoryNetwork) => {
      second = await ScriptedServer.start({ network, address: "10.0.0.2" });
    },
  });
  await harness.run(50);
  assert.notEqual(harness.zk.state, "connected");
  records = [{ name: "10.0.0.2", port: 2181 }];
  await harness.run(2000);
  assert.equal(harness.zk.state, "connected");
  assert.ok(lookups >= 2 && lookups < 20);
  assert.equal(second?.connects.length, 1);
  assert.equal(harness.zk.chrootPath, "/app");
});

test("dns-srv: updateServerList replaces the record for good", async () => {
  const { zk, server, run } = await startHarness({
    connectString: "dns-srv://zk.example.org",
    resolveSrv: () => Promise.resolve([{ name: "10.0.0.9", port: 2181 }]),
  });
  server.handshake = "closes";
  zk.updateServerList("10.0.0.1:2181");
  await run(2000);
  server.handshake = "grants";
  await run(20_000);
  assert.deepEqual([zk.state, zk.server], ["connected", "10.0.0.1:2181"]);
});

test("dns-srv: reports a failed lookup and retries it", async () => {
  let fails = true;
  const harness = await startHarness({
    connectString: "dns-srv://zk.example.org",
    resolveSrv: () =>
      fails ? Promise.reject(new Error("ENOTFOUND")) : Promise.resolve([{ name: "10.0.0.1", port: 2181 }]),
  });
  const [event] = harness.events;
  assert.ok(event?.type === "connectFailed" && event.server === "dns-srv://zk.example.org");
  fails = false;
  await harness.run(1500);
  assert.equal(harness.zk.state, "connected");
});

test("on a network without lookup, each attempt connects by host name", async () => {
  const lookups: string[] = [];
  const harness = await startHarness();
  const host = harness.network.host("10.0.1.2");
  const zk = new ZooKeeper("zk.example.org:2181,[::1]:2182", {
    clock: harness.clock,
    random: new SeededRandom(1),
    network: {
      connect: ({ host: name, port }) => {
        lookups.push(`${name} ${port}`);
        return host.connect({ host: "10.0.0.9", port });
      },
    },
  });
  await harness.run(2000);
  await Promise.all([zk.close(), harness.run(1)]);
  assert.ok(lookups.length >= 4, lookups.join());
  assert.deepEqual([...new Set(lookups)].sort(), ["::1 2182", "zk.example.org 2181"]);
});

function hang(server: ScriptedServer | undefined): void {
  Object.assign(server ?? {}, { handshake: "hangs", responds: false, respondsToPings: false });
}

test("clients spread over the addresses of one name, and keep their sessions when a server hangs", async () => {
  const { clock, servers, attempts, open } = await startNamedServers();
  const clients = Array.from({ length: 20 }, (_, seed) => open("zk", seed));
  await clock.run(10);
  assert.ok(servers.every(({ connects }) => connects.length > 0));
  const connectsBefore = servers[0]?.connects.length;
  hang(servers[0]);
  await clock.run(20_000);
  assert.deepEqual(new Set(clients.map(({ state }) => state)), new Set(["connected"]));
  assert.equal(servers[0]?.connects.length, connectsBefore, "the server that has failed is tried last");
  assert.deepEqual(new Set(attempts.map(({ host }) => host)), new Set(["zk"]), "TLS needs the name");
});

for (const [hosts, what] of [
  ["zk", "two addresses of its name hang"],
  ["missing,zk", "another name does not exist"],
  ["slow,zk", "the lookup of another name hangs"],
] as const) {
  test(`a client connects in its first round although ${what}`, async () => {
    const { clock, servers, open } = await startNamedServers();
    for (const server of servers.slice(0, 2)) hang(server);
    const delays: number[] = [];
    const onSessionEvent: ClientOptions["onSessionEvent"] = (event) =>
      event.type === "connectFailed" && delays.push(event.retryInMs);
    const clients = Array.from({ length: 10 }, (_, seed) => open(hosts, seed, { onSessionEvent }));
    await clock.run(6100);
    assert.deepEqual(
      [new Set(clients.map(({ state }) => state)), new Set(delays)],
      [new Set(["connected"]), new Set([0])],
    );
  });
}

test("a name is resolved again in each round", async () => {
  const { clock, records, open } = await startNamedServers();
  records.set("zk", ["10.0.0.8", "10.0.0.9"]);
  const zk = open("zk", 1);
  await clock.run(50);
  records.set("zk", ["10.0.0.9", "10.0.0.3"]);
  await clock.run(1000);
  assert.deepEqual([zk.state, zk.server], ["connected", "zk:2181"]);
});

test("an attempt prefers the first address family of a name, and can fall back to the other at once", async () => {
  const { clock, records, attempts, open } = await startNamedServers();
  records.set("localhost", ["10.0.0.1", "::1"]);
  for (let seed = 0; seed < 10; seed++) open("localhost", seed);
  await clock.run(10);
  assert.deepEqual(new Set(attempts.map(({ addresses }) => addresses?.join())), new Set(["10.0.0.1,::1"]));
});

test("a read-only session moves to another address of its name that has a quorum", async () => {
  const { clock, servers, open } = await startNamedServers();
  for (const server of servers) Object.assign(server, { readOnly: true, isro: "ro" });
  const zk = open("zk", 1, { readOnly: true });
  await clock.run(10);
  Object.assign(servers.findLast(({ connects }) => connects.length === 0) ?? {}, { readOnly: false, isro: "rw" });
  await clock.run(30_000);
  assert.deepEqual([zk.state, zk.counters.connects], ["connected", 2]);
});

test("a read-only session looks for a server with a quorum and moves there", async () => {
  let otherServer: ScriptedServer | undefined;
  const harness = await startHarness({
    connectString: "10.0.0.1:2181,10.0.0.2:2181",
    readOnly: true,
    prepare: async (server, network) => {
      server.readOnly = true;
      otherServer = await ScriptedServer.start({ network, address: "10.0.0.2" });
      otherServer.readOnly = true;
    },
  });
  await harness.run(50);
  assert.equal(harness.zk.state, "readOnly");
  const writable = harness.zk.server.startsWith("10.0.0.1") ? otherServer : harness.server;
  assert.ok(writable !== undefined);
  writable.isro = "ro";
  await harness.run(500);
  assert.equal(harness.zk.state, "readOnly");
  writable.readOnly = false;
  writable.isro = "rw";
  await harness.run(2000);
  assert.equal(harness.zk.state, "connected");
  const connected = harness.events.at(-1);
  // Other servers do not know a session created by a read-only server.
  assert.ok(connected?.type === "connected" && !connected.resumed);
  assert.equal(writable.connects.at(-1)?.sessionId, 0n);
});

test("trackConfig: the client also uses the servers in the ensemble configuration", async () => {
  let otherServer: ScriptedServer | undefined;
  const harness = await startHarness({
    trackConfig: true,
    prepare: async (server, network) => {
      otherServer = await ScriptedServer.start({ network, address: "10.0.0.2" });
      server.on("getData", ({ xid }, connection) => {
        connection.reply(xid, 0, (writer) => {
          writer.buffer(Buffer.from("server.2=10.0.0.2:2888:3888:participant;0.0.0.0:2181\nversion=0"));
          Stat.write(writer, sampleStat);
        });
      });
    },
  });
  await harness.run(50);
  await harness.server.stop();
  harness.server.last.close();
  await harness.run(2000);
  assert.equal(harness.zk.state, "connected");
  assert.equal(harness.zk.server, "10.0.0.2:2181");
  assert.equal(otherServer?.connects.length, 1);
});

test("updateServerList moves the client when its server is removed", async () => {
  const harness = await startHarness({
    prepare: async (_, network) => {
      await ScriptedServer.start({ network, address: "10.0.0.2" });
    },
  });
  harness.zk.updateServerList("10.0.0.2:2181");
  await harness.run(500);
  assert.deepEqual([harness.zk.state, harness.zk.server], ["connected", "10.0.0.2:2181"]);
  assert.equal(harness.events.filter((event) => event.type === "serversChanged").length, 1);
});

test("members are parsed from the configuration, and a malformed configuration is an error", async () => {
  let text = "server.2=b:1:2:observer;10.0.0.2:2181\nserver.1=a:1:2:participant\nversion=100000003";
  const harness = await startHarness({
    prepare: async (server) => {
      for (const op of ["getData", "reconfig"]) {
        server.on(op, ({ xid }, connection) => {
          connection.reply(xid, 0, (writer) => {
            writer.buffer(Buffer.from(text));
            Stat.write(writer, sampleStat);
          });
        });
      }
    },
  });
  const members = harness.zk.members();
  const reconfigResult = harness.zk.reconfig({
    joining: "server.2=b:1:2;3",
    leaving: "3",
    leader: 2,
    fromConfig: 0x100000002,
  });
  await harness.run(50);
  assert.match(Buffer.from(harness.server.received.at(-1)?.body ?? []).toString(), /server\.2=b:1:2;3,leader=2/);
  assert.deepEqual(
    (await members).map(({ id, role, client }) => [id, role, client?.port]),
    [
      [1, "participant", undefined],
      [2, "observer", 2181],
    ],
  );
  const { version, config } = await reconfigResult;
  assert.deepEqual([version, config], [0x100000003, text]);
  text = "server.1=malformed";
  const failed = assert.rejects(harness.zk.members(), /DATAINCONSISTENCY/);
  await harness.run(50);
  await failed;
});
