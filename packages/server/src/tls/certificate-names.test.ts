import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { certificateNames, subjectName } from "./certificate-names.ts";
import { readValue } from "./der-reader.ts";
import { readTestdata } from "./testing/testdata.ts";

// The expected names come from Java 17: `new X500Principal(bytes).getName()`.
const names: readonly (readonly [der: string, name: string])[] = [
  ["30203110300e060355040a13074578616d706c65310c300a06035504031303626f62", "CN=bob,O=Example"],
  [
    "3027310a3008060355040a1301783119301706035504030c10612c625c633d642b653b663c673e2368",
    "CN=a\\,b\\\\c\\=d\\+e\\;f\\<g\\>\\#h,O=x",
  ],
  ["3029310f300d060355040a0c06e697a5e69cac3116301406035504030c0d4ac3bc7267656e20c39c6ec3af", "CN=Jürgen Ünï,O=日本"],
  [
    "302e310a3008060355040a130179310a300806035504031301783114301206092a864886f70d01090116056140622e63",
    "1.2.840.113549.1.9.1=#16056140622e63,CN=x,O=y",
  ],
  ["3022310a3008060355040a1301633114300806035504031301613008060355040b130162", "CN=a+OU=b,O=c"],
  [
    "304231123010060a0992268993f22c6401011302753131133011060a0992268993f22c64011916036f726731173015060a0992268993f22c64011916076578616d706c65",
    "DC=example,DC=org,UID=u1",
  ],
  ["3019310a30080603550403130173310b3009060355040513023132", "2.5.4.5=#13023132,CN=s"],
  [
    "3041310b3009060355040613024445310f300d060355040913064d61696e2031310f300d060355040713064d756e6963683110300e0603550408130742617661726961",
    "ST=Bavaria,L=Munich,STREET=Main 1,C=DE",
  ],
  ["301a310a3008060355040313017a310c300a06032a03040c0361626b", "1.2.3.4=#0c0361626b,CN=z"],
  ["3011310f300d06035504030c0671756f227465", 'CN=quo\\"te'],
  ["300d310b300906035504030c026120", "CN=a\\ "],
  ["300b3109300706035504031300", "CN="],
  ["3000", ""],
  // Indefinite lengths, which only BER allows. OpenSSL and Java accept them in a certificate.
  ["30103180300a06035504031303626f620000", "CN=bob"],
  ["301e3180308006035504031303626f6200000000310a3008060355040a130178", "O=x,CN=bob"],
];

test("subjects are formatted as in Java, because ACLs contain these names", () => {
  for (const [der, name] of names) assert.equal(subjectName(readValue(Buffer.from(der, "hex"))), name);
});

test("a value that is not a string cannot pass for the name with the same bytes", () => {
  assert.equal(subjectName(readValue(Buffer.from("300e310c300a06035504030e03626f62", "hex"))), "CN=#0e03626f62");
});

test("a name in UTF-16 is decoded without changing the certificate", () => {
  const der = "300f310d300b06035504031e0400620062";
  const bytes = Buffer.from(der, "hex");
  assert.deepEqual([subjectName(readValue(bytes)), bytes.toString("hex")], ["CN=bb", der]);
});

for (const [fault, der] of [
  ["a value that is longer than its attribute", "300e310c300a06035504031304626f62"],
  ["an indefinite length without an end", "300e3180300a06035504031303626f62"],
  ["a type that is not an OID", "300e310c300a04035504031303626f62"],
  ["an attribute that is not constructed", "300e310c100a06035504031303626f62"],
  ["an attribute without a value", "3009310730050603550403"],
] as const) {
  test(`a name with ${fault} is refused`, () => {
    assert.throws(() => subjectName(readValue(Buffer.from(der, "hex"))));
  });
}

test("alternative names in BER are read too", () => {
  const der = (tag: string, content: string) => `${tag}${(content.length / 2).toString(16).padStart(2, "0")}${content}`;
  // An indefinite length, and a DNS name whose tag has the long form.
  const extension = der("30", `0603551d11${der("04", "30809f0203612e6287040a0000070000")}`);
  const certificate = der("30", der("30", `${"3000".repeat(6)}${der("a3", der("30", extension))}`));
  assert.deepEqual(certificateNames(Buffer.from(certificate, "hex")).alternativeNames, [
    { kind: 2, name: "a.b" },
    { kind: 7, name: "10.0.0.7" },
  ]);
});

test("the subject and alternative names are extracted from a certificate", () => {
  const { raw } = new X509Certificate(readTestdata("bob.pem"));
  assert.deepEqual(certificateNames(raw), {
    subject: "CN=bob,O=Example,DC=org",
    alternativeNames: [
      { kind: 6, name: "spiffe://example.org/bob" },
      { kind: 2, name: "bob.example" },
      { kind: 1, name: "bob@example.org" },
      { kind: 7, name: "10.0.0.7" },
      { kind: 7, name: "2001:db8:0:0:0:0:0:1" },
    ],
  });
});
