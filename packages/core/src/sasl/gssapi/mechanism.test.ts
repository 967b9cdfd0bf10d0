// Tests the GSSAPI client and server with fake contexts: the order of tokens, and that contexts are released. `npm run
// interop -- --only sasl` tests them with real Kerberos.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SaslError } from "../exchange.ts";
import { GssapiClient, GssapiServer, type GssContext, type GssStep } from "./mechanism.ts";

const SEAL = 0x5e;
const text = (token: Uint8Array | null) => Buffer.from(token ?? []).toString();

/** A context that returns these tokens in order. The last one establishes the context. */
class FakeContext implements GssContext<GssStep> {
  readonly #tokens: string[];
  releaseCount = 0;

  constructor(...tokens: string[]) {
    this.#tokens = tokens;
  }

  step(token: Uint8Array): GssStep {
    if (text(token) === "wrong") throw new SaslError("Kerberos: Clock skew too great");
    const nextToken = this.#tokens.shift();
    assert.ok(nextToken !== undefined, "an established context takes no tokens");
    return { token: Buffer.from(nextToken), isEstablished: this.#tokens.length === 0 };
  }

  wrap(bytes: Uint8Array): Uint8Array {
    return Uint8Array.of(SEAL, ...bytes);
  }

  unwrap(bytes: Uint8Array): Uint8Array {
    if (bytes[0] !== SEAL) throw new SaslError("Kerberos: Message stream modified");
    return bytes.subarray(1);
  }

  initiator(): string {
    return "bob@REALM";
  }

  release(): void {
    this.releaseCount++;
  }
}

const asAsync = (context: FakeContext): GssContext<Promise<GssStep>> => ({
  step: async (token) => context.step(token),
  wrap: (bytes) => context.wrap(bytes),
  unwrap: (bytes) => context.unwrap(bytes),
  initiator: () => context.initiator(),
  release: () => context.release(),
});

test("both sides authenticate, negotiate no security layer, and release their contexts", async () => {
  for (const [clientTokens, serverTokens, tokens] of [
    [["ticket", ""], ["proof"], 3],
    [["ticket", ""], ["more", "proof"], 4],
    [["ticket"], [""], 2],
  ] as const) {
    const clientContext = new FakeContext(...(tokens === 4 ? ["ticket", "again", ""] : clientTokens));
    const serverContext = new FakeContext(...serverTokens);
    const [client, server] = [new GssapiClient(asAsync(clientContext)), new GssapiServer(serverContext)];
    let token: Uint8Array | null = new Uint8Array(0);
    let count = 0;
    while (!client.isComplete) {
      assert.equal(server.user, undefined);
      token = server.respond(await client.respond(token ?? new Uint8Array(0)));
      count++;
    }
    assert.deepEqual([server.user, token, count], ["bob@REALM", null, tokens]);
    client.dispose();
    server.dispose();
    assert.deepEqual([clientContext.releaseCount, serverContext.releaseCount], [1, 1]);
  }
});

test("every failure throws and releases the context", () => {
  const cases: [tokens: string[], wanted: RegExp][] = [
    [["wrong"], /Clock skew/],
    [["ticket", "unsealed"], /modified/],
    [["ticket", "^"], /security layer/],
    [["ticket", "^\x02\0\0\0"], /security layer/],
    [["ticket", "^\x01\0\0\0", ""], /after the exchange completed/],
  ];
  for (const [tokens, expected] of cases) {
    const context = new FakeContext("");
    const server = new GssapiServer(context);
    const sendTokens = () => {
      for (const token of tokens) server.respond(Buffer.from(token));
    };
    assert.throws(sendTokens, expected);
    assert.equal(context.releaseCount, 1, tokens.join());
  }
});

test("a client that is disposed during a step releases its context when the step finishes", async () => {
  const context = new FakeContext("ticket", "");
  const client = new GssapiClient(asAsync(context));
  const response = client.respond(new Uint8Array(0));
  client.dispose();
  assert.equal(context.releaseCount, 0);
  await response;
  assert.equal(context.releaseCount, 1);
});

test("the server refuses a truncated choice of security layer", () => {
  const server = new GssapiServer(new FakeContext(""));
  server.respond(Buffer.from("ticket"));
  assert.throws(() => server.respond(Uint8Array.of(SEAL, 1)), /security layer/);
  assert.equal(server.user, undefined);
});

test("the client refuses a server that insists on a security layer", async () => {
  const client = new GssapiClient(asAsync(new FakeContext("ticket")));
  await client.respond(new Uint8Array(0));
  await assert.rejects(client.respond(Uint8Array.of(SEAL, 4, 0, 0, 0)), /security layer/);
  assert.equal(client.isComplete, false);
});

test("the server ignores the authorization ID that a client asks for (CVE-2026-100252)", () => {
  const server = new GssapiServer(new FakeContext(""));
  server.respond(Buffer.from("ticket"));
  server.respond(Uint8Array.of(SEAL, 1, 0, 0, 0, ...Buffer.from("super")));
  assert.equal(server.user, "bob@REALM");
});
