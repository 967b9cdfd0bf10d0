import assert from "node:assert/strict";
import { test } from "node:test";
import { identityOf } from "./accounts.ts";

test("Basic and Bearer credentials map to the digest and token schemes", () => {
  const basic = `bAsIc ${Buffer.from("zoë:a:b").toString("base64")}`;
  assert.deepEqual(identityOf(basic), { scheme: "digest", auth: "zoë:a:b" });
  assert.deepEqual(identityOf("Bearer a.b-c_d"), { scheme: "token", auth: "a.b-c_d" });
});

test("a malformed Authorization header is rejected, not treated as anonymous", () => {
  for (const header of ["", "Bearer", "Bearer a b", `Basic ${btoa("no-colon")}`, "Negotiate abc"]) {
    assert.throws(() => identityOf(header), { status: 401 }, header);
  }
});
