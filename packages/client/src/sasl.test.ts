// SASL authentication against a scripted server that runs the server side of each mechanism.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { ErrorCode, SaslToken } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Server, SaslAccounts, SaslError, type SaslServer, ScramServer } from "@vivarium/core/sasl";
import { AuthFailedError, ClientOptionError, type SaslOptions, ZooKeeper } from "./index.ts";
import { startHarness } from "./testing/harness.ts";
import type { ScriptedServer, ServerConnection } from "./testing/scripted-server.ts";

const random = new SeededRandom(5);
const saslServerFactories = (password: string) => {
  const accounts = new SaslAccounts(() => [["bob", password]], random);
  return {
    "DIGEST-MD5": () => new DigestMd5Server({ accounts, random, service: "zookeeper", host: "zk-sasl-md5" }),
    "SCRAM-SHA-256": () => new ScramServer({ accounts, random }),
  } satisfies Record<string, () => SaslServer>;
};

/** Enables SASL on the server. Returns a live list of the authenticated users, in order. */
function enableSasl(server: ScriptedServer, createSaslServer: () => SaslServer): string[] {
  const users: string[] = [];
  const logins = new Map<ServerConnection, SaslServer>();
  server.on("sasl", ({ xid, body }, connection) => {
    const login = logins.getOrInsertComputed(connection, () => createSaslServer());
    const { token } = SaslToken.read(new Reader(body));
    try {
      const response = login.respond(token ?? new Uint8Array(0));
      if (login.user !== undefined) users.push(login.user);
      connection.reply(xid, ErrorCode.OK, (writer) => SaslToken.write(writer, { token: response }));
    } catch (error) {
      if (!(error instanceof SaslError)) throw error;
      connection.reply(xid, ErrorCode.AUTHFAILED);
    }
  });
  return users;
}

for (const mechanism of ["DIGEST-MD5", "SCRAM-SHA-256"] as const) {
  const sasl: SaslOptions = { mechanism, user: "bob", password: "secret" };

  test(`${mechanism}: authenticates each connection before sending queued requests`, async () => {
    let users: string[] = [];
    const prepare = (server: ScriptedServer): void => {
      users = enableSasl(server, saslServerFactories("secret")[mechanism]);
    };
    const { server, zk, run, events } = await startHarness({
      sasl,
      prepare,
      auth: [{ scheme: "digest", auth: "a:b" }],
    });
    await Promise.all([zk.getData("/a"), run(1)]);
    assert.deepEqual(server.ops, ["sasl", "sasl", "auth", "getData"]);
    server.last.close();
    await Promise.all([zk.getData("/a"), run(1000)]);
    assert.deepEqual(server.ops.slice(4), ["sasl", "sasl", "auth", "getData"]);
    assert.deepEqual(users, ["bob", "bob"]);
    assert.deepEqual(
      events.map(({ type }) => type),
      ["connected", "suspended", "connected"],
    );
  });

  test(`${mechanism}: a rejected password terminates the client`, async () => {
    const prepare = (server: ScriptedServer): void => void enableSasl(server, saslServerFactories("other")[mechanism]);
    const { zk, run, eventTypes } = await startHarness({ sasl, prepare });
    await run(10_000);
    assert.deepEqual(eventTypes(), ["authFailed"]);
    await assert.rejects(zk.getData("/a"), AuthFailedError);
  });
}

test("the connection attempt fails if the server has no SASL support or does not respond", async () => {
  const sasl = { user: "bob", password: "secret" };
  const disableSasl = (server: ScriptedServer): void =>
    server.on("sasl", ({ xid }, connection) => {
      connection.reply(xid, ErrorCode.OK, (writer) => SaslToken.write(writer, { token: null }));
    });
  const withoutSasl = await startHarness({ sasl, prepare: disableSasl });
  await withoutSasl.run(1000);
  const [first] = withoutSasl.events;
  assert.equal(first?.type, "connectFailed");
  assert.match(first.error.message, /SASL: the server did not send a DIGEST-MD5 challenge/);
  enableSasl(withoutSasl.server, saslServerFactories("secret")["DIGEST-MD5"]);
  await withoutSasl.run(10_000);
  assert.equal(withoutSasl.zk.state, "connected", "the client connects once the server supports SASL");

  const unresponsive = await startHarness({
    sasl,
    hostTimeoutMs: 1000,
    prepare: (server) => server.on("sasl", () => {}),
  });
  await unresponsive.run(1100);
  const [timeoutEvent] = unresponsive.events;
  assert.equal(timeoutEvent?.type, "connectFailed");
  assert.match(timeoutEvent.error.message, /not logged in within 1000 ms/);
});

test("invalid SASL options are rejected before anything is sent", () => {
  const cases: [options: object, wanted: RegExp][] = [
    [
      { user: "bob", password: "x", mechanism: "PLAIN" },
      /unknown mechanism PLAIN; use one of DIGEST-MD5, SCRAM-SHA-256/,
    ],
    [{ password: "x" }, /user must be a non-empty string/],
    [{ user: "bob" }, /password must be a string/],
  ];
  for (const [options, expected] of cases) {
    const construct = () => new ZooKeeper("a:1", { sasl: options as SaslOptions });
    assert.throws(construct, (error) => error instanceof ClientOptionError && expected.test(error.message));
  }
});

test("a rejection before the first challenge mentions Apache's FIPS mode, but a wrong password does not", async () => {
  const rejectFirstToken = (err: number) => (server: ScriptedServer) =>
    server.on("sasl", ({ xid }, connection) => connection.reply(xid, err));
  const cases: [prepare: (server: ScriptedServer) => void, namesFipsMode: boolean][] = [
    [rejectFirstToken(ErrorCode.AUTHFAILED), true],
    [rejectFirstToken(ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH), true],
    [(server) => void enableSasl(server, saslServerFactories("other")["DIGEST-MD5"]), false],
  ];
  for (const [prepare, namesFipsMode] of cases) {
    const { zk, run } = await startHarness({ sasl: { user: "bob", password: "secret" }, prepare });
    await run(10_000);
    await assert.rejects(
      zk.getData("/a"),
      (error) => error instanceof AuthFailedError && /zookeeper\.fips-mode=false/.test(error.message) === namesFipsMode,
    );
  }
});
