import assert from "node:assert/strict";
import { test } from "node:test";
import { OPEN_ACL, stubFetch } from "../testing/fixtures.ts";
import { type AclChange, ownAccessWarning } from "./own-access.ts";

const only = (id: string, perms: string) => [{ scheme: "x509", id, perms }];

test("a warning names the permissions that the user would lose, and the znodes", async (t) => {
  let isSuperuser = false;
  stubFetch(t, () => Response.json({ matches: [true, false], isSuperuser }));
  const [mine, theirs] = [(perms: string) => only("CN=me", perms), only("CN=other", "rwcda")];
  const lockOut = ["/a", "/b", "/c"].map((path) => ({ path, acl: [...mine("w"), ...theirs] }));
  const cases: [AclChange[], RegExp][] = [
    [[{ path: "/a", acl: OPEN_ACL }], /^none/],
    [[{ path: "/a", acl: [...mine("ra"), ...theirs] }], /^none/],
    [[{ path: "/a", acl: mine("wa"), before: mine("a") }], /^none/],
    [[{ path: "/a", acl: mine("a"), before: mine("a"), isRecursive: true }], /read permission on \/a and its desc/],
    [[{ path: "/a", acl: mine("r") }], /the admin permission on \/a\. Only the superuser/],
    [lockOut, /read and admin permissions on \/a and 2 other nodes/],
  ];
  for (const [changes, expected] of cases) assert.match((await ownAccessWarning(changes)) ?? "none", expected);
  isSuperuser = true;
  assert.equal(await ownAccessWarning(lockOut), undefined);
});
