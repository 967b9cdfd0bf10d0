// Key stores and trust stores as they look after years of renewals, on the client, quorum and admin ports.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Connection, NodeClock, NodeTlsNetwork, silentLogger } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { openClientTls } from "./client-tls.ts";
import { openHandshakes } from "./open-handshakes.ts";
import { ReloadingContext } from "./reloading-context.ts";
import { selectIdentities } from "./select-identities.ts";
import { checkStrictness } from "./strictness.ts";
import { type IssuedCertificate, type IssueOptions, issue, pemOf } from "./testing/certificates.ts";
import { clientSettings, configOf, ensembleSettings, SecurePort, type Settings } from "./testing/secure-port.ts";

const directory = createTempDirectory();

function store(owners: readonly IssuedCertificate[], others: readonly IssuedCertificate[] = []): string {
  const path = join(directory, randomUUID());
  writeFileSync(path, pemOf(owners, others));
  return path;
}

async function open(t: TestContext, settings: Settings, kind?: "peers"): Promise<SecurePort> {
  const port = await SecurePort.open(settings, kind);
  t.after(() => port.close());
  return port;
}

const PAST = { years: [2020, 2021] } as const;
const hosts = [Uint8Array.of(127, 0, 0, 1)];
const authority = (options: IssueOptions = {}) => issue("ca", { isCa: true, ...options });
const [otherCa, ca] = [authority(), authority()];
const leafOf = (issuer: IssuedCertificate, options: IssueOptions = {}) => issue("leaf", { issuer, hosts, ...options });
const leaf = leafOf(ca);

type Chain = readonly [IssuedCertificate, ...IssuedCertificate[]];

function viaIntermediate(root: IssuedCertificate, options: IssueOptions = {}): Chain {
  const intermediate = issue("intermediate", { isCa: true, issuer: root, ...options });
  return [leafOf(intermediate), intermediate];
}

const NAME_CONSTRAINT = { "551d1e": "3007a0053003820161" };
const [expiredCa, shortCa, constrainedCa] = [
  authority(PAST),
  authority({ maxPathLength: 0 }),
  authority({ critical: NAME_CONSTRAINT }),
];
const selfSigned = (options: IssueOptions = {}) => issue("ca", { hosts, ...options });
const [pinned, expiredPinned] = [selfSigned(), selfSigned(PAST)];

const namesakes: readonly (readonly [title: string, trusted: IssuedCertificate, chain: Chain, isAccepted: boolean])[] =
  [
    ["a leaf", ca, [leaf], true],
    ["a leaf with its root", ca, [leaf, ca], true],
    ["a leaf with an intermediate CA", ca, viaIntermediate(ca), true],
    ["a trusted self-signed certificate", pinned, [pinned], true],
    ["an untrusted self-signed certificate", pinned, [selfSigned()], false],
    ["an expired self-signed certificate", expiredPinned, [expiredPinned], false],
    ["a leaf of an untrusted CA of that name", ca, ((third) => [leafOf(third), third] as const)(authority()), false],
    ["an expired leaf", ca, [leafOf(ca, PAST)], false],
    ["a leaf with a SHA-1 signature", ca, [leafOf(ca, { signsWithSha1: true })], false],
    ["a leaf for another purpose", ca, [leafOf(ca, { signsOcsp: true })], false],
    ["a leaf with an unknown critical extension", ca, [leafOf(ca, { critical: { "2a0304": "0500" } })], false],
    ["a leaf of an expired CA", expiredCa, [leafOf(expiredCa)], false],
    ["a leaf of a trusted certificate that is no CA", pinned, [leafOf(pinned)], false],
    ["a leaf outside the CA's name constraints", constrainedCa, [leafOf(constrainedCa, { hosts: ["b"] })], false],
    ["an intermediate that is no CA", ca, viaIntermediate(ca, { isCa: false }), false],
    ["an expired intermediate CA", ca, viaIntermediate(ca, PAST), false],
    ["a path that is longer than the CA allows", shortCa, viaIntermediate(shortCa), false],
    [
      "a leaf that the presented intermediate did not sign",
      ca,
      [viaIntermediate(ca)[0], ...viaIntermediate(ca).slice(1)],
      false,
    ],
  ];

