// Revocation covers the paths that end in the trust store, whatever else a peer adds to its chain.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { connect, createServer as createTlsServer } from "node:tls";
import { type Connection, NodeClock, NodeNetwork, NodeTlsNetwork, silentLogger } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { openClientTls } from "./client-tls.ts";
import { Https } from "./https.ts";
import { openHandshakes } from "./open-handshakes.ts";
import { RevocationChecker } from "./revocation-checker.ts";
import { type IssuedCertificate, type IssueOptions, issue, pemOf, revocationListOf } from "./testing/certificates.ts";
import { OcspResponder, responseFor } from "./testing/ocsp-responder.ts";
import { configOf, echoFrom, SecurePort } from "./testing/secure-port.ts";

type Chain = readonly [IssuedCertificate, ...IssuedCertificate[]];

const directory = createTempDirectory();
const responder = await OcspResponder.start();
after(() => responder.stop());

function fileWith(text: string): string {
  const path = join(directory, randomUUID());
  writeFileSync(path, text);
  return path;
}

const issuers = new Map<IssuedCertificate, IssuedCertificate>();
const queried: IssuedCertificate[] = [];

function signed(name: string, issuer: IssuedCertificate, options: IssueOptions = {}): IssuedCertificate {
  const issued = issue(name, { issuer, isCa: true, responderUrl: responder.url, ...options });
  issuers.set(issued, issuer);
  return issued;
}

/** Another certificate with the name and key of `ca`. */
const copyOf = (ca: IssuedCertificate, issuer: IssuedCertificate, options: IssueOptions = {}) =>
  signed(ca.name, issuer, { key: ca.key, ...options });
const leafOf = (ca: IssuedCertificate) => signed("leaf", ca, { isCa: false, hosts: [Uint8Array.of(127, 0, 0, 1)] });

const PAST = { years: [2020, 2021] } as const;
const [root, otherRoot, untrustedRoot] = [
  issue("root", { isCa: true }),
  issue("other root", { isCa: true }),
  issue("untrusted root", { isCa: true }),
];
const [goodCa, revokedCa] = [signed("good CA", root), signed("revoked CA", root)];
const [honest, forged] = [leafOf(goodCa), leafOf(revokedCa)];
const [goodCross, revokedCross] = [copyOf(goodCa, otherRoot), copyOf(goodCa, otherRoot)];
const revokedRootCross = copyOf(root, otherRoot);
const revoked = [revokedCa, revokedCross, revokedRootCross];
const pinned = issue("pinned");
const trusted = [root, otherRoot, pinned];

responder.respond = (request, response) => {
  const serials = Buffer.from(request).toString("hex").toUpperCase();
  const [subject, issuer] = [...issuers].find(([{ certificate }]) => serials.includes(certificate.serialNumber)) ?? [];
  assert.ok(subject && issuer);
  queried.push(subject);
  response.end(responseFor(request, { signer: { key: issuer.key }, isRevoked: revoked.includes(subject) }));
};

function problemOf([leaf, ...others]: Chain, anchors = trusted): Promise<string | null> {
  queried.length = 0;
  const checker = new RevocationChecker({
    responderUrl: undefined,
    clock: new NodeClock(),
    trusted: () => anchors.map(({ certificate }) => certificate),
  });
  return checker.problemOf([leaf.certificate, ...others.map(({ certificate }) => certificate)]);
}

const expiredTwin = copyOf(revokedCa, revokedCa, PAST);
const expiredPredecessor = copyOf(revokedCa, root, PAST);
const crossWithoutUrl = issue(root.name, { issuer: otherRoot, isCa: true, key: root.key });
const caWithoutUrl = issue(goodCa.name, { issuer: root, isCa: true, key: goodCa.key });
const constrained = copyOf(goodCa, root, { critical: { "551d1e": "3007a0053003820161" } });
const untrustedCopy = copyOf(goodCa, untrustedRoot);
const renewals = (ca: IssuedCertificate, issuer: IssuedCertificate, length: number) =>
  Array.from({ length }, () => copyOf(ca, issuer));
const bareNamesake = signed(root.name, root, { bareVersion: 3 });
const wrongPurpose = signed("leaf", goodCa, { isCa: false, signsOcsp: true });
const lowerCa = signed("lower CA", goodCa);

