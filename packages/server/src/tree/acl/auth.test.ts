import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type ACL, CREATOR_ALL_ACL, ErrorCode, type Id, OPEN_ACL_UNSAFE, Perms } from "@vivarium/core/protocol";
import { IpProvider, ipId } from "../../auth/ip-provider.ts";
import { AuthRegistry, maskDigests, withIds } from "./auth-registry.ts";
import { DigestProvider } from "./digest-provider.ts";
import { SaslProvider } from "./sasl-provider.ts";

const sha1 = (bytes: Uint8Array) => createHash("sha1").update(bytes).digest("base64");
const SUPER = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
const digest = new DigestProvider({ hash: sha1, superDigest: SUPER });
const registry = new AuthRegistry([digest, new IpProvider()]);

const context = { remoteAddress: "127.0.0.1" };
const bytes = (text: string) => new TextEncoder().encode(text);
const acl = (perms: number, scheme: string | null, id: string | null): ACL => ({ perms, id: { scheme, id } });
const localAddressId: Id = { scheme: "ip", id: "127.0.0.1" };
const bob: Id = { scheme: "digest", id: digest.digest("bob:secret") };

test("digest: produces known hashes, recognizes the superuser, and accepts any user name", () => {
  assert.deepEqual(registry.authenticate("digest", bytes("super:test"), context), [
    { scheme: "super", id: "" },
    { scheme: "digest", id: SUPER },
  ]);
  assert.deepEqual(registry.authenticate("digest", bytes("bob"), context), [
    { scheme: "digest", id: `bob:${sha1(bytes("bob"))}` },
  ]);
  assert.equal(digest.digest("bob:a:b"), `bob:${sha1(bytes("bob:a:b"))}`);
  assert.equal(registry.authenticate("nosuch", bytes("x"), context), undefined);
});

test("sasl: matches by name, super matches every entry, and auth packets cannot authenticate", () => {
  const sasl = new SaslProvider({ isName: (text) => text !== "a@b@c", anyUserId: "users" });
  const cases: [id: string, expression: string, expected: boolean][] = [
    ["bob", "bob", true],
    ["bob", "eve", false],
    ["super", "eve", true],
    ["bob", "super", false],
    ["bob", "users", true],
    ["bob", "", false],
  ];
  for (const [id, expression, expected] of cases) assert.equal(sasl.matches(id, expression), expected, id + expression);
  assert.deepEqual([sasl.isValid("bob"), sasl.isValid("a@b@c")], [true, false]);
  assert.equal(new SaslProvider({ isName: () => true }).matches("bob", "undefined"), false);
  assert.equal(new AuthRegistry([sasl]).authenticate("sasl", bytes("bob"), context), undefined);
});

test("digest: an ID in an ACL is valid only if it has two parts", () => {
  const cases: [string, boolean][] = [
    ["bob:x", true],
    [":x", true],
    ["bob:x:", true],
    ["bob:", false],
    ["bob", false],
    ["a:b:c", false],
    ["", false],
  ];
  for (const [id, valid] of cases) assert.equal(digest.isValid(id), valid, id);
});

test("ip: an address matches only the networks that contain it", () => {
  const cases: [id: string, expression: string, expected: boolean][] = [
    ["127.0.0.1", "127.0.0.1", true],
    ["127.0.0.2", "127.0.0.1", false],
    ["10.1.2.3", "10.0.0.0/8", true],
    ["10.1.2.3", "10.255.0.0/8", true],
    ["11.1.2.3", "10.0.0.0/8", false],
    ["10.128.0.1", "10.192.0.0/9", true],
    ["10.127.0.1", "10.192.0.0/9", false],
    ["1.2.3.4", "0.0.0.0/0", true],
    ["1.2.3.4", "1.2.3.6/31", false],
    ["1.2.3.4", "1.2.3.5/30", true],
    ["::1", "0:0:0:0:0:0:0:1", true],
    ["2001:db8::1", "2001:db8::/32", true],
    ["2001:db9::1", "2001:db8::/32", false],
    ["2001:db9::1", "2001:db8::/31", true],
    ["127.0.0.1", "::/0", false],
    ["::1", "0.0.0.0/0", false],
  ];
  for (const [id, expression, expected] of cases) {
    assert.equal(new IpProvider().matches(id, expression), expected, `${id} in ${expression}`);
  }
});