for (const [title, trusted, [own, ...issuers], isAccepted] of namesakes) {
  test(`with two CAs of one name, ${title} is ${isAccepted ? "accepted" : "rejected"} in either order`, async (t) => {
    for (const anchors of [
      [otherCa, trusted],
      [trusted, otherCa],
    ]) {
      const port = await open(t, { ...clientSettings, "ssl.trustStore.location": store([], anchors) });
      const pem = pemOf([own], issuers);
      const answer = await port.sendHello(null, { key: pem, cert: pem, ciphers: "DEFAULT:@SECLEVEL=0" });
      assert.equal(answer, isAccepted ? "hello" : "closed");
    }
  });
}

/** Resolves with "connected", or with the reason why the connection closed. */
function outcomeOf(connection: Connection, start: (onReady: () => void) => void): Promise<string> {
  return new Promise<string>((resolve) => {
    connection.onClose = (error) => resolve(error?.message ?? "closed");
    connection.onConnect = () => start(() => resolve("connected"));
  }).finally(() => connection.destroy());
}

const quorum = (own: readonly IssuedCertificate[], trusted: readonly IssuedCertificate[]) => ({
  sslQuorum: true,
  "ssl.quorum.keyStore.location": store(own),
  "ssl.quorum.trustStore.location": store([], trusted),
});

test("a member that dials verifies the other against each CA of one name", async (t) => {
  const port = await open(t, quorum([leaf], [ca]), "peers");
  for (const [trusted, expected] of [
    [[otherCa, ca], /^connected/],
    [[otherCa, authority()], /not trusted/],
  ] as const) {
    const config = configOf(quorum([leaf], trusted));
    const { peers } = await openHandshakes({ config, clock: port.clock, logger: silentLogger });
    const connection = port.network.connect({ host: "127.0.0.1", port: port.port });
    assert.match(await outcomeOf(connection, (onReady) => peers.dial(connection, "127.0.0.1", onReady)), expected);
  }
});

test("a client with Java's properties verifies the server's chain and host name", async (t) => {
  const server = { secureClientPort: 2281, "ssl.keyStore.location": store([leaf]), "ssl.clientAuth": "none" };
  const { port } = await open(t, server);
  const unchecked = { "ssl.hostnameVerification": false };
  const cases: readonly (readonly [
    host: string,
    trusted: IssuedCertificate[],
    Settings,
    matchesByAddress: boolean,
    RegExp,
  ])[] = [
    ["127.0.0.1", [otherCa, ca], {}, false, /^connected/],
    ["127.0.0.1", [otherCa], unchecked, false, /not trusted/],
    ["localhost", [ca], {}, false, /not for localhost/],
    ["localhost", [ca], {}, true, /^connected/],
    ["localhost", [ca], unchecked, false, /^connected/],
  ];
  for (const [host, trusted, extra, matchesByAddress, expected] of cases) {
    const settings = configOf({ ...extra, "ssl.trustStore.location": store([], trusted) }).clientTls;
    const tls = await openClientTls({ settings, matchesByAddress, onWarning: assert.fail });
    assert.match(await outcomeOf(new NodeTlsNetwork(tls).connect({ host, port }), (onReady) => onReady()), expected);
  }
});

test("the valid certificate is presented, wherever the expired one is in the key store", async (t) => {
  const expired = [leafOf(ca, PAST), leafOf(ca, { ...PAST, key: leaf.key }), leafOf(ca, { ...PAST, rsaBits: 2048 })];
  for (const owners of expired.flatMap((old) => [
    [old, leaf],
    [leaf, old],
  ])) {
    const port = await open(t, {
      secureClientPort: 2281,
      "ssl.keyStore.location": store(owners),
      "ssl.clientAuth": "none",
    });
    const client = { ca: pemOf([], [ca]), servername: "", sigalgs: "rsa_pss_rsae_sha256:ecdsa_secp256r1_sha256" };
    assert.equal(await port.sendHello(null, client), "hello");
  }
});

test("a renewal takes over when the old certificate expires, with its renewed CA in the chain", async (t) => {
  const [old, renewal] = [leafOf(ca, { years: [2020, 2100] }), leafOf(ca, { years: [2099, 2120] })];
  const keyStore = store([renewal, old], [authority({ ...PAST, key: ca.key }), otherCa, ca]);
  const files = {
    settings: configOf({ "ssl.keyStore.location": keyStore }).clientTls,
    prefix: "ssl.",
    file: undefined,
  };
  const context = await ReloadingContext.open({
    files,
    uses: [],
    reload: false,
    clock: new NodeClock(),
    logger: silentLogger,
  });
  const presented = () => context.tls.chains.server.flat().map(({ serialNumber }) => serialNumber);
  assert.deepEqual(presented(), [old.certificate.serialNumber, ca.certificate.serialNumber]);
  t.mock.method(Date, "now", () => Date.parse(old.certificate.validTo));
  assert.deepEqual(presented(), [renewal.certificate.serialNumber, ca.certificate.serialNumber]);
});

