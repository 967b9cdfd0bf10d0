/** Tests that a chain which takes OpenSSL long to process never reaches it, and that all other chains do. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { connect } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import tls, { type TlsOptions } from "node:tls";
import { createTempDirectory } from "@vivarium/test-support";
import * as fc from "fast-check";
import { ChainFilter } from "./chain-filter.ts";
import { type IssueOptions, issue, pemOf } from "./testing/certificates.ts";
import { Tag, writeDer } from "./testing/der.ts";
import { clientSettings, echoFrom, SecurePort, type Settings } from "./testing/secure-port.ts";
import { DATA_RECORD, HANDSHAKE_RECORD } from "./tls-records.ts";

const LIMIT = { bytes: 16 << 10, setting: "ssl.maxHandshakeBytes" };
const sequence = (...parts: Uint8Array[]) => writeDer(Tag.sequence, ...parts);
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const hosts = (count: number, domain: string) => Array.from({ length: count }, (_, i) => `host-${i}.${domain}`);

const excluding = (names: string[]) => {
  const subtrees = names.map((name) => sequence(writeDer(0x82, Buffer.from(name))));
  return { "551d1e": hexOf(sequence(writeDer(0xa1, ...subtrees))) };
};
const FULL_POINT = sequence(writeDer(0xa0, writeDer(0xa0, writeDer(0x86, Buffer.from("http://crl.example/ca.crl")))));
const COMMON_NAME = sequence(writeDer(Tag.oid, Buffer.from("550403", "hex")), writeDer(0x0c, Buffer.from("crl")));
const RELATIVE_POINT = sequence(writeDer(0xa0, writeDer(0xa1, COMMON_NAME)));
const points = (count: number, point: Uint8Array) => ({ "551d1f": hexOf(sequence(...Array(count).fill(point))) });
const explicitKey = () => generateKeyPairSync("ec", { namedCurve: "P-256", paramEncoding: "explicit" }).privateKey;

interface ChainOptions {
  readonly leaf?: IssueOptions;
  readonly ca?: IssueOptions;
  /** Another certificate, which is not on the path. */
  readonly unrelated?: IssueOptions & { readonly subject?: string; readonly copies?: number };
}

/** Connects with a chain of a trusted CA. Returns "hello", or the reason for the refusal. */
async function present(t: TestContext, chain: ChainOptions, client: object, settings: Settings = {}): Promise<string> {
  const root = issue("root", { isCa: true });
  const ca = issue("the intermediate CA", { issuer: root, isCa: true, ...chain.ca });
  const { subject = "unrelated", copies = 1 } = chain.unrelated ?? { copies: 0 };
  const others = [ca, ...Array.from({ length: copies }, () => issue(subject, chain.unrelated))];
  const pem = pemOf([issue("client", { issuer: ca, ...chain.leaf })], others);
  const trustStore = join(createTempDirectory(), "ca.pem");
  writeFileSync(trustStore, pemOf([], [root]));
  const port = await SecurePort.open({ ...clientSettings, "ssl.trustStore.location": trustStore, ...settings });
  t.after(() => port.close());
  const echo = await port.sendHello(null, { key: pem, cert: pem, ...client });
  return echo === "closed" ? port.problems.join() : echo;
}

const CHAINS: readonly (readonly [string, ChainOptions, RegExp])[] = [
  ["an ordinary chain", {}, /^hello$/],
  ["a version 1 certificate", { leaf: { bareVersion: 1 } }, /^hello$/],
  ["16 certificates", { unrelated: { copies: 14 } }, /^hello$/],
  ["17 certificates", { unrelated: { copies: 15 } }, /has 17 certificates, but at most 16 are allowed/],
  ["600 names", { leaf: { hosts: hosts(600, "example") } }, /^hello$/],
  [
    "500 name constraints and 50 names",
    { leaf: { hosts: hosts(50, "example") }, ca: { critical: excluding(hosts(500, "invalid")) } },
    /^hello$/,
  ],
  [
    "300 name constraints and 300 names",
    { leaf: { hosts: hosts(300, "example") }, ca: { critical: excluding(hosts(300, "invalid")) } },
    /bytes of name constraints, which take too long/,
  ],
  [
    "300 name constraints and a long subject",
    { unrelated: { subject: "s".repeat(4000) }, ca: { critical: excluding(hosts(300, "invalid")) } },
    /bytes of name constraints, which take too long/,
  ],
  ["300 distribution points", { leaf: { critical: points(300, FULL_POINT) } }, /^hello$/],
  ["3 relative distribution points", { leaf: { critical: points(3, RELATIVE_POINT) } }, /^hello$/],
  ["300 relative distribution points", { leaf: { critical: points(300, RELATIVE_POINT) } }, /relative to the issuer/],
  ["explicit curve parameters", { unrelated: { key: explicitKey() } }, /explicit curve parameters/],
];

