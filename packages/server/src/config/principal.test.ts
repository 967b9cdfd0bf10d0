import assert from "node:assert/strict";
import { test } from "node:test";
import { nameRules, readPrincipal, saslId } from "./principal.ts";

function rules(text: string) {
  const parsed = nameRules.parse(text);
  if ("problem" in parsed) throw new Error(parsed.problem);
  return parsed.value;
}

test("parses valid principals and rejects invalid ones", () => {
  const cases: [string, ReturnType<typeof readPrincipal>][] = [
    ["bob", { service: "bob", host: undefined, realm: undefined }],
    ["a/b", { service: "a/b", host: undefined, realm: undefined }],
    ["bob@R", { service: "bob", host: undefined, realm: "R" }],
    ["zk/h@R", { service: "zk", host: "h", realm: "R" }],
    ["a/b/c@R", undefined],
    ["a@b@c", undefined],
  ];
  for (const [name, expected] of cases) assert.deepEqual(readPrincipal(name), expected, name);
});

// The expected values come from Apache's KerberosName.
test("the first matching rule maps a principal to a short name; without a match the name is unchanged", () => {
  const cases: [rule: string, name: string, id: string][] = [
    ["DEFAULT", "bob", "bob"],
    ["DEFAULT", "bob@HERE", "bob"],
    ["DEFAULT", "zk/h@HERE", "zk"],
    ["DEFAULT", "bob@THERE", "bob@THERE"],
    ["RULE:[1:$1]", "bob@THERE", "bob"],
    ["RULE:[1:$1]", "zk/h@THERE", "zk/h@THERE"],
    ["RULE:[2:$1-$2]", "zk/h@THERE", "zk-h"],
    ["RULE:[2:$1;$2](^zk;.*$)s/;.*$// DEFAULT", "zk/h@THERE", "zk"],
    ["RULE:[1:$1@$0](.*@THERE)s/@.*//\n DEFAULT", "bob@THERE", "bob"],
    ["RULE:[1:$1@$0](.*@THERE)s/@.*//DEFAULT", "eve@ELSEWHERE", "eve@ELSEWHERE"],
    ["RULE:[1:$1]s/b/p/g", "bob@THERE", "pop"],
    ["RULE:[1:$1]s/b/p/", "bob@THERE", "pob"],
    ["RULE:[1:$1@$0]", "bob@THERE", "bob@THERE"],
    ["RULE:[1:$1@$0](.*@\\QA.B\\E$)s/@\\QA.B\\E$//DEFAULT", "bob@A.B", "bob"],
    ["RULE:[1:$1@$0](.*@\\QA.B\\E$)s/@.*//DEFAULT", "bob@AxB", "bob@AxB"],
    ["RULE:[1:$1@$0](\\p{Lower}+@THERE)s/@.*//", "bob@THERE", "bob"],
    ["RULE:[1:$1@$0]s/(?i)@there//", "bob@THERE", "bob"],
    ["RULE:[1:$1](.*)s/^.*$/ad_$0/", "bob@THERE", "ad_bob"],
  ];
  for (const [rule, name, expected] of cases) {
    const naming = { rules: rules(rule), defaultRealm: "HERE", keepsHost: false, keepsRealm: false };
    assert.equal(saslId(name, naming), expected, `${rule}: ${name}`);
  }
});

test("the ID keeps the host and realm unless their removal is configured", () => {
  const id = (name: string, keeps: [keepsHost: boolean, keepsRealm: boolean]) =>
    saslId(name, { rules: rules("DEFAULT"), defaultRealm: "HERE", keepsHost: keeps[0], keepsRealm: keeps[1] });
  assert.equal(id("zk/h@HERE", [true, true]), "zk/h@HERE");
  assert.equal(id("zk/h@HERE", [false, true]), "zk@HERE");
  assert.equal(id("zk/h@HERE", [true, false]), "zk/h");
  assert.equal(id("bob@HERE", [true, true]), "bob@HERE");
});

test("a malformed rule is refused", () => {
  for (const text of ["RULE", "RULE:[x:$1]", "RULE:[1:$1](", "RULE:[1:$1]s/(//", "DEFAULT invalid"]) {
    assert.ok("problem" in nameRules.parse(text), text);
  }
});

test("a rule that has no exact translation, or on which Apache fails at login, is refused with the reason", () => {
  const cases: [rule: string, reason: RegExp][] = [
    ["RULE:[1:$1](a*+)", /possessive quantifier/],
    ["RULE:[1:$1]s/\\bx//", /\\b cannot be translated/],
    ["RULE:[1:$1]s/a/$1/", /no such group/],
    ["RULE:[1:x$2]", /only \$0 to \$1/],
    ["RULE:[1:$1$]", /only \$0 to \$1/],
  ];
  for (const [rule, reason] of cases) {
    const parsed = nameRules.parse(rule);
    assert.match("problem" in parsed ? parsed.problem : "accepted", reason, rule);
  }
});
