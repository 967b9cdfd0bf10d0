import assert from "node:assert/strict";
import { createPrivateKey } from "node:crypto";
import { test } from "node:test";
import { type AsnType, Constructed, OctetString } from "asn1js";
import { contentsOf, decode, elementsOf } from "./asn1.ts";
import { readIdentities, readTrusted } from "./key-store.ts";
import { Tag, writeDer } from "./testing/der.ts";
import { readTestdata as file } from "./testing/testdata.ts";

for (const name of ["server.pem", "server-encrypted.pem", "server.p12", "server-java8.p12", "server.jks"]) {
  test(`${name} contains the server's key and certificate`, async () => {
    const [identity, ...others] = await readIdentities(file(name), "changeit");
    assert.equal(others.length, 0);
    assert.equal(identity?.key.asymmetricKeyType, "ec");
    assert.equal(identity?.chain[0].subject, "O=Example\nCN=server");
    assert.equal(identity?.chain.length, name.endsWith(".pem") ? 1 : 2, "the chain includes the CA");
  });
}

for (const name of ["ca.pem", "trust.p12", "trust.jks"]) {
  test(`${name} contains the CA certificate`, async () => {
    const trusted = await readTrusted(file(name), "changeit");
    assert.deepEqual(
      trusted.map(({ subject }) => subject),
      ["O=Example\nCN=Test CA"],
    );
  });
}

const SERVER = "O=Example\nCN=server";
const anchors: Readonly<Record<string, readonly string[]>> = {
  "server.p12": [SERVER],
  "server-java8.p12": [SERVER],
  "server.jks": [SERVER],
  "roles/combined.p12": ["CN=untrusted", SERVER],
  "roles/combined.jks": ["CN=untrusted", SERVER],
  "roles/with-ca.p12": ["O=Example\nCN=Test CA", SERVER],
  "roles/unmarked.p12": ["O=Example\nCN=Test CA"],
};

for (const [name, subjects] of Object.entries(anchors)) {
  test(`as a trust store, ${name} trusts its trusted entries and its key's certificate, but not that key's chain`, async () => {
    const trusted = await readTrusted(file(name), "changeit");
    assert.deepEqual(
      trusted.map(({ subject }) => subject),
      subjects,
    );
  });
}

test("every certificate of a PEM trust store is trusted, even if the file also contains a key", async () => {
  assert.equal((await readTrusted(Buffer.concat([file("server.pem"), file("ca.pem")]), "")).length, 2);
});

for (const name of ["roles/renewed.p12", "roles/renewed.jks"]) {
  test(`${name}: a key keeps its certificate when a trusted entry has the same public key`, async () => {
    const [identity] = await readIdentities(file(name), "changeit");
    assert.equal(identity?.chain[0].subject, SERVER);
  });
}

function withBitFlipped(name: string, fromEnd: number): Buffer {
  const bytes = file(name);
  return Buffer.from(bytes.map((byte, at) => (at === bytes.length + fromEnd ? byte ^ 1 : byte)));
}

/** Re-encodes a value as BouncyCastle does: with indefinite lengths, and with long octet strings split into segments. */
function toBer(value: AsnType): Uint8Array {
  const indefinite = (tag: number, parts: Uint8Array[]) =>
    Buffer.concat([Uint8Array.of(tag, 0x80), ...parts, Uint8Array.of(0, 0)]);
  const original = value.valueBeforeDecodeView;
  if (value instanceof Constructed) return indefinite(original[0] ?? 0, elementsOf(value).map(toBer));
  const contents = contentsOf(value);
  if (!(value instanceof OctetString) || contents.length < 200) return original;
  const segments = [contents.subarray(0, 100), contents.subarray(100)];
  return indefinite(
    0x24,
    segments.map((segment) => writeDer(Tag.octets, segment)),
  );
}

