import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { AuthPacket } from "@vivarium/core/protocol";
import { tokenExpiryMs } from "./renewal.ts";
import { startHarness } from "./testing/harness.ts";
import type { ScriptedServer } from "./testing/scripted-server.ts";

const encodeJwtPart = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
const tokenExpiringAt = (endMs: number, name = "a") =>
  `${encodeJwtPart({ alg: "RS256" })}.${encodeJwtPart({ exp: endMs / 1000, name })}.c2lnbmVk`;

function acceptCredentials(server: ScriptedServer): void {
  server.on("auth", (_, connection) => connection.reply(-4));
}

const receivedCredentials = (server: ScriptedServer): string[] =>
  server.received
    .filter(({ op }) => op === "auth")
    .map(({ body }) => Buffer.from(AuthPacket.read(new Reader(body)).auth ?? []).toString());

test("a credential function is called before each connection", async () => {
  let count = 0;
  const auth = [{ scheme: "token", auth: async () => `token ${++count}` }];
  const { server, run, zk } = await startHarness({ auth, prepare: acceptCredentials });
  assert.deepEqual(receivedCredentials(server), ["token 1"]);
  server.last.close();
  const read = zk.exists("/");
  await run(500);
  await read;
  assert.deepEqual(receivedCredentials(server), ["token 1", "token 2"]);
  const secondAuth = zk.addAuth("token", () => Buffer.from("another"));
  await run(1);
  await secondAuth;
  assert.deepEqual(receivedCredentials(server).at(-1), "another");
});

test("a failing credential function fails the connection attempt and is called again for the next one", async () => {
  let isIssuerDown = true;
  const auth = () => {
    if (isIssuerDown) throw new Error("the issuer is unavailable");
    return "here";
  };
  const harness = await startHarness({ auth: [{ scheme: "token", auth }], prepare: acceptCredentials });
  const [event] = harness.events;
  assert.ok(event?.type === "connectFailed" && event.error.message === "the issuer is unavailable");
  assert.equal(harness.server.connects.length, 0);
  isIssuerDown = false;
  await harness.run(1000);
  assert.deepEqual([harness.zk.state, receivedCredentials(harness.server)], ["connected", ["here"]]);
  await assert.rejects(
    harness.zk.addAuth("token", () => 5 as unknown as string),
    /returned number/,
  );
  assert.equal(harness.zk.state, "connected");
});

test("a JWT is renewed on the open connection after three quarters of its lifetime", async () => {
  const harness = await startHarness({ prepare: acceptCredentials });
  const { clock, server, zk, run } = harness;
  let count = 0;
  const authenticated = zk.addAuth("token", () => tokenExpiringAt(clock.wallMs() + 60_000, `${++count}`));
  await run(1);
  await authenticated;
  await run(44_000);
  assert.equal(receivedCredentials(server).length, 1);
  await run(2_000);
  assert.equal(receivedCredentials(server).length, 2);
  await run(46_000);
  assert.equal(receivedCredentials(server).length, 3);
  assert.equal(server.connects.length, 1);
  const closed = zk.close();
  await run(1);
  await closed;
  await run(100_000);
  assert.equal(count, 3, "a closed client must not renew its token");
});

test("only a JWT with an exp claim has an expiry time", () => {
  const cases: readonly (readonly [string, number])[] = [
    [tokenExpiringAt(5_000), 5_000],
    [`${encodeJwtPart({})}.${encodeJwtPart({ sub: "a" })}.x`, Number.POSITIVE_INFINITY],
    ["a.b.c", Number.POSITIVE_INFINITY],
    ["user:password", Number.POSITIVE_INFINITY],
    ["", Number.POSITIVE_INFINITY],
  ];
  for (const [text, end] of cases) assert.equal(tokenExpiryMs(Buffer.from(text)), end, text);
});
