// Tests the client and server of each mechanism against the RFC examples, each other, and malicious peers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../runtime/index.ts";
import { DigestMd5Client, DigestMd5Server, digestResponse } from "./digest-md5.ts";
import { readDirectives } from "./directives.ts";
import { type SaslClient, SaslError, type SaslServer } from "./exchange.ts";
import { SaslAccounts } from "./sasl-accounts.ts";
import { isScram, ScramClient, ScramServer } from "./scram.ts";
import { createVerifier, writeVerifier } from "./scram-verifier.ts";

const random = new SeededRandom(7);
const bytes = (text: string): Uint8Array => Buffer.from(text);
const text = (token: Uint8Array | null): string => Buffer.from(token ?? []).toString();
const endpoint = { service: "zookeeper", host: "zk-sasl-md5", random };
const storedVerifier = writeVerifier(createVerifier("hidden", random.bytes(16)));
const accounts = new SaslAccounts(
  () => [
    ["bob", "secret"],
    ["Jürgen", "süß"],
    ["名", '秘"密'],
    ["a,b=c", "x"],
    ["eve", storedVerifier],
  ],
  random,
);

const mechanisms = {
  "DIGEST-MD5": {
    client: (user: string, password: string): SaslClient => new DigestMd5Client({ ...endpoint, user, password }),
    server: (): SaslServer => new DigestMd5Server({ ...endpoint, accounts }),
  },
  "SCRAM-SHA-256": {
    client: (user: string, password: string): SaslClient => new ScramClient({ ...endpoint, user, password }),
    server: (): SaslServer => new ScramServer({ accounts, random }),
  },
};

/** Runs an exchange and returns the number of tokens that the client sent. */
function runExchange(client: SaslClient, server: SaslServer): number {
  let token: Uint8Array | null = new Uint8Array(0);
  for (let tokens = 0; ; tokens++) {
    const sent = client.respond(token) as Uint8Array | null;
    if (sent === null) return tokens;
    token = server.respond(sent) ?? new Uint8Array(0);
  }
}

test("DIGEST-MD5: the example of RFC 2831, section 4", () => {
  const proof = {
    user: "chris",
    realm: "elwood.innosoft.com",
    password: "secret",
    nonce: "OA6MG9tEQGm2hh",
    cnonce: "OA6MHXh6VqTrRk",
    uri: "imap/elwood.innosoft.com",
  };
  assert.equal(digestResponse(proof), "d388dad90d4bbd760a152321f2143af7");
  assert.equal(digestResponse(proof, { byServer: true }), "ea40f60335c427b5527b84dbabcdfffd");
});