for (const name of ["server.p12", "server-java8.p12"]) {
  test(`${name} is also read in BER encoding`, async () => {
    const ber = Buffer.from(toBer(decode(file(name))));
    assert.deepEqual([...ber.subarray(0, 2)], [0x30, 0x80]);
    const [identity] = await readIdentities(ber, "changeit");
    assert.deepEqual(
      identity?.chain.map(({ subject }) => subject),
      [SERVER, "O=Example\nCN=Test CA"],
    );
    await assert.rejects(readIdentities(ber, "other"), /password is wrong/);
  });
}

function withIterations(count: number): Buffer {
  const store = elementsOf(decode(file("server.p12")));
  const firstTwo = (values: AsnType[]) => values.slice(0, 2).map((value) => value.valueBeforeDecodeView);
  const iterations = writeDer(Tag.integer, Uint8Array.of(count >> 16, count >> 8, count));
  const macData = writeDer(Tag.sequence, ...firstTwo(elementsOf(store[2])), iterations);
  return Buffer.from(writeDer(Tag.sequence, ...firstTwo(store), macData));
}

function withForeignCertificate(): Buffer {
  const key = createPrivateKey(file("server.pem")).export({ format: "pem", type: "pkcs8" });
  return Buffer.from(`${key}${file("ca.pem")}`);
}

const withZeroedBytes = (name: string) => Buffer.from(file(name)).fill(0, 300, 310);
const invalidStores: readonly (readonly [what: string, bytes: Buffer, password: string, message: RegExp])[] = [
  ["a PKCS12 file with the wrong password", file("server.p12"), "secret", /^its password is wrong/],
  ["a legacy PKCS12 file with the wrong password", file("server-java8.p12"), "secret", /^its password is wrong/],
  ["a JKS file with the wrong password", file("server.jks"), "secret", /^its password is wrong/],
  ["an encrypted PEM file with the wrong password", file("server-encrypted.pem"), "secret", /cannot be read/],
  ["a damaged PKCS12 file", withZeroedBytes("server.p12"), "changeit", /damaged/],
  ["a damaged JKS file", withZeroedBytes("server.jks"), "changeit", /damaged/],
  ["a PKCS12 file with a wrong MAC", withBitFlipped("server.p12", -20), "changeit", /^its password is wrong/],
  ["a JKS file with a wrong digest", withBitFlipped("server.jks", -1), "changeit", /^its password is wrong/],
  ["a JKS key without its password", file("server.jks"), "", /different password/],
  ["a PKCS12 file with too many iterations", withIterations(5_000_001), "changeit", /iteration count is 5000001/],
  ["a key with another key's certificate", withForeignCertificate(), "", /key without its certificate/],
  ["a truncated PKCS12 file", file("server.p12").subarray(0, 500), "changeit", /BCFKS store or a corrupt/],
  ["a trust store", file("trust.jks"), "changeit", /^it contains no private key$/],
  ["a BCFKS store", Buffer.from("3006300402010104", "hex"), "changeit", /BCFKS/],
  ["a JCEKS store", Buffer.from("cececece00000002", "hex"), "changeit", /JCEKS/],
  ["a text file", Buffer.from("secret: value"), "changeit", /not a key store/],
  ["nothing", Buffer.alloc(0), "changeit", /not a key store/],
];

for (const [description, bytes, password, message] of invalidStores) {
  test(`${description} is refused with a message that contains no secret`, async () => {
    await assert.rejects(readIdentities(bytes, password), (error: Error) => {
      assert.equal(error.name, "KeyStoreError");
      assert.match(error.message, message);
      assert.doesNotMatch(error.message, /secret|changeit/);
      return true;
    });
  });
}

test("corrupting any byte of a store yields a KeyStoreError or the same key", async () => {
  for (const name of ["server.jks", "server.p12"]) {
    const original = file(name);
    for (let at = 0; at < original.length; at += 37) {
      const bytes = Buffer.from(original);
      bytes[at] = (bytes[at] as number) ^ 0x41;
      const outcome = await readIdentities(bytes, "changeit").then(
        ([identity]) => identity?.chain[0].subject,
        (error: Error) => error.name,
      );
      assert.ok(outcome === "KeyStoreError" || outcome === "O=Example\nCN=server", `${name}, byte ${at}: ${outcome}`);
    }
  }
});
