// SASL authentication from the client's side: the identities it grants, and what happens when it fails.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "@vivarium/core/jute";
import { type ACL, CREATOR_ALL_ACL, ErrorCode, errorName, OpCode, Perms, SaslToken } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { createVerifier, DigestMd5Client, type SaslClient, ScramClient, writeVerifier } from "@vivarium/core/sasl";
import {
  auth,
  create,
  getData,
  ping,
  type RawClient,
  type Reply,
  raw,
  searchableText,
  setData,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const jaas = `Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret" user_eve="e" user_super="s";
};`;
const random = new SeededRandom(3);
const saslOptions = { service: "zookeeper", host: "zk-sasl-md5", random };
const digest = (user: string, password: string) => new DigestMd5Client({ ...saslOptions, user, password });
const scram = (user: string, password: string) => new ScramClient({ ...saslOptions, user, password });
const aclFor = (scheme: string, id: string): ACL[] => [{ perms: Perms.ALL, id: { scheme, id } }];

const saslRequest = (token: Uint8Array | null) => raw(OpCode.sasl, encode(SaslToken, { token }));

/** Logs in; returns the name of the error, or OK. */
async function login(client: RawClient, saslClient: SaslClient): Promise<string> {
  let token: Uint8Array = new Uint8Array(0);
  while (!saslClient.isComplete) {
    const next = await saslClient.respond(token);
    if (next === null) break;
    const reply = await client.call(saslRequest(next));
    const answer = decode(SaslToken, reply.body).token;
    if (reply.err !== ErrorCode.OK) {
      assert.equal(answer, null, "Java clients read a token from a refusal too");
      return errorName(reply.err);
    }
    token = answer ?? new Uint8Array(0);
  }
  return "OK";
}

for (const [name, by] of Object.entries({ "DIGEST-MD5": digest, "SCRAM-SHA-256": scram })) {
  test(`${name}: ACLs match the user name, only on the authenticated connection`, async () => {
    const bed = await TestBed.start({}, { jaas });
    const [bob, eve, anonymous] = [await bed.client(), await bed.client(), await bed.client()];
    assert.equal(await login(bob, by("bob", "secret")), "OK");
    assert.equal(await login(eve, by("eve", "e")), "OK");
    assert.equal(await bob.outcome(create("/a", { acl: CREATOR_ALL_ACL })), "OK");
    assert.equal(await eve.outcome(create("/b", { acl: aclFor("sasl", "bob") })), "OK");
    for (const path of ["/a", "/b"]) {
      assert.equal(await bob.outcome(getData(path)), "OK");
      assert.equal(await eve.outcome(getData(path)), "NOAUTH");
      assert.equal(await anonymous.outcome(getData(path)), "NOAUTH");
    }
    await bed.stop();
  });

  test(`${name}: a wrong password gets AUTHFAILED, closes the connection and logs one line without secrets`, async () => {
    const bed = await TestBed.start({}, { jaas });
    const [guesser, bob] = [await bed.client(), await bed.client()];
    assert.equal(await login(guesser, by("bob", "mistaken")), "AUTHFAILED");
    await bed.settle();
    assert.equal(guesser.isClosed, true);
    const failures = bed.logs.records.filter(({ message }) => message === "a SASL login failed");
    assert.equal(failures.length, 1);
    assert.doesNotMatch(searchableText(bed.logs.records), /secret|mistaken/);
    assert.equal(await login(bob, by("bob", "secret")), "OK", "other clients are unaffected");
    await bed.stop();
  });
}

test("the user super matches every sasl ACL, and a configured superUser bypasses all ACLs", async () => {
  const bed = await TestBed.start({ "superUser.1": "eve" }, { jaas });
  const [bob, root, eve] = [await bed.client(), await bed.client(), await bed.client()];
  await login(bob, digest("bob", "secret"));
  await login(root, digest("super", "s"));
  await login(eve, digest("eve", "e"));
  await bob.call(create("/a", { acl: CREATOR_ALL_ACL }));
  await bob.call(create("/b", { acl: aclFor("ip", "1.2.3.4") }));
  assert.deepEqual([await root.outcome(setData("/a", "x")), await root.outcome(setData("/b", "x"))], ["OK", "NOAUTH"]);
  assert.deepEqual([await eve.outcome(setData("/a", "x")), await eve.outcome(setData("/b", "x"))], ["OK", "OK"]);
  await bed.stop();
});

test("sessionRequireClientSASLAuth: requests are refused before the login and served after it", async () => {
  const bed = await TestBed.start({ sessionRequireClientSASLAuth: true }, { jaas });
  const [bob, unauthenticated, guesser] = [await bed.client(), await bed.client(), await bed.client()];
  assert.equal(await unauthenticated.outcome(ping), "SESSIONCLOSEDREQUIRESASLAUTH");
  await bed.settle();
  assert.equal(unauthenticated.isClosed, true);
  assert.equal(await login(guesser, digest("bob", "guess")), "SESSIONCLOSEDREQUIRESASLAUTH");
  assert.equal(await login(bob, digest("bob", "secret")), "OK");
  assert.equal(await bob.outcome(create("/a")), "OK");
  await bed.stop();
});

test("allowSaslFailedClients: a client that fails continues unauthenticated and may retry", async () => {
  const bed = await TestBed.start({ allowSaslFailedClients: true }, { jaas });
  const client = await bed.client();
  const reply = await client.call(saslRequest(new Uint8Array(0)));
  assert.equal(reply.err, ErrorCode.OK);
  const refused = await client.call(saslRequest(Buffer.from("invalid")));
  assert.deepEqual([refused.err, decode(SaslToken, refused.body).token], [ErrorCode.OK, null]);
  assert.equal(await client.outcome(create("/a", { acl: CREATOR_ALL_ACL })), "INVALIDACL");
  assert.equal(await login(client, digest("bob", "secret")), "OK");
  assert.equal(await client.outcome(create("/a", { acl: CREATOR_ALL_ACL })), "OK");
  await bed.stop();
});

test("a malicious token closes only its own connection", async () => {
  const bed = await TestBed.start({}, { jaas });
  const bob = await bed.client();
  await login(bob, digest("bob", "secret"));
  for (const token of [new Uint8Array(1_000_000), Buffer.from("n,,n=bob"), Buffer.from("n,,")]) {
    const client = await bed.client();
    assert.equal((await client.call(saslRequest(token))).err, ErrorCode.AUTHFAILED);
    await bed.settle();
    assert.equal(client.isClosed, true);
  }
  const silent = await bed.client();
  await silent.call(saslRequest(new Uint8Array(0)));
  assert.equal(await silent.outcome(create("/s")), "OK", "an unfinished login does not block requests");
  assert.equal(await bob.outcome(create("/a", { acl: CREATOR_ALL_ACL })), "OK");
  await bed.stop();
});

test("an auth packet cannot claim a SASL name", async () => {
  const bed = await TestBed.start({}, { jaas });
  const client = await bed.client();
  client.send(auth("sasl", "bob"));
  await bed.settle();
  assert.equal((client.take() as Reply[])[0]?.err, ErrorCode.AUTHFAILED);
  await bed.stop();
});

test("unhashed passwords cause one warning at startup", async () => {
  const isWarning = (message: string) => /DIGEST-MD5/.test(message);
  const bed = await TestBed.start({}, { jaas });
  await login(await bed.client(), digest("bob", "secret"));
  assert.equal(bed.logged("warn").filter(isWarning).length, 1);
  await bed.stop();
  const hashed = writeVerifier(createVerifier("secret", random.bytes(16)));
  const hashedServer = await TestBed.start({}, { jaas: jaas.replace(/user_.*;/, `user_bob="${hashed}";`) });
  assert.equal(hashedServer.logged("warn").filter(isWarning).length, 0);
  assert.equal(await login(await hashedServer.client(), scram("bob", "secret")), "OK");
  assert.equal(await login(await hashedServer.client(), digest("bob", "secret")), "AUTHFAILED");
  await hashedServer.stop();
});
