// Near misses: identities and ACLs that differ from an authorized one in exactly one respect.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type ACL, ErrorCode, type Id, OpCode, Perms, ROLES_PATH } from "@vivarium/core/protocol";
import { PrepareFixture } from "../testing/prepare-fixture.ts";
import { AclTable, OPEN_ACL_ID } from "./acl-table.ts";
import { AuthRegistry } from "./auth-registry.ts";
import { DigestProvider } from "./digest-provider.ts";
import { KeyProvider } from "./key-provider.ts";
import { Roles, RolesError } from "./roles.ts";
import { X509Provider } from "./x509-provider.ts";

const hash = (bytes: Uint8Array) => createHash("sha1").update(bytes).digest("base64");
const x509 = new X509Provider({ superUser: undefined, alternativeName: null });
const registry = new AuthRegistry([new DigestProvider({ hash }), new KeyProvider(), x509]);
const context = { remoteAddress: "10.0.0.1" };
const idOf = (text: string): Id => ({ scheme: text.split(":", 1)[0] ?? "", id: text.slice(text.indexOf(":") + 1) });
const aclOf = (text: string, perms: number = Perms.ALL): ACL[] => [{ perms, id: idOf(text) }];

for (const [entry, identity, isGranted] of [
  ["digest:bob:hash", "digest:bob:hash", true],
  ["digest:bob:hash", "key:bob:hash", false],
  ["digest:anyone", "key:1", false],
  ["world:bob", "key:1", false],
  ["x509:CN=bob", "x509:CN=bob", true],
  ["x509:CN=bob", "x509:CN=eve", false],
] as const) {
  test(`the ACL entry ${entry} ${isGranted ? "admits" : "does not admit"} ${identity}`, () => {
    assert.equal(registry.checkACL(aclOf(entry), Perms.READ, [idOf(identity)]), isGranted);
  });
}

test("only the exact superDigest makes a superuser", () => {
  const correctDigest = new DigestProvider({ hash }).digest("super:secret");
  for (const [superDigest, password, isSuper] of [
    [correctDigest, "secret", true],
    [correctDigest, "guess", false],
    [`${correctDigest}x`, "secret", false],
  ] as const) {
    const ids = new DigestProvider({ hash, superDigest }).authenticate(Buffer.from(`super:${password}`));
    assert.equal(registry.isExemptFromRoles(ids), isSuper, `${superDigest} ${password}`);
  }
});

test("an auth packet without data does not authenticate", () => {
  assert.equal(registry.authenticate("digest", null, context), undefined);
});

test("a role grants only its own permissions, and only to its members", () => {
  const roles = Roles.parse(Buffer.from('{"readers": {"members": ["key:1"], "paths": {"/a": "r"}}}'));
  const isAllowed = (identity: string, perms: number) => registry.checkRoles(roles, "/a", perms, [idOf(identity)]);
  assert.deepEqual(
    [isAllowed("key:1", Perms.READ), isAllowed("key:1", Perms.WRITE), isAllowed("key:2", Perms.READ)],
    [true, false, false],
  );
});

test("the pseudo-schemes auth and super cannot be members of a role", () => {
  for (const member of ["auth:bob", "super:bob"]) {
    const text = JSON.stringify({ role: { members: [member], paths: {} } });
    assert.throws(() => Roles.parse(Buffer.from(text)), RolesError);
  }
});

test("an ACL that only resembles the open ACL is stored as it is", () => {
  const table = new AclTable();
  assert.equal(table.acquire(aclOf("world:anyone")), OPEN_ACL_ID);
  for (const acl of [aclOf("world:anyone", Perms.READ), aclOf("sasl:anyone"), aclOf("world:bob")]) {
    assert.deepEqual(table.get(table.acquire(acl)), acl);
  }
});

test("ACLs whose hashes collide are not confused", () => {
  // A table that hashes to 32 bits or fewer expects about ten collisions among this many lists.
  const table = new AclTable();
  for (let n = 0; n < 300_000; n++) {
    const id = Math.imul(n, 0x9e3779b1).toString(36);
    const stored = table.get(table.acquire([{ perms: Perms.READ, id: { scheme: "sasl", id } }]));
    assert.equal(stored[0]?.id.id, id);
  }
});

test("an expired session is rejected before its permission to change the roles is checked", () => {
  const fixture = new PrepareFixture();
  fixture.checkSession = () => ErrorCode.SESSIONEXPIRED;
  assert.equal(fixture.errorCodeOf(OpCode.create, { path: ROLES_PATH, data: "{}" }), ErrorCode.SESSIONEXPIRED);
});
