// The OCSP statuses of members outlast an outage of the responder, but neither a revocation nor their nextUpdate.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import { NodeNetwork, silentLogger, VirtualClock } from "@vivarium/core/runtime";
import { MemberStatuses } from "./member-statuses.ts";
import { encodeOcspRequest, verifyOcspResponse } from "./ocsp.ts";
import { openHandshakes } from "./open-handshakes.ts";
import { issue } from "./testing/certificates.ts";
import { OcspResponder, type ResponseOptions, responseFor } from "./testing/ocsp-responder.ts";
import { configOf, echoFrom } from "./testing/secure-port.ts";
import { readTestdata, testdata } from "./testing/testdata.ts";

const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];
const ca = issue("ca", { isCa: true });
const query = { certificate: issue("member", { issuer: ca }).certificate, issuer: ca.certificate };

/** The responder's answers are valid for a day. */
async function setUp(wallMs = Date.UTC(2050, 0)) {
  const clock = new VirtualClock({ wallMs });
  const statuses = new MemberStatuses({ clock, logger: silentLogger });
  const responder = { answer: {} as ResponseOptions | "frozen" | "down", requestCount: 0 };
  const fetch = async () => {
    const { answer } = responder;
    responder.requestCount++;
    if (answer === "frozen") return new Promise<never>(() => {});
    if (answer === "down") throw new Error("the responder is down");
    const nowMs = clock.wallMs();
    return verifyOcspResponse(responseFor(encodeOcspRequest(query), { nowMs, signer: ca, ...answer }), query, nowMs);
  };
  const check = (name = "member") =>
    Promise.race([
      statuses.isRevoked(name, query.certificate, fetch).then(
        (isRevoked) => (isRevoked ? "revoked" : "good"),
        ({ message }) => message,
      ),
      new Promise((resolve) => setImmediate(resolve, "waits")),
    ]);
  assert.equal(await check(), "good");
  return { clock, statuses, responder, check };
}

const changes = [
  ["stops responding", "frozen", /^good/, /^waits/],
  ["is down", "down", /^good/, /is down/],
  ["revokes the certificate", { isRevoked: true }, /^revoked/, /^revoked/],
  ["no longer knows the certificate", { isUnknown: true }, /does not know/, /does not know/],
] as const;

for (const [title, answer, soon, afterNextUpdate] of changes) {
  test(`the status of a member after its responder ${title}`, async () => {
    const { clock, responder, check } = await setUp();
    responder.answer = answer;
    await clock.run(2 * MINUTE_MS);
    assert.match(await check(), soon);
    clock.jumpWall(DAY_MS);
    assert.match(await check(), afterNextUpdate);
  });
}

test("a status that expired during an outage is fetched again without a connection", async () => {
  const { clock, responder, check } = await setUp();
  responder.answer = "down";
  clock.jumpWall(DAY_MS);
  await clock.run(2 * MINUTE_MS);
  responder.answer = {};
  await clock.run(2 * MINUTE_MS);
  responder.answer = "frozen";
  assert.equal(await check(), "good");
});

test("refreshing stops when the certificate expires, and at shutdown", async () => {
  const expiring = await setUp(Date.parse(query.certificate.validTo) - MINUTE_MS);
  await expiring.clock.run(2 * MINUTE_MS);
  const closing = await setUp();
  closing.statuses.close();
  assert.deepEqual([expiring.clock.nextDueMs(), closing.clock.nextDueMs()], [null, null]);
});

test("the number of statuses is limited", async () => {
  const { responder, check } = await setUp();
  responder.answer = "frozen";
  await Promise.all(Array.from({ length: 1000 }, (_, index) => check(`other ${index}`)));
  assert.equal(await check(), "waits");
});

async function portOf(t: TestContext, kind: "peers" | "secureClients", responderUrl: string, clock: VirtualClock) {
  const prefix = kind === "peers" ? "ssl.quorum." : "ssl.";
  const config = configOf({
    ...(kind === "peers" ? { sslQuorum: true } : { secureClientPort: 2281 }),
    [`${prefix}keyStore.location`]: testdata("server.pem"),
    [`${prefix}trustStore.location`]: testdata("ocsp/ca.pem"),
    [`${prefix}ocsp`]: true,
    [`${prefix}ocsp.responderUrl`]: responderUrl,
  });
  // The handshakes are queued with `defer`, which has to run without the virtual clock being advanced.
  clock.defer = (callback) => void setImmediate(callback);
  const handshakes = await openHandshakes({ config, clock, logger: silentLogger });
  const listener = await new NodeNetwork().listen({ port: 0, host: "127.0.0.1" }, (connection) =>
    handshakes[kind].accept(connection, () => {
      connection.onData = (chunk) => void connection.write(chunk);
      connection.onEnd = () => connection.destroy();
    }),
  );
  t.after(() => Promise.all([handshakes.close(), listener.close()]));
  return listener.port;
}

for (const [kind, expected] of [
  ["peers", "hello"],
  ["secureClients", "closed"],
] as const) {
  test(`an hour into an outage of the responder, a known certificate on the port for ${kind} gets "${expected}"`, async (t) => {
    const responder = await OcspResponder.start();
    t.after(() => responder.stop());
    const clock = new VirtualClock({ wallMs: Date.now() });
    const port = await portOf(t, kind, responder.url, clock);
    const pem = readTestdata("ocsp/good.pem");
    const hello = () => echoFrom(connect({ host: "127.0.0.1", port, key: pem, cert: pem, rejectUnauthorized: false }));
    assert.equal(await hello(), "hello");
    responder.respond = (_, response) => void response.writeHead(503).end();
    clock.jumpWall(60 * MINUTE_MS);
    assert.equal(await hello(), expected);
  });
}
