import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { startGateway } from "./testing/gateway-fixture.ts";
import { recordOf, stoppingEarly } from "./validation.ts";

const createWith = (entries: string) => `{"operations":[{"op":"create","path":"/a","acl":[${entries}]}]}`;

test("the validation of a list or record stops after ten invalid elements", () => {
  const numbers = Array.from({ length: 1000 }, (_, index) => index);
  const small = z.int().max(499);
  assert.equal(stoppingEarly(z.array(small)).safeParse(numbers).error?.issues.length, 10);
  assert.equal(recordOf(small).safeParse({ ...numbers }).error?.issues.length, 10);
  assert.deepEqual(stoppingEarly(z.array(z.int())).parse(numbers), numbers);
});

test("a request that would be expensive is refused with a short response", async (t) => {
  const { send, loggedErrors } = await startGateway(t);
  const cases: [method: string, address: string, body: string, status: number][] = [
    ["POST", "/v1/multi", createWith(`${"{},".repeat(100_000)}{}`), 400],
    ["POST", "/v1/multi", createWith(`${"{},".repeat(300_000)}{}`), 413],
    ["POST", "/v1/multi", "[".repeat(500_000), 413],
    ["POST", "/v1/multi", `{"${"a".repeat(500_000)}":0}`, 400],
    [
      "POST",
      "/v1/multi",
      JSON.stringify({ operations: [{ op: "create", path: "/a", text: '",'.repeat(300_000) }] }),
      200,
    ],
    ["PUT", `/v1/nodes${"/b".repeat(129)}?parents=true`, "", 400],
    ["POST", `/v1/nodes${"/b".repeat(128)}?parents=true`, "", 400],
    ["PUT", `/v1/nodes${"/b".repeat(128)}?parents=true`, "", 201],
  ];
  for (const [method, address, body, status] of cases) {
    const response = await send(method, address, { body });
    assert.deepEqual([response.status, (await response.text()).length < 4000], [status, true], body.slice(0, 80));
  }
  assert.deepEqual(loggedErrors(), []);
});

const admissions: [caller: string, authorization: string, status: number][] = [
  ["an unsupported header", "unsupported", 401],
  ["a token that the servers refuse", "Bearer x", 401],
  ["credentials that the servers accept", `Basic ${btoa("bob:secret")}`, 400],
];
for (const [caller, authorization, status] of admissions) {
  test(`credentials are checked before a large body is parsed: a caller with ${caller} gets ${status}`, async (t) => {
    const { send } = await startGateway(t);
    const response = await send("POST", "/v1/multi", { body: "?".repeat(100_000), headers: { authorization } });
    assert.equal(response.status, status);
  });
}