for (const maxVersion of ["TLSv1.2", "TLSv1.3"]) {
  for (const [title, chain, expected] of CHAINS) {
    test(`with ${maxVersion}, a client with ${title} gets ${expected}`, async (t) => {
      assert.match(await present(t, chain, { maxVersion }), expected);
    });
  }
}

test("a chain with many names and name constraints is admitted with the ssl.maxHandshakeBytes that its refusal names", async (t) => {
  const domain = "service.namespace.svc.cluster.example";
  const chain = { leaf: { hosts: hosts(100, domain) }, ca: { critical: excluding(hosts(120, `${domain}.invalid`)) } };
  const neededBytes = Number(/raise ssl\.maxHandshakeBytes to (\d+)$/.exec(await present(t, chain, {}))?.[1]);
  assert.match(await present(t, chain, {}, { "ssl.maxHandshakeBytes": neededBytes - 1 }), /take too long/);
  assert.equal(await present(t, chain, {}, { "ssl.maxHandshakeBytes": neededBytes }), "hello");
});

const COSTLY = { unrelated: { key: explicitKey() } };
const SUITES = ["AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305_SHA256", "AES_128_CCM_SHA256"];

for (const suite of SUITES.map((name) => `TLS_${name}`)) {
  test(`a chain is read with ${suite}`, async (t) => {
    const [client, settings] = [{ ciphers: suite }, { "ssl.ciphersuites": suite }];
    assert.equal(await present(t, {}, client, settings), "hello");
    assert.match(await present(t, COSTLY, client, settings), /explicit curve/);
  });
}

test("a chain is read after the server has asked for a second ClientHello", async (t) => {
  // The first ClientHello has a key only for the first group, which the server does not support.
  const client = { ecdhCurve: "ffdhe8192:P-256" };
  assert.equal(await present(t, {}, client), "hello");
  assert.match(await present(t, COSTLY, client), /explicit curve/);
});

test("a chain is read if a certificate is optional", async (t) => {
  assert.match(await present(t, COSTLY, {}, { "ssl.clientAuth": "want" }), /explicit curve/);
});

test("a client is not invited to compress its chain, even if OpenSSL would do that by default", async (t) => {
  const { createServer } = tls;
  const options: TlsOptions = { certificateCompression: ["zlib"] };
  const { mock } = t.mock.method(tls, "createServer", (given: TlsOptions) => createServer({ ...given, ...options }));
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
  assert.equal(await present(t, { leaf: { hosts: hosts(100, "example") } }, options, { ioThreads: 0 }), "hello");
  assert.equal(mock.callCount(), 1);
});

const withLength = (bytes: Uint8Array) => Buffer.concat([Buffer.of(0, bytes.length >> 8, bytes.length), bytes]);
const message = (type: number, body: Uint8Array) => Buffer.concat([Buffer.of(type), withLength(body)]);
const record = (type: number, body: Uint8Array) => Buffer.concat([Buffer.of(type, 3, 3), withLength(body).subarray(1)]);
const HELLO = message(1, Buffer.alloc(100));
/** It offers ECDHE-ECDSA-AES128-GCM-SHA256 with P-256 and SHA-256. */
const TLS_12_HELLO = record(
  HANDSHAKE_RECORD,
  message(1, Buffer.from(`0303${"00".repeat(33)}0002c02b01000010000a000400020017000d000400020403`, "hex")),
);
const messagesWith = (certificate: Uint8Array) =>
  Buffer.concat([HELLO, message(11, withLength(withLength(certificate)))]);
const flightWith = (certificate: Uint8Array) => record(HANDSHAKE_RECORD, messagesWith(certificate));

/** The outline of a certificate that has only these extensions. */
const outline = (...extensions: Uint8Array[]) =>
  sequence(sequence(...Array(6).fill(sequence(Buffer.alloc(100))), writeDer(Tag.context3, sequence(...extensions))));
const pointsExtension = (value: Uint8Array) => sequence(writeDer(Tag.oid, Buffer.from("551d1f", "hex")), value);
const MANY_POINTS = Array(100).fill(RELATIVE_POINT);
const inOctets = (value: Uint8Array) => writeDer(Tag.octets, value);
const encoded = (value: Uint8Array) => flightWith(outline(pointsExtension(value)));

