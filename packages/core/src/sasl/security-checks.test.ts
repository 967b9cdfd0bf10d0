// One case for each check of a mechanism. Every message is valid except for the one field under test, and its proof is
// computed with the right password, so no other check can refuse it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../runtime/index.ts";
import { DigestMd5Server, digestResponse } from "./digest-md5.ts";
import { readDirectives, writeDirectives } from "./directives.ts";
import { SaslError } from "./exchange.ts";
import { SaslAccounts } from "./sasl-accounts.ts";
import { ScramClient, ScramServer } from "./scram.ts";
import { hmac, ITERATIONS, MAX_ITERATIONS, saltPassword, sha256 } from "./scram-verifier.ts";

const random = new SeededRandom(7);
const endpoint = { service: "zookeeper", host: "zk-sasl-md5", random };
const accounts = new SaslAccounts(() => [["bob", "secret"]], random);
const text = (token: Uint8Array | null): string => Buffer.from(token ?? []).toString();

interface ScramFields {
  readonly header?: string;
  readonly extension?: string;
  readonly binding?: string;
  readonly nonce?: string;
  readonly proofSuffix?: Uint8Array;
}

function scramLogin(server: ScramServer, fields: ScramFields): void {
  const { header = "n,,", extension = "", binding = header, proofSuffix = new Uint8Array(0) } = fields;
  const first = `n=bob,r=abc${extension}`;
  const challenge = text(server.respond(Buffer.from(header + first)));
  const [, nonce, salt = ""] = /^r=([^,]+),s=([^,]+)/.exec(challenge) ?? [];
  const last = `c=${Buffer.from(binding).toString("base64")},r=${fields.nonce ?? nonce}`;
  const key = hmac(saltPassword("secret", Buffer.from(salt, "base64"), ITERATIONS), "Client Key");
  const signature = hmac(sha256(key), `${first},${challenge},${last}`);
  const proof = Buffer.concat([key.map((byte, i) => byte ^ (signature[i] ?? 0)), proofSuffix]);
  server.respond(Buffer.from(`${last},p=${proof.toString("base64")}`));
}

const SCRAM_LOGINS: [name: string, fields: ScramFields, isAccepted: boolean][] = [
  ["a correct login", {}, true],
  ["the user's own authorization ID", { header: "n,a=bob," }, true],
  ["an unknown extension", { extension: ",x=1" }, true],
  ["a foreign authorization ID", { header: "n,a=super," }, false],
  ["a demand for channel binding", { header: "p=tls-unique,," }, false],
  ["a header that was changed in transit", { header: "n,,", binding: "y,," }, false],
  ["a nonce without the server's part", { nonce: "abc" }, false],
  ["a proof with extra bytes", { proofSuffix: Uint8Array.of(0) }, false],
  ["an oversized token", { extension: `,x=${"x".repeat(4096)}` }, false],
];

for (const [name, fields, isAccepted] of SCRAM_LOGINS) {
  test(`the SCRAM server ${isAccepted ? "accepts" : "refuses"} ${name}`, () => {
    const server = new ScramServer({ accounts, random });
    if (isAccepted) scramLogin(server, fields);
    else assert.throws(() => scramLogin(server, fields), SaslError);
    assert.equal(server.user, isAccepted ? "bob" : undefined);
  });
}

const SCRAM_CHALLENGES: [name: string, fields: { nonce?: string; iterations?: number }, isAccepted: boolean][] = [
  ["a correct challenge", {}, true],
  ["a nonce that does not start with the client's nonce", { nonce: "replayed" }, false],
  ["an iteration count below the minimum", { iterations: ITERATIONS - 1 }, false],
  ["an iteration count above the maximum", { iterations: MAX_ITERATIONS + 1 }, false],
];

for (const [name, fields, isAccepted] of SCRAM_CHALLENGES) {
  test(`the SCRAM client ${isAccepted ? "answers" : "sends no proof for"} ${name}`, () => {
    const client = new ScramClient({ ...endpoint, user: "bob", password: "secret" });
    const [, clientNonce] = text(client.respond(new Uint8Array(0))).split(",r=");
    const { nonce = clientNonce, iterations = ITERATIONS } = fields;
    const respond = () => text(client.respond(Buffer.from(`r=${nonce}server,s=c2FsdA==,i=${iterations}`)));
    if (isAccepted) assert.match(respond(), /,p=/);
    else assert.throws(respond, SaslError);
  });
}

const DIGEST_RESPONSES: [name: string, fields: Record<string, string>, isAccepted: boolean][] = [
  ["a correct response", {}, true],
  ["a foreign authorization ID, which it ignores", { authzid: "super" }, true],
  ["another nonce", { nonce: "replayed" }, false],
  ["a reused nonce", { nc: "00000002" }, false],
  ["a security layer", { qop: "auth-conf" }, false],
  ["an oversized token", { padding: "x".repeat(4096) }, false],
  ["another realm", { realm: "elsewhere" }, false],
  ["a response for another service", { "digest-uri": "zookeeper-quorum/zk-sasl-md5" }, false],
];

for (const [name, fields, isAccepted] of DIGEST_RESPONSES) {
  test(`the DIGEST-MD5 server ${isAccepted ? "accepts" : "refuses"} ${name}`, () => {
    const server = new DigestMd5Server({ ...endpoint, accounts });
    const nonce = readDirectives(server.respond(new Uint8Array(0))).get("nonce") ?? "";
    const { realm = endpoint.host, "digest-uri": uri = "zookeeper/zk-sasl-md5", authzid } = fields;
    const response = digestResponse({ user: "bob", password: "secret", realm, nonce, cnonce: "abc", uri, authzid });
    const valid = { username: "bob", realm, nonce, nc: "00000001", cnonce: "abc", "digest-uri": uri, response };
    const respond = () => server.respond(writeDirectives({ ...valid, ...fields }));
    if (isAccepted) respond();
    else assert.throws(respond, SaslError);
    assert.equal(server.user, isAccepted ? "bob" : undefined);
  });
}

test("a directive that is appended to a DIGEST-MD5 token does not replace the first one", () => {
  assert.equal(readDirectives(Buffer.from('username="bob",USERNAME="super"')).get("username"), "bob");
});

test("the DIGEST-MD5 server refuses a response without a client nonce", () => {
  const server = new DigestMd5Server({ ...endpoint, accounts });
  const nonce = readDirectives(server.respond(new Uint8Array(0))).get("nonce") ?? "";
  const fields = {
    username: "bob",
    realm: endpoint.host,
    nonce,
    nc: "00000001",
    "digest-uri": "zookeeper/zk-sasl-md5",
  };
  assert.throws(() => server.respond(writeDirectives(fields)), /missing username or cnonce/);
});