test("ip: validates ACL expressions", () => {
  const provider = new IpProvider();
  for (const bad of ["", "localhost", "1.2.3", "1.2.3.4.5", "1.2.3.256", "1.2.3.x", "1.2.3.4/33", "1.2.3.4/-1"]) {
    assert.equal(provider.isValid(bad), false, bad);
  }
  for (const bad of ["1.2.3.4/", "1:2:3:4:5:6:7", "1::2::3", "1:2:3:4::5:6:7:8", "12345::", "::g", "::1/129", ":1::"]) {
    assert.equal(provider.isValid(bad), false, bad);
  }
  for (const good of ["1.2.3.4", "1.2.3.4/0", "1.2.3.4/32", "::", "::1/128", "1::", "1:2:3:4:5:6:7:8"]) {
    assert.equal(provider.isValid(good), true, good);
  }
});

test("ip: normalizes addresses reported by the operating system", () => {
  assert.deepEqual(ipId("::ffff:10.0.0.1"), { scheme: "ip", id: "10.0.0.1" });
  assert.deepEqual(ipId("fe80::1%eth0"), { scheme: "ip", id: "fe80:0:0:0:0:0:0:1" });
  assert.deepEqual(ipId("10.0.0.1"), { scheme: "ip", id: "10.0.0.1" });
});

test("checkACL grants access only to matching IDs, unless skipACL is set", () => {
  const bobReads = [acl(Perms.READ, "digest", bob.id)];
  const cases: [string, boolean, ACL[], number, Id[]][] = [
    ["open", true, OPEN_ACL_UNSAFE, Perms.DELETE, [localAddressId]],
    ["an empty ACL forbids nothing", true, [], Perms.ALL, []],
    ["bob reads", true, bobReads, Perms.READ, [localAddressId, bob]],
    ["bob does not write", false, bobReads, Perms.WRITE, [localAddressId, bob]],
    ["one of two permissions is enough", true, bobReads, Perms.READ | Perms.ADMIN, [bob]],
    ["an unauthenticated client cannot read", false, bobReads, Perms.READ, [localAddressId]],
    ["super has all permissions", true, bobReads, Perms.ADMIN, [{ scheme: "super", id: "" }]],
    ["a network", true, [acl(Perms.ALL, "ip", "127.0.0.0/8")], Perms.WRITE, [localAddressId]],
    ["a scheme without provider", false, [acl(Perms.ALL, "x509", "me")], Perms.READ, [{ scheme: "x509", id: "me" }]],
    [
      "the scheme must be the same",
      false,
      [acl(Perms.ALL, "ip", "127.0.0.1")],
      1,
      [{ scheme: "digest", id: "127.0.0.1" }],
    ],
  ];
  for (const [name, expected, list, perms, ids] of cases) {
    assert.equal(registry.checkACL(list, perms, ids), expected, name);
    assert.equal(new AuthRegistry([], { skipAcl: true }).checkACL(list, perms, ids), true);
  }
});

