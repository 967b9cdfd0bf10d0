// Servers and clients have different CAs, and each certificate has one usage.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import {
  type Connection,
  filesVersion,
  NodeClock,
  NodeNetwork,
  NodeTlsNetwork,
  silentLogger,
} from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { parseClientConfig } from "../config/index.ts";
import { openClientTls } from "./client-tls.ts";
import { Https } from "./https.ts";
import { checkMemberCertificates } from "./member-certificates.ts";
import { openHandshakes } from "./open-handshakes.ts";
import { checkStrictness } from "./strictness.ts";
import { extendedKeyUsage, type IssuedCertificate, type IssueOptions, issue, pemOf } from "./testing/certificates.ts";
import { OcspResponder, responseFor } from "./testing/ocsp-responder.ts";
import { configOf, echoFrom, ensembleSettings, SecurePort, type Settings } from "./testing/secure-port.ts";
import { testdata } from "./testing/testdata.ts";
import { loadContext, filesOf as pathsOf } from "./tls-context.ts";

const directory = createTempDirectory();

function fileWith(text: string): string {
  const path = join(directory, randomUUID());
  writeFileSync(path, text);
  return path;
}

const keyStore = (owner: IssuedCertificate) => fileWith(pemOf([owner]));
const trustStore = (...authorities: IssuedCertificate[]) => fileWith(pemOf([], authorities));

const [serverCa, clientCa] = [issue("server CA", { isCa: true }), issue("client CA", { isCa: true })];
const leafOf = (issuer: IssuedCertificate, usage: "serverAuth" | "clientAuth", options: IssueOptions = {}) =>
  issue(usage, { issuer, critical: extendedKeyUsage(usage), hosts: [Uint8Array.of(127, 0, 0, 1)], ...options });
const [server, client] = [leafOf(serverCa, "serverAuth"), leafOf(clientCa, "clientAuth")];
const [serverOfWrongCa, clientOfWrongCa] = [leafOf(clientCa, "serverAuth"), leafOf(serverCa, "clientAuth")];

function stores(prefix: string, changes: Settings = {}): Settings {
  const settings = {
    "keyStore.location": keyStore(server),
    "client.keyStore.location": keyStore(client),
    "trustStore.location": trustStore(serverCa),
    "server.trustStore.location": trustStore(clientCa),
    ...changes,
  };
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [`${prefix}${name}`, value]));
}

const clientPort = (changes?: Settings) => ({ secureClientPort: 2281, ...stores("ssl.", changes) });
const member = (changes?: Settings) => ({ ...ensembleSettings, sslQuorum: true, ...stores("ssl.quorum.", changes) });

async function open(t: TestContext, ...args: Parameters<typeof SecurePort.open>): Promise<SecurePort> {
  const port = await SecurePort.open(...args);
  t.after(() => port.close());
  return port;
}

async function openHttps(t: TestContext, settings: Settings, prefix: "ssl." | "ssl.quorum."): Promise<number> {
  const https = await Https.open({
    config: configOf(settings),
    clock: new NodeClock(),
    logger: silentLogger,
    prefix,
    allowsPlain: false,
    certificateRequiredBy: "a test",
    onPlain: () => {},
  });
  const echo = createServer().removeAllListeners("connection");
  echo.on("connection", (socket: Socket) => socket.pipe(socket));
  https.attachTo(echo);
  await once(echo.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    https.close();
    echo.close();
  });
  return (echo.address() as AddressInfo).port;
}

async function admits(port: number, caller: IssuedCertificate): Promise<boolean> {
  const [key, ca] = [pemOf([caller]), pemOf([], [serverCa])];
  return (await echoFrom(connect({ host: "127.0.0.1", port, key, cert: key, ca }))) === "hello";
}

/** Whether both sides complete the handshake, so that the echo server answers. */
function echoes(connection: Connection, handshake = (onReady: () => void) => onReady()): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    connection.onClose = () => resolve(false);
    connection.onConnect = () =>
      handshake(() => {
        connection.onData = () => resolve(true);
        connection.write(Buffer.from("hello"));
      });
  }).finally(() => connection.destroy());
}

async function memberReaches(t: TestContext, settings: Settings, { port }: SecurePort): Promise<boolean> {
  const handshakes = await openHandshakes({ config: configOf(settings), clock: new NodeClock(), logger: silentLogger });
  t.after(() => handshakes.close());
  const connection = new NodeNetwork().connect({ host: "127.0.0.1", port });
  return echoes(connection, (onReady) => handshakes.peers.dial(connection, "127.0.0.1", onReady));
}

