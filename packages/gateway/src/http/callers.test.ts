import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { test } from "node:test";
import { Callers } from "./callers.ts";

const security = { protocol: "TLSv1.3", certificate: { subject: "CN=peer", alternativeNames: [] } };
const callers = new Callers(["10.0.0.0/8", "::1"], () => security);
const callerOf = (remoteAddress: string, forwarded: string | undefined) =>
  callers.of({ remoteAddress } as Socket, { "x-forwarded-for": forwarded });

const cases: [title: string, peer: string, forwarded: string | undefined, address: string][] = [
  ["ignored from an untrusted peer", "192.0.2.1", "127.0.0.1", "192.0.2.1"],
  ["accepted from a trusted proxy", "::ffff:10.0.0.1", "192.0.2.1", "192.0.2.1"],
  ["entries forged by the client are ignored", "10.0.0.1", "garbage, 127.0.0.1, 192.0.2.1", "192.0.2.1"],
  ["a chain of trusted proxies is skipped", "::1", "127.0.0.1, 192.0.2.1:4711, 10.2.3.4", "192.0.2.1"],
  ["a port number is removed", "10.0.0.1", "[2001:db8::1]:80", "2001:db8::1"],
  ["a proxy that omits it is the caller", "10.0.0.1", undefined, "10.0.0.1"],
];
for (const [title, peer, forwarded, address] of cases) {
  test(`X-Forwarded-For: ${title}`, () => assert.equal(callerOf(peer, forwarded).address, address));
}

test("a forwarded caller inherits neither the address nor the certificate of the proxy", () => {
  assert.equal(callerOf("10.0.0.1", "192.0.2.1").security, undefined);
  assert.throws(() => callerOf("10.0.0.1", "unknown"), { status: 400 });
});
