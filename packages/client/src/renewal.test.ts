/** Identities that end, such as tokens: a fresh proof for each connection, and on one that stands before the end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { AuthPacket } from "@vivarium/core/protocol";
import { endOfToken } from "./renewal.ts";
import { startBench } from "./testing/bench.ts";
import type { ScriptedServer } from "./testing/scripted-server.ts";

const part = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
const tokenUntil = (endMs: number, name = "a") =>
  `${part({ alg: "RS256" })}.${part({ exp: endMs / 1000, name })}.c2lnbmVk`;

function takesIdentities(server: ScriptedServer): void {
  server.on("auth", (_, connection) => connection.reply(-4));
}

const proofs = (server: ScriptedServer): string[] =>
  server.received
    .filter(({ op }) => op === "auth")
    .map(({ body }) => Buffer.from(AuthPacket.read(new Reader(body)).auth ?? []).toString());

test("a function is asked for a fresh proof before each connection", async () => {
  let count = 0;
  const auth = [{ scheme: "token", auth: async () => `token ${++count}` }];
  const { server, run, zk } = await startBench({ auth, prepare: takesIdentities });
  assert.deepEqual(proofs(server), ["token 1"]);
  server.last.close();
  const read = zk.exists("/");
  await run(500);
  await read;
  assert.deepEqual(proofs(server), ["token 1", "token 2"]);
  const another = zk.addAuth("token", () => Buffer.from("another"));
  await run(1);
  await another;
  assert.deepEqual(proofs(server).at(-1), "another");
});

test("a proof that cannot be had fails the attempt to connect, and the next one asks again", async () => {
  let isAway = true;
  const auth = () => {
    if (isAway) throw new Error("the issuer is away");
    return "here";
  };
  const bench = await startBench({ auth: [{ scheme: "token", auth }], prepare: takesIdentities });
  const [event] = bench.events;
  assert.ok(event?.type === "connectFailed" && event.error.message === "the issuer is away");
  assert.equal(bench.server.connects.length, 0);
  isAway = false;
  await bench.run(1000);
  assert.deepEqual([bench.zk.state, proofs(bench.server)], ["connected", ["here"]]);
  await assert.rejects(
    bench.zk.addAuth("token", () => 5 as unknown as string),
    /came out as number/,
  );
  assert.equal(bench.zk.state, "connected");
});

test("a JSON Web Token is renewed on its connection when three quarters of its time are over", async () => {
  const bench = await startBench({ prepare: takesIdentities });
  const { clock, server, zk, run } = bench;
  let count = 0;
  const proven = zk.addAuth("token", () => tokenUntil(clock.wallMs() + 60_000, `${++count}`));
  await run(1);
  await proven;
  await run(44_000);
  assert.equal(proofs(server).length, 1);
  await run(2_000);
  assert.equal(proofs(server).length, 2);
  await run(46_000);
  assert.equal(proofs(server).length, 3);
  assert.equal(server.connects.length, 1);
  const closed = zk.close();
  await run(1);
  await closed;
  await run(100_000);
  assert.equal(count, 3, "nobody asks for a closed client");
});

test("only tokens with an end have one", () => {
  const cases: readonly (readonly [string, number])[] = [
    [tokenUntil(5_000), 5_000],
    [`${part({})}.${part({ sub: "a" })}.x`, Number.POSITIVE_INFINITY],
    ["a.b.c", Number.POSITIVE_INFINITY],
    ["user:password", Number.POSITIVE_INFINITY],
    ["", Number.POSITIVE_INFINITY],
  ];
  for (const [text, end] of cases) assert.equal(endOfToken(Buffer.from(text)), end, text);
});