const ports: Readonly<Record<string, (t: TestContext) => Promise<number>>> = {
  "the client port": async (t) => (await open(t, clientPort())).port,
  "the client port on an I/O thread": async (t) => (await open(t, { ...clientPort(), ioThreads: 1 })).port,
  "the client port without ssl.trustStore": async (t) =>
    (await open(t, clientPort({ "trustStore.location": "" }))).port,
  "the quorum port": async (t) => (await open(t, member(), "peers")).port,
  "the gateway": (t) => openHttps(t, clientPort(), "ssl."),
};

for (const [name, openPort] of Object.entries(ports)) {
  test(`${name} admits only the clients of server.trustStore`, async (t) => {
    const port = await openPort(t);
    assert.deepEqual([await admits(port, client), await admits(port, clientOfWrongCa)], [true, false]);
  });
}

test("a certificate that is itself in trustStore is not admitted beside server.trustStore", async (t) => {
  const { port } = await open(t, clientPort({ "trustStore.location": trustStore(clientOfWrongCa) }));
  assert.equal(await admits(port, clientOfWrongCa), false);
});

test("the admin port admits only the clients of ssl.quorum.trustStore, as Apache's does", async (t) => {
  const port = await openHttps(t, member(), "ssl.quorum.");
  assert.deepEqual([await admits(port, client), await admits(port, clientOfWrongCa)], [false, true]);
});

test("a server does not read ssl.client.keyStore, which is for its tools", async (t) => {
  const { port } = await open(t, clientPort({ "client.keyStore.location": "/no/such.p12" }));
  assert.equal(await admits(port, client), true);
});

test("a member connects with client.keyStore, and verifies the other with trustStore", async (t) => {
  const peer = await open(t, member(), "peers");
  assert.equal(await memberReaches(t, member(), peer), true);
  assert.deepEqual(peer.problems, []);
  assert.equal(await memberReaches(t, member({ "client.keyStore.location": "" }), peer), false);
  const impostor = await open(t, member({ "keyStore.location": keyStore(serverOfWrongCa) }), "peers");
  assert.equal(await memberReaches(t, member(), impostor), false);
});

test("a member with one key store still verifies each direction with its own trust store", async (t) => {
  const own = issue("both", { issuer: clientCa, hosts: [Uint8Array.of(127, 0, 0, 1)] });
  const settings = member({ "keyStore.location": keyStore(own), "client.keyStore.location": "" });
  assert.equal(await memberReaches(t, settings, await open(t, member(), "peers")), true);
  assert.equal(await memberReaches(t, settings, await open(t, settings, "peers")), false);
});

test("OCSP follows each peer's chain to the trust store of its role", async (t) => {
  const responder = await OcspResponder.start();
  t.after(() => responder.stop());
  const revoked = leafOf(clientCa, "clientAuth");
  responder.respond = (request, response) => {
    const isAbout = ({ certificate }: IssuedCertificate) =>
      Buffer.from(request).includes(Buffer.from(certificate.serialNumber, "hex"));
    const { key } = isAbout(server) ? serverCa : clientCa;
    response.end(responseFor(request, { signer: { key }, isRevoked: isAbout(revoked) }));
  };
  // Apache ZooKeeper 3.10 needs both switches.
  const ocsp = { crl: true, ocsp: true, "ocsp.responderUrl": responder.url };
  const peer = await open(t, member(ocsp), "peers");
  assert.equal(await memberReaches(t, member(ocsp), peer), true);
  assert.equal(await admits(peer.port, revoked), false);
  const gateway = await openHttps(t, clientPort(ocsp), "ssl.");
  assert.deepEqual([await admits(gateway, client), await admits(gateway, revoked)], [true, false]);
});

test("a command-line client presents client.keyStore, and reads no store of the server's role", async (t) => {
  const reaches = async ({ port }: SecurePort) => {
    const unreadable = { "keyStore.location": "/no/key.p12", "server.trustStore.location": "/no/trust.p12" };
    const properties = Object.entries({ "zookeeper.client.secure": true, ...stores("zookeeper.ssl.", unreadable) });
    const systemProperties = properties.map(([name, value]) => ({ name, value: `${value}`, source: "a test" }));
    const { tls: settings, warnings } = parseClientConfig({ systemProperties });
    assert.ok(settings);
    assert.deepEqual(warnings, []);
    const tls = await openClientTls({ settings, matchesByAddress: false, onWarning: assert.fail });
    return echoes(new NodeTlsNetwork(tls).connect({ host: "127.0.0.1", port }));
  };
  assert.equal(await reaches(await open(t, clientPort())), true);
  assert.equal(await reaches(await open(t, clientPort({ "keyStore.location": keyStore(serverOfWrongCa) }))), false);
});