test("fixupACL expands auth entries, removes duplicates and rejects invalid ACLs", () => {
  const world = OPEN_ACL_UNSAFE[0] as ACL;
  const cases: [string, ACL[] | number, ACL[], Id[]][] = [
    ["the open ACL is unchanged", [world], [world], [localAddressId]],
    ["duplicates are removed", [world], [world, { ...world, id: { ...world.id } }], [localAddressId]],
    [
      "entries with different permissions are not duplicates",
      [world, acl(1, "world", "anyone")],
      [world, acl(1, "world", "anyone")],
      [],
    ],
    ["empty", ErrorCode.INVALIDACL, [], [localAddressId]],
    ["auth expands to the authenticated ids", [acl(31, "digest", bob.id)], CREATOR_ALL_ACL, [localAddressId, bob]],
    ["auth without an authenticated id", ErrorCode.INVALIDACL, CREATOR_ALL_ACL, [localAddressId]],
    ["world has one id", ErrorCode.INVALIDACL, [acl(31, "world", "everyone")], [localAddressId]],
    ["super cannot be named", ErrorCode.INVALIDACL, [acl(31, "super", "")], [{ scheme: "super", id: "" }]],
    ["unknown scheme", ErrorCode.INVALIDACL, [acl(31, "sasl", "bob")], [localAddressId]],
    ["null scheme", ErrorCode.INVALIDACL, [acl(31, null, "bob")], [localAddressId]],
    ["null id", ErrorCode.MARSHALLINGERROR, [acl(31, "digest", null)], [localAddressId]],
    ["null id in the world scheme", ErrorCode.MARSHALLINGERROR, [acl(31, "world", null)], [localAddressId]],
    ["null id in an unknown scheme", ErrorCode.INVALIDACL, [acl(31, "sasl", null)], [localAddressId]],
    ["null id in the auth scheme", [acl(31, "digest", bob.id)], [acl(31, "auth", null)], [localAddressId, bob]],
    ["bad digest", ErrorCode.INVALIDACL, [acl(31, "digest", "bob")], [localAddressId]],
    ["bad ip after a good entry", ErrorCode.INVALIDACL, [world, acl(31, "ip", "1.2.3")], [localAddressId]],
  ];
  for (const [name, expected, list, ids] of cases) assert.deepEqual(registry.fixupACL(list, ids), expected, name);
});

test("getACL hides password hashes, whoAmI shows user names, and a repeated ID is not added twice", () => {
  const list = [acl(31, "digest", "bob:hash"), acl(1, "ip", "::1"), acl(1, "digest", "odd")];
  assert.deepEqual(maskDigests(list), [acl(31, "digest", "bob:x"), acl(1, "ip", "::1"), acl(1, "digest", "odd")]);
  assert.deepEqual(registry.clientInfo([localAddressId, bob, { scheme: "super", id: "" }]), [
    { authScheme: "ip", user: "127.0.0.1" },
    { authScheme: "digest", user: "bob" },
    { authScheme: "super", user: "" },
  ]);
  const before = [localAddressId];
  assert.deepEqual(withIds(before, [bob, { ...localAddressId }]), [localAddressId, bob]);
  assert.deepEqual(before, [localAddressId]);
});

test("auth in an ACL cannot make a small request into a huge transaction", () => {
  const long: Id = { scheme: "digest", id: `${"b".repeat(100_000)}:hash` };
  const authEntries = Array.from({ length: 100 }, (_, i) => acl(31, "auth", String(i)));
  assert.deepEqual(registry.fixupACL(authEntries.slice(0, 1), [long]), [{ perms: 31, id: long }]);
  assert.equal(registry.fixupACL(authEntries, [long]), ErrorCode.INVALIDACL);
});

test("a long ACL is matched against an address once, even though each forwarded write has a new list of ids", () => {
  let compared = 0;
  class CountingIpProvider extends IpProvider {
    override matches(id: string, expression: string): boolean {
      compared++;
      return super.matches(id, expression);
    }
  }
  const countingRegistry = new AuthRegistry([digest, new CountingIpProvider()]);
  const long = Array.from({ length: 100 }, (_, i) => acl(Perms.READ, "ip", `127.0.0.${i}`));
  long.push({ perms: Perms.WRITE, id: bob }, { perms: Perms.DELETE, id: bob });
  const granted = (ids: Id[]) =>
    [Perms.READ, Perms.WRITE, Perms.DELETE, Perms.ADMIN].map((perms) =>
      countingRegistry.checkACL(long, perms, structuredClone(ids)),
    );
  assert.deepEqual(granted([localAddressId, bob]), [true, true, true, false]);
  assert.deepEqual(granted([localAddressId]), [true, false, false, false]);
  assert.equal(compared, 100);
  assert.deepEqual(granted([ipId("10.0.0.1")]), [false, false, false, false]);
});
