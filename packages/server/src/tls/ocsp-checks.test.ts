// One test for each check on an OCSP response and on how it is fetched. Each input has exactly one defect.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { encodeOcspRequest, verifyOcspResponse } from "./ocsp.ts";
import { RevocationChecker } from "./revocation-checker.ts";
import { type IssueOptions, issue } from "./testing/certificates.ts";
import { OcspResponder, type ResponseOptions, responseFor } from "./testing/ocsp-responder.ts";

const NOW = Date.UTC(2050, 0);
const ca = issue("ca", { isCa: true });
/** Has the CA's name, but a different key. */
const forgedCa = issue("ca", { isCa: true });
const leaf = issue("leaf", { issuer: ca });
const query = { certificate: leaf.certificate, issuer: ca.certificate };

const delegate = (options: IssueOptions) => ({
  signer: issue("responder", { issuer: ca, signsOcsp: true, ...options }),
});
const read = (options: ResponseOptions, request = encodeOcspRequest(query)) =>
  verifyOcspResponse(responseFor(request, { nowMs: NOW, signer: ca, ...options }), query, NOW);

test("a response signed by the CA or by its delegated responder is accepted", () => {
  assert.deepEqual([read({}).isRevoked, read(delegate({})).isRevoked], [false, false]);
});

const defects: readonly (readonly [defect: string, options: ResponseOptions, message: RegExp])[] = [
  ["the status unknown", { isUnknown: true }, /does not know the certificate/],
  ["a SHA-1 signature", { signsWithSha1: true }, /insecure or unsupported/],
  ["a responder without the OCSP signing usage", delegate({ signsOcsp: false }), /not signed by/],
  ["a responder that the CA did not sign", delegate({ issuer: forgedCa }), /not signed by/],
  ["a responder with another issuer name", delegate({ issuer: { name: "other", key: ca.key } }), /not signed by/],
  ["an expired responder", delegate({ years: [2020, 2049] }), /not signed by/],
  ["a responder that is not valid yet", delegate({ years: [2051, 2120] }), /not signed by/],
];

for (const [defect, options, message] of defects) {
  test(`a response with ${defect} is refused`, () => assert.throws(() => read(options), message));
}

test("a signed body under an unsuccessful response status is refused", () => {
  const response = Buffer.from(responseFor(encodeOcspRequest(query), { nowMs: NOW, signer: ca }));
  response[response.indexOf(Uint8Array.of(0x0a, 1, 0)) + 2] = 3;
  assert.throws(() => verifyOcspResponse(response, query, NOW), /status 3/);
});

for (const [field, offset] of Object.entries({
  algorithm: 16,
  "issuer name": 25,
  "issuer key": 47,
  "serial number": 68,
})) {
  test(`a response whose CertID has another ${field} is refused`, () => {
    const request = encodeOcspRequest(query).map((byte, at) => (at === offset ? byte ^ 1 : byte));
    assert.throws(() => read({}, request), /another certificate/);
  });
}

async function setUp(t: TestContext, trusted = [ca.certificate]) {
  const responder = await OcspResponder.start();
  t.after(() => responder.stop());
  const clock = { nowMs: NOW, wallMs: () => clock.nowMs };
  const goodResponse = (request: Uint8Array) => responseFor(request, { nowMs: NOW, signer: ca });
  responder.respond = (request, response) => void response.end(goodResponse(request));
  const revocations = new RevocationChecker({ responderUrl: responder.url, clock, trusted: () => trusted });
  return { responder, clock, revocations, goodResponse };
}

test("a good status is cached for five minutes at most", async (t) => {
  const { responder, clock, revocations } = await setUp(t);
  const requests: number[] = [];
  for (const minutes of [0, 4, 6]) {
    clock.nowMs = NOW + minutes * 60_000;
    assert.equal(await revocations.problemOf([leaf.certificate]), null);
    requests.push(responder.requestCount);
  }
  assert.deepEqual(requests, [1, 1, 2]);
});

test("a status is not cached beyond its nextUpdate", async (t) => {
  const { responder, clock, revocations } = await setUp(t);
  responder.respond = (request, response) =>
    void response.end(responseFor(request, { nowMs: NOW, signer: ca, hasNextUpdate: false }));
  await revocations.problemOf([leaf.certificate]);
  clock.nowMs += 1000;
  await revocations.problemOf([leaf.certificate]);
  assert.equal(responder.requestCount, 2);
});

test("an HTTP error, a redirect, an oversized body and a timeout all cause the certificate to be rejected", {
  timeout: 60_000,
}, async (t) => {
  const { responder, revocations, goodResponse } = await setUp(t);
  const elsewhere = await setUp(t);
  const timeout = new AbortController();
  t.mock.method(AbortSignal, "timeout", () => timeout.signal);
  const failures: readonly (readonly [OcspResponder["respond"], RegExp])[] = [
    [(request, response) => void response.writeHead(500).end(goodResponse(request)), /status 500/],
    [(_, response) => void response.writeHead(307, { location: elsewhere.responder.url }).end(), /redirect/],
    [
      (request, response) => void response.end(Buffer.concat([goodResponse(request), Buffer.alloc(16_384)])),
      /response is larger than/,
    ],
    [() => timeout.abort(), /did not respond/],
  ];
  for (const [respond, message] of failures) {
    responder.respond = respond;
    assert.match(String(await revocations.problemOf([leaf.certificate])), message);
  }
});

test("an issuer is identified by both its name and its key", async (t) => {
  const { revocations } = await setUp(t, [forgedCa.certificate, ca.certificate]);
  assert.equal(await revocations.problemOf([leaf.certificate]), null);
  const renamed = issue("leaf", { issuer: { name: "other", key: ca.key } });
  assert.match(String(await revocations.problemOf([renamed.certificate])), /no valid path/);
});

test("a chain of more than eight certificates is refused", async (t) => {
  const { responder, revocations } = await setUp(t);
  const chain = [ca];
  for (let length = 1; length <= 9; length++)
    chain.unshift(issue(`ca-${length}`, { isCa: true, issuer: chain[0] ?? ca }));
  responder.respond = (request, response) =>
    void response.end(responseFor(request, { nowMs: NOW, signer: chain[responder.requestCount] ?? ca }));
  const [first = ca.certificate, ...others] = chain.map(({ certificate }) => certificate);
  assert.match(String(await revocations.problemOf([first, ...others])), /more than 8/);
});