test("SCRAM-SHA-256: the example of RFC 7677, section 3", () => {
  const nonce = { bytes: () => Buffer.from("rOprNGfwEbeRWgbNEkqO", "base64") };
  const client = new ScramClient({ ...endpoint, random: nonce, user: "user", password: "pencil" });
  assert.equal(text(client.respond(bytes(""))), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
  const combinedNonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
  const proof = client.respond(bytes(`r=${combinedNonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`));
  assert.equal(text(proof), `c=biws,r=${combinedNonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`);
  assert.equal(client.respond(bytes("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")), null);
  assert.equal(client.isComplete, true);
});

for (const [name, { client, server }] of Object.entries(mechanisms)) {
  test(`${name}: the correct password authenticates both client and server`, () => {
    for (const [user, password] of [
      ["bob", "secret"],
      ["Jürgen", "süß"],
      ["名", '秘"密'],
      ["a,b=c", "x"],
    ] as const) {
      const [saslClient, other] = [client(user, password), server()];
      assert.equal(runExchange(saslClient, other), 2);
      assert.deepEqual([saslClient.isComplete, other.user], [true, user]);
    }
  });

  test(`${name}: a wrong password and an unknown user fail with the same message`, () => {
    const refusals = [
      ["bob", "Secret"],
      ["bob", ""],
      ["unknown", "secret"],
      ["", ""],
    ].map(([user = "", password = ""]) => {
      const other = server();
      try {
        runExchange(client(user || "x", password), other);
      } catch (error) {
        assert.equal(other.user, undefined);
        return error instanceof SaslError ? error.message : error;
      }
      return "accepted";
    });
    assert.deepEqual(new Set(refusals), new Set(["wrong user or password"]));
  });

  test(`${name}: malformed tokens are rejected at every step`, () => {
    const malformedTokens = [
      "",
      "\0",
      "=",
      ",,,",
      "n,,",
      "n,,n=,r=",
      "c=biws,r=x,p=y",
      'username="bob',
      "a=b",
      "x".repeat(70_000),
      "\xff\xfe",
    ];
    for (const first of ["", "n,,n=bob,r=abc"]) {
      for (const second of malformedTokens) {
        const other = server();
        assert.throws(
          () => {
            other.respond(bytes(first));
            other.respond(bytes(second));
          },
          SaslError,
          JSON.stringify([first, second]),
        );
        assert.equal(other.user, undefined);
      }
    }
  });

  test(`${name}: a replayed exchange is rejected`, () => {
    const [original, replayTarget] = [server(), server()];
    const sent: Uint8Array[] = [];
    const eavesdropper: SaslServer = {
      user: undefined,
      respond: (token) => {
        sent.push(token);
        return original.respond(token);
      },
    };
    runExchange(client("bob", "secret"), eavesdropper);
    replayTarget.respond(sent[0] as Uint8Array);
    assert.throws(() => replayTarget.respond(sent[1] as Uint8Array), /does not match the challenge/);
    assert.throws(() => original.respond(sent[1] as Uint8Array), /after the exchange completed/);
  });

  test(`${name}: the client rejects a server that does not know the password`, () => {
    const saslClient = client("bob", "other");
    const impostor = server();
    const challenge = impostor.respond(saslClient.respond(new Uint8Array(0)) as Uint8Array) as Uint8Array;
    saslClient.respond(challenge);
    for (const finalToken of ["rspauth=00", "v=AAAA", ""])
      assert.throws(() => saslClient.respond(bytes(finalToken)), SaslError);
    assert.equal(saslClient.isComplete, false);
  });
}

test("a stored verifier works for SCRAM but not for DIGEST-MD5", () => {
  const { "DIGEST-MD5": digest, "SCRAM-SHA-256": scram } = mechanisms;
  const server = scram.server();
  runExchange(scram.client("eve", "hidden"), server);
  assert.equal(server.user, "eve");
  for (const guess of ["hidden", storedVerifier]) {
    assert.throws(() => runExchange(digest.client("eve", guess), digest.server()), /wrong user or password/);
  }
  assert.throws(() => runExchange(scram.client("eve", storedVerifier), scram.server()), /wrong user or password/);
});

test("SCRAM: the challenge for an unknown user looks normal and keeps its salt", () => {
  const challengeFor = (user: string) =>
    text(new ScramServer({ accounts, random }).respond(bytes(`n,,n=${user},r=abc`)));
  const pattern = /^r=abc[^,]{24},s=([^,]{24}),i=4096$/;
  const [bob, unknownUser, repeatedSalt, other] = ["bob", "carol", "carol", "dave"].map(
    (user) => pattern.exec(challengeFor(user))?.[1],
  );
  assert.ok(bob !== undefined && unknownUser !== undefined);
  assert.equal(unknownUser, repeatedSalt);
  assert.notEqual(unknownUser, other);
});

test("the directives that Java's server and clients write are parsed", () => {
  const challenge =
    'realm="zk-sasl-md5",nonce="uH03qcNe0Ql3yIMWA18zw5sObE7Imt8UCViwvW+F",charset=utf-8,algorithm=md5-sess';
  assert.deepEqual(Object.fromEntries(readDirectives(bytes(challenge))), {
    realm: "zk-sasl-md5",
    nonce: "uH03qcNe0Ql3yIMWA18zw5sObE7Imt8UCViwvW+F",
    charset: "utf-8",
    algorithm: "md5-sess",
  });
  assert.deepEqual(
    [...readDirectives(bytes(' a = "1,\\"2" , b=3,'))],
    [
      ["a", '1,"2'],
      ["b", "3"],
    ],
  );
});

test("SCRAM is recognized by its first token", () => {
  const cases: [string, boolean][] = [
    ["n,,n=a,r=b", true],
    ["y,,n=a", true],
    ["p=tls-unique,,", true],
    ["", false],
    ["\x60\x82", false],
    ["nothing", false],
  ];
  for (const [token, expected] of cases) assert.equal(isScram(bytes(token)), expected, token);
});