const paths: readonly (readonly [title: string, Chain, problem: RegExp, queried: IssuedCertificate[]])[] = [
  ["a good CA", [honest, goodCa], /^null/, [goodCa, honest]],
  ["a revoked CA", [forged, revokedCa], /revoked/, [revokedCa]],
  ["a self-signed twin of a revoked CA", [forged, copyOf(revokedCa, revokedCa), revokedCa], /revoked/, [revokedCa]],
  ["only a self-signed twin", [forged, copyOf(revokedCa, revokedCa)], /no valid path/, []],
  ["only an expired certificate of a revoked CA", [forged, expiredPredecessor], /no valid path/, []],
  ["a twin of a good CA", [honest, copyOf(goodCa, goodCa), goodCa], /^null/, [goodCa, honest]],
  ["an untrusted root", [honest, untrustedCopy, untrustedRoot], /no valid path/, []],
  ["an untrusted root beside a good CA", [honest, untrustedCopy, untrustedRoot, goodCa], /^null/, [goodCa, honest]],
  ["a forged signature of the root", [honest, copyOf(goodCa, issue("root", { isCa: true }))], /no valid path/, []],
  ["a CA that a trusted leaf signed", [honest, goodCa, copyOf(root, pinned)], /^null/, [goodCa, honest]],
  ["a CA that a leaf signed", [honest, copyOf(goodCa, forged), forged, revokedCa], /no valid path/, []],
  ["a leaf that has the name of its CA", [honest, copyOf(goodCa, bareNamesake), bareNamesake], /no valid path/, []],
  ["a decoy, and a leaf for neither role", [wrongPurpose, copyOf(goodCa, goodCa, PAST), goodCa], /no valid path/, []],
  ["two good paths", [honest, goodCa, goodCross], /^null/, [goodCa, honest, goodCross, honest]],
  ["a revoked second path", [honest, goodCa, revokedCross], /revoked/, [goodCa, honest, revokedCross]],
  ["a revoked first path", [honest, revokedCross, goodCa], /revoked/, [goodCa, honest, revokedCross]],
  ["a revoked cross-signed root", [honest, goodCa, revokedRootCross], /revoked/, [goodCa, honest, revokedRootCross]],
  ["an expired cross-signed root", [honest, goodCa, copyOf(root, otherRoot, PAST)], /^null/, [goodCa, honest]],
  ["a cross-signed root without a responder", [honest, goodCa, crossWithoutUrl], /^null/, [goodCa, honest]],
  ["a CA without a responder", [honest, caWithoutUrl], /no responder URL/, []],
  ["a loop", [honest, goodCa, copyOf(root, goodCa)], /^null/, [goodCa, honest]],
  ["name constraints that OpenSSL evaluated", [honest, constrained], /^null/, [constrained, honest]],
  [
    "name constraints that OpenSSL may have bypassed",
    [honest, copyOf(goodCa, goodCa, PAST), constrained],
    /no valid/,
    [],
  ],
  ["many certificates of one name", [honest, goodCa, ...renewals(goodCa, untrustedRoot, 40)], /more than 32/, []],
  [
    "too many paths",
    [leafOf(lowerCa), lowerCa, goodCa, ...renewals(lowerCa, goodCa, 10), ...renewals(goodCa, root, 10)],
    /more than 100 signatures/,
    [],
  ],
];

for (const [title, chain, problem, expected] of paths) {
  test(`OCSP on a chain with ${title}`, async () => {
    assert.match(String(await problemOf(chain)), problem);
    const serialsOf = (all: IssuedCertificate[]) => new Set(all.map(({ certificate }) => certificate.serialNumber));
    assert.deepEqual(serialsOf(queried), serialsOf(expected));
  });
}

test("without a trust store, a root that the peer presents is no anchor", async () => {
  assert.match(String(await problemOf([honest, goodCa, root], [])), /no valid path/);
  assert.deepEqual(queried, []);
});

