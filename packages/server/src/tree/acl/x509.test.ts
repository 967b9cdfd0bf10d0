import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { isDistinguishedName } from "./distinguished-name.ts";
import { X509Provider } from "./x509-provider.ts";

const NO_DATA = new Uint8Array(0);

// Names that Java 17's X500Principal accepts and rejects.
const good = [
  "CN=bob,O=Example",
  'CN="a,b\\\\c=d+e;f<g>#h",O=x',
  "CN=Jürgen Ünï,O=日本",
  "1.2.840.113549.1.9.1=#16056140622e63,CN=x",
  "CN=a+OU=b,O=c",
  "cn=bob, o=x",
  "CN = bob",
  "CN=a;O=b",
  "OID.1.2.3=abc",
  "CN=",
  "",
  "CN=a=b",
  "CN=a#b",
  "CN=a\\20",
  "CN=\\,",
  'CN="a"  ',
  "CN=a\nO=b",
  "S=x",
];
const bad = [
  "CN",
  "bob",
  "=x",
  "CN=a,",
  "CN=a,,O=b",
  "XX=1",
  "CN=a+b",
  "CN=a\\",
  'CN="unclosed',
  "E=a@b",
  "CN=#zz",
  "user:pw",
  "/CN=a",
  "CN=a<b",
  'CN=a"b',
  "CN=a\\zz",
  'CN="a" x',
  "L=a+",
  "+CN=a",
  "1=a",
];

test("an ACL id must be a distinguished name in Java's grammar", () => {
  for (const text of good) assert.ok(isDistinguishedName(text), text);
  for (const text of bad) assert.ok(!isDistinguishedName(text), text);
});

test("a name with a million spaces, quotes or escapes is validated quickly", () => {
  for (const filling of [" ", '"', "\\,", "=", "+", 'CN="a",', "CN=a \\20 "]) {
    const validate = () => isDistinguishedName(`CN=${filling.repeat(1_000_000 / filling.length)}<`);
    // Linear time is milliseconds, and quadratic time is minutes. Unlike a test's timeout, this interrupts synchronous code.
    runInNewContext("validate()", { validate }, { timeout: 30_000 });
  }
});

const bob = {
  subject: "CN=bob,O=Example",
  alternativeNames: [
    { kind: 6, name: "spiffe://example.org/team/bob" },
    { kind: 6, name: "https://bob.example" },
    { kind: 2, name: "bob.example" },
  ],
};
const rule = { kind: 6, match: /^spiffe:/, extract: /team\/(.+)$/, group: 1 };

test("the id is the certificate's subject, or the alternative name that the rule selects", () => {
  const context = { remoteAddress: "10.0.0.9", certificate: bob };
  const ids = (superUser: string | undefined, alternativeName: typeof rule | null) =>
    new X509Provider({ superUser, alternativeName }).authenticate(NO_DATA, context);
  const subject = { scheme: "x509", id: bob.subject };
  assert.deepEqual(ids(undefined, null), [subject]);
  assert.deepEqual(ids(bob.subject, null), [{ scheme: "super", id: bob.subject }, subject]);
  assert.deepEqual(ids(undefined, rule), [{ scheme: "x509", id: "bob" }]);
  assert.deepEqual(ids(undefined, { ...rule, kind: 2, match: /.*/, extract: /.*/, group: 0 }), [
    { scheme: "x509", id: "bob.example" },
  ]);
  assert.equal(ids(undefined, { ...rule, match: /.*/ }), undefined, "two names match, so the id is ambiguous");
  assert.equal(ids(undefined, { ...rule, extract: /nothing/ }), undefined);
});

test("authentication fails without a certificate", () => {
  const provider = new X509Provider({ superUser: undefined, alternativeName: null });
  assert.equal(provider.authenticate(NO_DATA, { remoteAddress: "10.0.0.9" }), undefined);
  assert.equal(provider.authenticate(NO_DATA, { remoteAddress: "10.0.0.9", certificate: null }), undefined);
});

test("a name of many megabytes is validated without overflowing the stack", () => {
  const long = "a".repeat(10 << 20);
  const names = [`CN=${long}`, `CN="${long}"`, `CN=#${long}${long}`];
  assert.deepEqual(names.map(isDistinguishedName), [true, true, true]);
  assert.deepEqual(
    names.map((name) => isDistinguishedName(`${name}<`)),
    [false, false, false],
  );
});
