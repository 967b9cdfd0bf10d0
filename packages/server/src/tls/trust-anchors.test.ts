// As in Java, every certificate in a trust store is a trust anchor: a root CA, an intermediate CA or a leaf.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { type IssuedCertificate, issue } from "./testing/certificates.ts";
import { clientSettings, SecurePort } from "./testing/secure-port.ts";

const root = issue("root", { isCa: true });
const intermediate = issue("intermediate", { isCa: true, issuer: root });
const leaf = issue("leaf", { issuer: intermediate });
const sibling = issue("sibling", { issuer: intermediate });
const expired = issue("expired", { issuer: intermediate, years: [2020, 2021] });
const wrongPurpose = issue("responder", { issuer: intermediate, signsOcsp: true });
const expiredCa = issue("expired-ca", { isCa: true, issuer: root, years: [2020, 2021] });
const leafWith = (critical: Record<string, string>) => issue("leaf", { issuer: intermediate, critical });
const signing = leafWith({ "551d0f": "03020780" });
const encrypting = leafWith({ "551d0f": "03020520" });
const serverType = leafWith({ "6086480186f8420101": "03020640" });
const unknownExtension = leafWith({ "2a0304": "0500" });
const weakKey = issue("leaf", { issuer: intermediate, rsaBits: 768 });

type Case = readonly [
  title: string,
  anchor: IssuedCertificate,
  chain: readonly [IssuedCertificate, ...IssuedCertificate[]],
  isAccepted: boolean,
];

const cases: readonly Case[] = [
  ["a leaf of a trusted intermediate CA", intermediate, [leaf], true],
  ["a leaf of a trusted intermediate CA, with its full chain", intermediate, [leaf, intermediate, root], true],
  [
    "a leaf issued by the root CA when only the intermediate CA is trusted",
    intermediate,
    [issue("other", { issuer: root }), root],
    false,
  ],
  ["an expired leaf of a trusted intermediate CA", intermediate, [expired], false],
  ["a leaf of a trusted intermediate CA that is not for client authentication", intermediate, [wrongPurpose], false],
  ["a leaf of an expired intermediate CA", expiredCa, [issue("other", { issuer: expiredCa })], false],
  ["a trusted leaf", leaf, [leaf], true],
  ["a trusted leaf with its issuer", leaf, [leaf, intermediate], true],
  ["a trusted leaf with its full chain", leaf, [leaf, intermediate, root], true],
  ["another leaf of a trusted leaf's CA", leaf, [sibling, intermediate, root], false],
  ["a certificate that has the name of a trusted leaf", leaf, [issue("leaf", { issuer: intermediate })], false],
  ["a certificate signed by a trusted leaf", leaf, [issue("other", { issuer: leaf }), leaf], false],
  ["a trusted leaf that has expired", expired, [expired], false],
  ["a trusted leaf that is not for client authentication", wrongPurpose, [wrongPurpose], false],
  ["a trusted leaf whose key usage is signing", signing, [signing], true],
  ["a trusted leaf whose key usage is only encryption", encrypting, [encrypting], false],
  ["a trusted leaf whose Netscape certificate type is server", serverType, [serverType], false],
  ["a trusted leaf with an unknown critical extension", unknownExtension, [unknownExtension], false],
  ["a trusted leaf with a 768-bit RSA key", weakKey, [weakKey], false],
];

for (const [title, anchor, chain, isAccepted] of cases) {
  test(`${title} is ${isAccepted ? "accepted" : "rejected"}`, async (t) => {
    const directory = createTempDirectory();
    const trustStore = join(directory, "trust.pem");
    await writeFile(trustStore, anchor.certificate.toString());
    const port = await SecurePort.open({ ...clientSettings, "ssl.trustStore.location": trustStore });
    t.after(() => port.close());
    const key = chain[0].key.export({ format: "pem", type: "pkcs8" });
    const cert = chain.map(({ certificate }) => certificate.toString()).join("");
    // Lets the client load a weak key.
    const ciphers = "DEFAULT:@SECLEVEL=0";
    for (const maxVersion of ["TLSv1.2", "TLSv1.3"]) {
      assert.equal(
        await port.sendHello(null, { key, cert, ciphers, maxVersion }),
        isAccepted ? "hello" : "closed",
        maxVersion,
      );
    }
  });
}

test("a connection that ends during the handshake is closed without waiting for the timeout", async (t) => {
  const port = await SecurePort.open(clientSettings);
  t.after(() => port.close());
  const client = connect(port.port, "127.0.0.1").resume();
  client.end(Uint8Array.of(0x16, 3, 1));
  await once(client, "close");
  assert.deepEqual(port.problems, []);
});

test("an intermediate CA stops being trusted when it expires while the server runs", async (t) => {
  const directory = createTempDirectory();
  const trustStore = join(directory, "trust.pem");
  await writeFile(trustStore, intermediate.certificate.toString());
  // An I/O thread would not see the replaced Date.now.
  const port = await SecurePort.open({ ...clientSettings, "ssl.trustStore.location": trustStore, ioThreads: 0 });
  t.after(() => port.close());
  const client = { key: leaf.key.export({ format: "pem", type: "pkcs8" }), cert: leaf.certificate.toString() };
  assert.equal(await port.sendHello(null, client), "hello");
  // OpenSSL still sees the real time, so the leaf stays valid.
  t.mock.method(Date, "now", () => Date.parse(intermediate.certificate.validTo));
  assert.equal(await port.sendHello(null, client), "closed");
});
