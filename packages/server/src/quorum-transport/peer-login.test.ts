// Tests quorum SASL authentication: which peers are rejected, and which bytes reach the protocol afterwards.

import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeQuorumAuth, QuorumAuthStatus } from "@vivarium/core/protocol";
import { type Connection, DEFAULT_HANDSHAKE_LIMITS, HandshakeStage, SeededRandom } from "@vivarium/core/runtime";
import { isMemberPrincipal, PeerLogin, type PeerLoginOptions } from "./peer-login.ts";
import { RawEndpoint, TransportFixture } from "./testing/transport-fixture.ts";

const authenticationRequired = { acceptsUnauthenticated: false, logsIn: true };
const password = (user: string, secret: string): Partial<PeerLoginOptions> => ({
  dials: { own: { user, password: secret }, kerberos: undefined },
});

async function loginOf({ clock }: TransportFixture, options: Partial<PeerLoginOptions> = {}): Promise<PeerLogin> {
  const login = new PeerLogin({
    clock,
    random: new SeededRandom(4),
    accepts: { users: new Map([["zk", "secret"]]), kerberos: undefined },
    ...authenticationRequired,
    servicePrincipal: "zkquorum/_HOST",
    isMemberHost: () => true,
    peerHosts: () => [],
    log: { warn: () => {} },
    ...(password("zk", "secret") as Pick<PeerLoginOptions, "dials">),
    ...options,
  });
  await login.open();
  return login;
}

/** Connects two servers. Each sends a message as soon as authentication has finished. */
async function connectPeers(options: { accepts?: Partial<PeerLoginOptions>; dials?: Partial<PeerLoginOptions> }) {
  const fixture = new TransportFixture();
  const [accepting, dialling] = [await loginOf(fixture, options.accepts), await loginOf(fixture, options.dials)];
  const received: string[] = [];
  const problems: string[] = [];
  const exchangeMessage = (connection: Connection, message: string): void => {
    connection.onData = (chunk) => received.push(Buffer.from(chunk).toString());
    connection.write(Buffer.from(message));
  };
  await fixture.network.host("10.0.0.1").listen({ port: 1 }, (connection) => {
    connection.onClose = (error) => problems.push(`accepting: ${error?.message}`);
    accepting.accept(connection, () => exchangeMessage(connection, "welcome"));
  });
  const connection = fixture.network.host("10.0.0.2").connect({ host: "10.0.0.1", port: 1 });
  connection.onClose = (error) => problems.push(`dialling: ${error?.message}`);
  connection.onConnect = () =>
    dialling.dial(connection, "zk1", () => exchangeMessage(connection, "a word of some length"));
  await fixture.clock.run(100);
  return { received, problems };
}

const messages = ["a word of some length", "welcome"];

test("the connection is usable with the right password, or without authentication if it is optional", async () => {
  for (const options of [
    {},
    { accepts: { acceptsUnauthenticated: true } },
    { accepts: { acceptsUnauthenticated: true }, dials: { logsIn: false } },
  ]) {
    const { received, problems } = await connectPeers(options);
    assert.deepEqual([received.sort(), problems], [messages, []]);
  }
});

test("a wrong or missing password is rejected, and both sides get an error", async () => {
  const cases: [options: Parameters<typeof connectPeers>[0], accepting: RegExp, dialling: RegExp][] = [
    [{ dials: password("zk", "Secret") }, /wrong user or password/, /refuses|broke/],
    [{ dials: password("eve", "secret") }, /wrong user or password/, /refuses|broke/],
    [{ dials: { logsIn: false } }, /serverRequireSasl is true/, /broke/],
  ];
  for (const [options, accepting, dialling] of cases) {
    const { received, problems } = await connectPeers(options);
    const [acceptorProblem = "", dialerProblem = ""] = problems.sort();
    assert.match(acceptorProblem, accepting);
    assert.match(dialerProblem, dialling);
    assert.ok(!received.includes("a word of some length"));
  }
});

