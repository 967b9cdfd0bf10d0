import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { type DigestAlgorithm, type EditedEntry, hashSecrets } from "./digest-entries.ts";
import { hashFunctions } from "./hash-functions.ts";

const save = (entry: Partial<EditedEntry>, algorithm: DigestAlgorithm = "sha1") =>
  hashSecrets([{ scheme: "digest", id: "anna", perms: "r", ...entry }], algorithm);

test("a password is hashed as the server does, and its hash is recognized", async () => {
  for (const algorithm of Object.keys(hashFunctions) as DigestAlgorithm[]) {
    const expected = hash(algorithm, "anna: pä:ss", "base64");
    const acl = [{ scheme: "digest", id: `anna:${expected}`, perms: "r" }];
    assert.deepEqual(await save({ secret: " pä:ss" }, algorithm), acl);
    assert.deepEqual(await save({ secret: `${expected} `, secretKind: "hash" }, algorithm), acl);
    await assert.rejects(save({ secret: expected }, algorithm), /password or a hash/);
  }
});

test("an incomplete entry and a hash of another algorithm are refused", async () => {
  await assert.rejects(save({ secret: "" }), /enter a user name and a password/);
  await assert.rejects(save({ id: "", secret: "pass" }), /enter a user name and a password/);
  await assert.rejects(save({ id: "anna ", secret: "pass" }), /spaces/);
  await assert.rejects(save({ secret: hash("sha256", "", "base64"), secretKind: "hash" }), /not a SHA1 hash/);
});