const filesOf = (changes: Settings) => ({
  settings: configOf(member(changes)).peerTls,
  prefix: "ssl.quorum.",
  file: undefined,
});

for (const [store, file, shared] of [
  ["client.keyStore", "server.p12", "keyStore"],
  ["server.trustStore", "trust.p12", "trustStore"],
] as const) {
  test(`${store} has a password of its own, and is reloaded`, async () => {
    const location = { [`${store}.location`]: testdata(file) };
    await assert.rejects(loadContext(filesOf({ ...location, [`${shared}.password`]: "changeit" })), (error: Error) =>
      error.message.startsWith(`ssl.quorum.${store}.location: ${testdata(file)} cannot be used: its password is wrong`),
    );
    await loadContext(filesOf({ ...location, [`${store}.password`]: "changeit" }));
    await loadContext(filesOf({ ...location, [`${store}.passwordPath`]: fileWith("changeit\n") }));

    const changing = fileWith("");
    const files = filesOf({ [`${store}.location`]: changing });
    const before = await filesVersion(pathsOf(files));
    writeFileSync(changing, "changed");
    assert.notEqual(await filesVersion(pathsOf(files)), before);
  });
}

test("each key store has its own keyPath", async () => {
  const split = (store: string, owner: IssuedCertificate) => ({
    [`${store}.location`]: trustStore(owner),
    [`${store}.keyPath`]: fileWith(String(owner.key.export({ format: "pem", type: "pkcs8" }))),
  });
  const { chains } = await loadContext(filesOf({ ...split("keyStore", server), ...split("client.keyStore", client) }));
  assert.deepEqual([chains.server[0]?.[0].subject, chains.client[0]?.[0].subject], ["CN=serverAuth", "CN=clientAuth"]);
});

const PAST = { years: [2020, 2021] } as const;
const withClient = (owner: IssuedCertificate) => ({ "client.keyStore.location": keyStore(owner) });
const expiredCa = issue("client CA", { isCa: true, key: clientCa.key, ...PAST });

const findings: readonly (readonly [title: string, changes: Settings, expected: RegExp])[] = [
  ["correct stores", {}, /^$/],
  ["a client certificate for servers", withClient(server), /^ssl\.quorum\.client\.keyStore\.location: .* clientAuth/],
  [
    "an expired client certificate",
    withClient(leafOf(clientCa, "clientAuth", PAST)),
    /^ssl\.quorum\.client\.keyStore\.location: .* is valid only from/,
  ],
  [
    "a client certificate with SHA-1",
    withClient(leafOf(clientCa, "clientAuth", { signsWithSha1: true })),
    /^ssl\.quorum\.client\.keyStore\.location: .* is insecure/,
  ],
  [
    "an expired CA of clients",
    { "server.trustStore.location": trustStore(expiredCa) },
    /^ssl\.quorum\.server\.trustStore\.location: .* is valid only from/,
  ],
];

for (const [title, changes, expected] of findings) {
  test(`checkStrictness names the store with ${title}`, async () => {
    assert.match((await checkStrictness(configOf(member(changes)))).problems.join("\n"), expected);
  });
}

test("checkMemberCertificates verifies the host of this server's client certificate", async (t) => {
  const peer = await open(t, member(), "peers");
  const resolver = { addressesOf: async () => [], namesOf: async () => [] };
  const problemsWith = (changes: Settings) => {
    const config = configOf({ ...member(changes), "server.2": `127.0.0.1:3:${peer.port}` });
    return checkMemberCertificates({ config, timeoutMs: 30_000, resolver });
  };
  const elsewhere = withClient(leafOf(clientCa, "clientAuth", { hosts: ["elsewhere"] }));
  assert.deepEqual(await problemsWith({}), []);
  assert.match((await problemsWith(elsewhere)).join(), /^The certificate of server 1 .*elsewhere.* is not for 127/);
  assert.deepEqual(await problemsWith({ ...elsewhere, clientHostnameVerification: false }), []);
});
