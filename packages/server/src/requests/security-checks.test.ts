// Authentication checks for combinations of features.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "@vivarium/core/jute";
import { ErrorCode, MAX_IDENTITIES, MAX_IDENTITIES_BYTES, OpCode, SaslToken } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Client } from "@vivarium/core/sasl";
import { auth, type RawClient, type Reply, raw } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const jaas = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };';

/** The reply to the last token of bob's login. */
async function logIn(client: RawClient, password: string): Promise<Reply> {
  const random = new SeededRandom(1);
  const login = new DigestMd5Client({ user: "bob", password, service: "zookeeper", host: "zk-sasl-md5", random });
  const send = (challenge: Uint8Array) =>
    client.call(raw(OpCode.sasl, encode(SaslToken, { token: login.respond(challenge) })));
  const { body } = await send(new Uint8Array(0));
  return send(decode(SaslToken, body).token ?? new Uint8Array(0));
}

test("allowSaslFailedClients does not keep a client connected after a failed login if SASL is required", async () => {
  const bed = await TestBed.start({ allowSaslFailedClients: true, sessionRequireClientSASLAuth: true }, { jaas });
  const client = await bed.client();
  assert.equal((await logIn(client, "guess")).err, ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH);
  assert.equal(client.isClosed, true);
});

test("neither an auth packet nor a SASL login adds an identity beyond the limit", async () => {
  const bed = await TestBed.start({}, { jaas });
  for (const addOne of [
    (client: RawClient) => client.call(auth("digest", "more:x")),
    (client: RawClient) => logIn(client, "secret"),
  ]) {
    const client = await bed.client();
    // The client's address is its first identity.
    for (let n = 1; n < MAX_IDENTITIES; n++) assert.equal(await client.outcome(auth("digest", `${n}:x`)), "OK");
    assert.equal((await addOne(client)).err, ErrorCode.AUTHFAILED);
  }
});

test("the identities of a connection are limited in bytes too", async () => {
  const client = await (await TestBed.start()).client();
  const name = "x".repeat(1000);
  let accepted = 0;
  while ((await client.outcome(auth("digest", `${name}${accepted}:x`))) === "OK") accepted++;
  assert.ok(accepted > 100 && accepted * name.length < MAX_IDENTITIES_BYTES, `${accepted} identities were accepted`);
});