const revocationLists = [root, otherRoot, goodCa, revokedCa].map((ca) =>
  revocationListOf(
    ca,
    revoked.filter((certificate) => issuers.get(certificate) === ca),
  ),
);
const methods = { OCSP: { ocsp: true }, CRLs: { crl: true, "crl.location": fileWith(revocationLists.join("")) } };
type Method = (typeof methods)[keyof typeof methods];

/** The TLS settings of the client and quorum ports. */
function settingsOf([own, ...others]: Chain, method: Method) {
  const common = {
    "keyStore.location": fileWith(pemOf([own], others)),
    "trustStore.location": fileWith(pemOf([], trusted)),
    ...method,
  };
  const entries = Object.entries(common).flatMap(([name, value]) => [
    [`ssl.${name}`, value],
    [`ssl.quorum.${name}`, value],
  ]);
  return { secureClientPort: 2281, sslQuorum: true, ...Object.fromEntries(entries) };
}

function credentialsOf([own, ...others]: Chain) {
  const pem = pemOf([own], others);
  return { key: pem, cert: pem, rejectUnauthorized: false };
}

type Admits = (chain: Chain) => Promise<boolean>;
const OWN: Chain = [honest, goodCa];

const listener = (kind: "secureClients" | "peers", ioThreads: number) => async (t: TestContext, method: Method) => {
  const port = await SecurePort.open({ ...settingsOf(OWN, method), ioThreads }, kind);
  t.after(() => port.close());
  return async (chain: Chain) => (await port.sendHello(null, credentialsOf(chain))) === "hello";
};

/** Starts a TLS server that presents exactly this chain. */
async function serverWith(t: TestContext, chain: Chain): Promise<number> {
  const server = createTlsServer(credentialsOf(chain), (socket) => socket.on("error", () => {}).resume());
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

const verifiers: Readonly<Record<string, (t: TestContext, method: Method) => Promise<Admits>>> = {
  "the client port": listener("secureClients", 0),
  "an I/O thread": listener("secureClients", 1),
  "the quorum port": listener("peers", 0),
  async "an HTTPS port"(t, method) {
    const https = await Https.open({
      config: configOf(settingsOf(OWN, method)),
      clock: new NodeClock(),
      logger: silentLogger,
      allowsPlain: false,
      certificateRequiredBy: "this test",
      onPlain: () => {},
    });
    const server = createServer();
    https.attachTo(server);
    t.after(() => [https.close(), server.close()]);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    // An admitted client receives "400 Bad Request" for its greeting.
    return async (chain) =>
      (await echoFrom(connect({ host: "127.0.0.1", port, ...credentialsOf(chain) }))) !== "closed";
  },
  async "a member that dials"(t, method) {
    const config = configOf(settingsOf(OWN, method));
    const handshakes = await openHandshakes({ config, clock: new NodeClock(), logger: silentLogger });
    t.after(() => handshakes.close());
    return async (chain) => {
      const connection = new NodeNetwork().connect({ host: "127.0.0.1", port: await serverWith(t, chain) });
      return isReady(connection, (onReady) => handshakes.peers.dial(connection, "127.0.0.1", onReady));
    };
  },
  async "a command-line client"(t, method) {
    const settings = configOf(settingsOf(OWN, method)).clientTls;
    const network = new NodeTlsNetwork(
      await openClientTls({ settings, matchesByAddress: false, onWarning: assert.fail }),
    );
    return async (chain) =>
      isReady(network.connect({ host: "127.0.0.1", port: await serverWith(t, chain) }), (onReady) => onReady());
  },
};

function isReady(connection: Connection, start: (onReady: () => void) => void): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    connection.onClose = () => resolve(false);
    connection.onConnect = () => start(() => resolve(true));
  }).finally(() => connection.destroy());
}

for (const [verifier, open] of Object.entries(verifiers)) {
  for (const [name, method] of Object.entries(methods)) {
    test(`with ${name}, ${verifier} rejects a revoked CA that hides behind another certificate`, async (t) => {
      const admits = await open(t, method);
      assert.equal(await admits(OWN), true);
      for (const decoys of [[], [expiredTwin], [expiredPredecessor], [copyOf(revokedCa, untrustedRoot, PAST)]]) {
        assert.equal(await admits([forged, ...decoys, revokedCa]), false);
      }
    });
  }
}