test("a key store may have one certificate for the server role and one for the client role", () => {
  const identities = ["01", "02"].map((purpose) => {
    const { key, certificate } = leafOf(ca, { critical: { "551d25": `300a06082b060105050703${purpose}` } });
    return { key, chain: [certificate] as const };
  });
  assert.equal(selectIdentities(identities, "server", Date.now())[0], identities[0]);
  assert.equal(selectIdentities(identities, "client", Date.now())[0], identities[1]);
});

const JAVA_SUITES = "TLS_AES_256_GCM_SHA384,TLS_EMPTY_RENEGOTIATION_INFO_SCSV,TLS_ECDH_RSA_WITH_AES_256_GCM_SHA384";

test("cipher suites that only Java knows are skipped with a warning", async (t) => {
  const port = await open(t, { ...clientSettings, "ssl.ciphersuites": JAVA_SUITES });
  assert.equal(await port.sendHello("bob.pem"), "hello");
  const warnings = port.logs.records.filter(({ level }) => level === "warn");
  assert.deepEqual(
    warnings.map(({ fields }) => fields["suites"]),
    ["TLS_ECDH_RSA_WITH_AES_256_GCM_SHA384"],
  );
});

test("the migration check reports what Java accepts and this server does not, on each kind of port", async () => {
  const sha1Ca = authority({ signsWithSha1: true });
  const cases: readonly (readonly [
    own: IssuedCertificate,
    trusted: IssuedCertificate[],
    problems: RegExp,
    notes: RegExp,
  ])[] = [
    [leaf, [ca], /^$/, /^$/],
    [leaf, [authority({ ...PAST, key: ca.key }), ca], /^$/, /^$/],
    [leafOf(ca, { signsWithSha1: true }), [ca], /keyStore.* CN=leaf is signed with SHA-1/, /^$/],
    [leafOf(ca, PAST), [ca], /keyStore.* CN=leaf is valid only/, /^$/],
    [leafOf(expiredCa), [expiredCa], /trustStore.* CN=ca is valid only/, /^$/],
    [leaf, [ca, expiredCa], /^$/, /trustStore.* CN=ca is valid only/],
    [leafOf(sha1Ca), [sha1Ca], /^$/, /signed with SHA-1/],
  ];
  const ports = [
    ["ssl.", { secureClientPort: 2281 }],
    ["ssl.quorum.", { sslQuorum: true }],
    ["ssl.quorum.", { "admin.forceHttps": true }],
  ] as const;
  for (const [prefix, settings] of ports) {
    for (const [own, trusted, problems, notes] of cases) {
      const stores = {
        [`${prefix}keyStore.location`]: store([own]),
        [`${prefix}trustStore.location`]: store([], trusted),
      };
      const found = await checkStrictness(configOf({ ...settings, ...stores }));
      assert.match(found.problems.join("\n"), problems);
      assert.match(found.notes.join("\n"), notes);
    }
  }
});

for (const [kilobytes, settings, expected] of [
  [12, {}, /^$/],
  [
    15,
    {},
    /refuse CN=leaf, because its handshake has about \d+ bytes, .* raise ssl\.quorum\.maxHandshakeBytes on every member\.$/,
  ],
  [15, { "ssl.quorum.maxHandshakeBytes": 32_768 }, /^$/],
  [15, { "ssl.quorum.clientAuth": "none" }, /^$/],
] as const) {
  test(`before a migration, a quorum chain of ${kilobytes} kB with ${JSON.stringify(settings)} gives ${expected}`, async () => {
    const stores = {
      "ssl.quorum.keyStore.location": store([leafOf(ca, { hosts: Array(10 * kilobytes).fill("h".repeat(98)) })]),
      "ssl.quorum.trustStore.location": store([], [ca]),
    };
    const { problems } = await checkStrictness(
      configOf({ ...ensembleSettings, sslQuorum: true, ...stores, ...settings }),
    );
    assert.match(problems.join("\n"), expected);
  });
}
