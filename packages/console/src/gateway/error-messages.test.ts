import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode } from "@vivarium/core/protocol";
import { messageOf, withExplainedProblems } from "./error-messages.ts";

test("no error code or multi index reaches the user", () => {
  for (const code of [...Object.keys(ErrorCode).filter((name) => name !== "OK"), "CLOSED", "ABORTED", "error -999"]) {
    for (const detail of [`${code} in setData /a: operation 3 of a multi`, `${code} in whoAmI`, `${code} for /a`]) {
      const message = messageOf({ code, detail }, 500);
      assert.doesNotMatch(message, /[A-Z]{6}|-999|multi|undefined/);
      assert.match(message, /^[A-Z].*\. [A-Z].*\.$/);
    }
  }
});

const cases: readonly [code: string, path: string, detail: string, expected: RegExp][] = [
  [
    "UNIMPLEMENTED",
    "/t",
    "UNIMPLEMENTED in create /t: operation 0 of a multi",
    /^Cannot create \/t,.*extendedTypesEnabled/,
  ],
  ["NOAUTH", "", "NOAUTH in reconfig: it needs WRITE", /^You may not reconfigure the ensemble/],
  ["BADVERSION", "", "BADVERSION in reconfig", /^The ensemble's configuration has changed/],
  [
    "BADVERSION",
    "/a",
    "Node /a does not match the precondition; its current ETag is 1.",
    /^Another client has changed \/a /,
  ],
  [
    "NONODE",
    "/a/b",
    "NONODE in create /a/b: operation 1 of a multi: its parent /a does not exist",
    /because \/a does not/,
  ],
  ["NONODE", "/a: NOAUTH in b.", "NONODE in getData /a: NOAUTH in b.", /^Cannot find \/a: NOAUTH in b\.\. /],
  [
    "NOAUTH",
    "/a",
    "NOAUTH in setData /a: operation 0 of a multi: it needs WRITE in the ACL of /a; send credentials in the Authorization header, or change the ACL with PUT /v1/acl",
    /^Permission denied for \/a\. It needs WRITE in the ACL of \/a; sign in as a user/,
  ],
  [
    "CONNECTIONLOSS",
    "/a",
    "CONNECTIONLOSS in delete /a (the change may still have been applied)",
    /lost its connection.* The change may still have been applied/,
  ],
  [
    "",
    "",
    "The new membership is invalid. BADARGUMENTS in reconfig",
    /^The new membership is invalid\. Check the server/,
  ],
  ["NOAUTH", "", "This operation needs credentials.", /^This operation needs credentials\.$/],
  [
    "NOAUTH",
    "",
    "This operation needs credentials: a token, or a user name and password in ASCII without spaces.",
    /^Sign in as the superuser, with a token, or a user name/,
  ],
];

for (const [code, path, detail, expected] of cases) {
  test(`explains "${detail}"`, () => assert.match(messageOf({ code, detail, ...(path && { path }) }, 400), expected));
}

test("errors in the problems of a report are explained too", () => {
  const problems = ["Cannot read the membership: NOAUTH in getData /zookeeper/config.", "Server 2 is down."];
  assert.deepEqual(withExplainedProblems({ problems }).problems, [
    "Cannot read the membership. Permission denied for /zookeeper/config. Sign in as a user with access, or edit the node's permissions.",
    "Server 2 is down.",
  ]);
});