// OpenSSL accepts these encodings, so each could hide a costly chain.
const DISGUISES = [
  ["a compressed chain", record(HANDSHAKE_RECORD, Buffer.concat([HELLO, message(25, Buffer.alloc(9))])), /valid Cert/],
  ["early data", Buffer.concat([record(HANDSHAKE_RECORD, HELLO), record(DATA_RECORD, Buffer.alloc(40))]), /decrypted/],
  ["a constructed string", encoded(writeDer(0x24, inOctets(sequence(...MANY_POINTS)))), /not in DER format/],
  ["a list that is marked as primitive", encoded(inOctets(writeDer(0x10, ...MANY_POINTS))), /relative to the issuer/],
  [
    "a name that is marked as primitive",
    encoded(inOctets(sequence(...Array(100).fill(sequence(writeDer(0xa0, writeDer(0x81, COMMON_NAME))))))),
    /relative to the issuer/,
  ],
  [
    "an indefinite length",
    encoded(inOctets(Buffer.concat([Buffer.of(Tag.sequence, 0x80), ...MANY_POINTS, Buffer.alloc(2)]))),
    /not in DER format/,
  ],
  [
    "a tag in two bytes",
    encoded(inOctets(Buffer.concat([Buffer.of(0x3f), writeDer(0x10, ...MANY_POINTS)]))),
    /not in DER format/,
  ],
] as const;

for (const [title, flight, expected] of DISGUISES) {
  test(`a handshake with ${title} is refused`, () =>
    assert.match(`${new ChainFilter(LIMIT).problemOf(flight)}`, expected));
}

test("however records and reads split a costly chain, it is refused at its last byte", async () => {
  const messages = messagesWith(issue("client", { key: explicitKey() }).certificate.raw);
  const split = (bytes: Buffer, size: number) =>
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => bytes.subarray(i * size, (i + 1) * size));
  const size = fc.integer({ min: 1, max: 700 });
  const property = fc.property(size, size, (recordBytes, readBytes) => {
    const flight = Buffer.concat(split(messages, recordBytes).map((part) => record(HANDSHAKE_RECORD, part)));
    const filter = new ChainFilter(LIMIT);
    const problems = split(flight, readBytes).map((part) => filter.problemOf(part));
    assert.match(`${problems.pop()}`, /explicit curve/);
    assert.ok(problems.every((problem) => problem === null));
  });
  await fc.assert(property);
});

test("handshakes are closed if many stop after their chains, and finished ones do not count", async (t) => {
  const ca = issue("ca", { isCa: true });
  const client = issue("client", { issuer: ca, hosts: hosts(1000, "example") });
  const trustStore = join(createTempDirectory(), "ca.pem");
  writeFileSync(trustStore, pemOf([], [ca]));
  const port = await SecurePort.open({
    ...clientSettings,
    "ssl.trustStore.location": trustStore,
    "ssl.maxHandshakeBytes": 20_000,
  });
  t.after(() => port.close());
  const options = { key: pemOf([client]), cert: pemOf([client]), maxVersion: "TLSv1.2" };
  const finished = port.connect(null, options);
  await once(finished, "secureConnect");

  const chain = message(11, withLength(withLength(client.certificate.raw)));
  const chainRecords = [chain.subarray(0, 9000), chain.subarray(9000)].map((part) => record(HANDSHAKE_RECORD, part));
  const stopAfterChain = async () => {
    const socket = connect(port.port, "127.0.0.1").on("error", () => {});
    t.after(() => socket.destroy());
    socket.write(TLS_12_HELLO);
    await once(socket, "data");
    socket.write(Buffer.concat(chainRecords));
    return new Promise((resolve) => socket.once("close", resolve));
  };
  await Promise.race(Array.from({ length: 95 }, stopAfterChain));
  assert.equal(await echoFrom(port.connect(null, options)), "hello");
  assert.equal(await echoFrom(finished), "hello");
  assert.match(port.problems.join(), /did not finish its large TLS handshake/);
});

test("no corruption of a handshake causes an exception", () => {
  const flight = flightWith(issue("client", { hosts: ["a"], critical: points(2, RELATIVE_POINT) }).certificate.raw);
  for (let offset = 0; offset < flight.length; offset++) {
    for (const value of [0x00, 0x01, 0x7f, 0x80, 0x87, 0xff])
      new ChainFilter(LIMIT).problemOf(flight.with(offset, value));
  }
});