// A server that is asked to dial back closes the connection as soon as the login is complete.
test("a login succeeds although the peer ends the stream right after its last token", async () => {
  const fixture = new TransportFixture();
  const { clock, log, network } = fixture;
  const login = await loginOf(fixture);
  const stage = new HandshakeStage({ handshake: login, limits: DEFAULT_HANDSHAKE_LIMITS, clock, log });
  await network.host("10.0.0.1").listen({ port: 1 }, (accepted) => login.accept(accepted, () => accepted.end()));
  const events: string[] = [];
  const connection = network.host("10.0.0.2").connect({ host: "10.0.0.1", port: 1 });
  connection.onEnd = () => events.push("end");
  connection.onClose = (error) => events.push(`${error?.message}`);
  connection.onConnect = () => stage.dial(connection, "zk1", () => events.push("ready"));
  await clock.run(100);
  assert.deepEqual(events, ["ready", "end"]);
});

/** Sends raw bytes to a server on which authentication is optional or required. */
async function sendRaw(bytes: Uint8Array, acceptsUnauthenticated: boolean) {
  const fixture = new TransportFixture();
  const login = await loginOf(fixture, { acceptsUnauthenticated });
  const received: string[] = [];
  const problems: string[] = [];
  await fixture.network.host("10.0.0.1").listen({ port: 1, zeroCopyReads: true }, (connection) => {
    connection.onClose = (error) => problems.push(error?.message ?? "");
    login.accept(connection, () => {
      connection.onData = (chunk) => received.push(Buffer.from(chunk).toString());
      connection.onEnd = () => received.push("(end)");
    });
  });
  const raw = new RawEndpoint(fixture.network.host("10.0.0.9").connect({ host: "10.0.0.1", port: 1 }));
  await fixture.clock.run(0);
  // Send one byte at a time to test fragmentation.
  for (const byte of bytes) raw.connection.write(Uint8Array.of(byte));
  await fixture.clock.run(10);
  raw.connection.end();
  await fixture.clock.run(10);
  return { received: received.join(""), problems };
}

const authPacket = (token: Uint8Array) => encodeQuorumAuth({ status: QuorumAuthStatus.inProgress, token });

test("all bytes of an unauthenticated peer are delivered if authentication is optional, and none otherwise", async () => {
  assert.deepEqual(await sendRaw(Buffer.from("notification"), true), { received: "notification(end)", problems: [] });
  assert.deepEqual(await sendRaw(Buffer.from("few"), true), { received: "few(end)", problems: [] });
  const refused = await sendRaw(Buffer.from("notification"), false);
  assert.equal(refused.received, "");
  assert.match(refused.problems.join(), /serverRequireSasl is true/);
});

test("an idle peer is admitted after a delay if authentication is optional", async () => {
  for (const acceptsUnauthenticated of [true, false]) {
    const fixture = new TransportFixture();
    const login = await loginOf(fixture, { acceptsUnauthenticated });
    let isAdmitted = false;
    await fixture.network.host("10.0.0.1").listen({ port: 1 }, (connection) => {
      login.accept(connection, () => {
        isAdmitted = true;
      });
    });
    fixture.network.host("10.0.0.9").connect({ host: "10.0.0.1", port: 1 });
    await fixture.clock.run(400);
    assert.equal(isAdmitted, false);
    await fixture.clock.run(200);
    assert.equal(isAdmitted, acceptsUnauthenticated);
  }
});

test("a malformed SASL exchange closes the connection, even if authentication is optional", async () => {
  const cases: [Uint8Array, RegExp][] = [
    [Buffer.concat([authPacket(new Uint8Array(0)), authPacket(Buffer.from("invalid"))]), /malformed DIGEST-MD5 token/],
    [Buffer.concat([authPacket(new Uint8Array(0)), Buffer.from("notification")]), /non-SASL packet/],
    [authPacket(new Uint8Array(0)).fill(0x7f, 12), /a SASL token of 2139062143 bytes/],
  ];
  for (const [bytes, expectedProblem] of cases) {
    for (const acceptsUnauthenticated of [true, false]) {
      const { received, problems } = await sendRaw(bytes, acceptsUnauthenticated);
      assert.equal(received, "");
      assert.match(problems.join(), expectedProblem);
    }
  }
});

test("a Kerberos principal is a member only if it names a member's host (CVE-2023-44981)", () => {
  const principals = ["zk/zk1@REALM", "eve@REALM", "zk1@REALM", "zk/other@REALM", "zk/zk1/x@REALM", "zk/x@zk1"];
  const members = principals.filter((principal) => isMemberPrincipal(principal, (host) => host === "zk1"));
  assert.deepEqual(members, ["zk/zk1@REALM"]);
});
