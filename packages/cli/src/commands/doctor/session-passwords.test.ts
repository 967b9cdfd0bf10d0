import assert from "node:assert/strict";
import { test } from "node:test";
import { examineLivePasswords } from "./session-passwords.ts";

const member = (predictable: number, secret: number, id: number) => ({
  session_passwords_predictable: predictable,
  session_passwords_secret: secret,
  session_secret_id: id,
});
const APACHE = { znode_count: 5 };
const [DIFFER, PREDICTABLE] = ["session-secrets-differ", "predictable-session-passwords"];

for (const [name, members, kinds] of [
  ["the same secret on all members", [member(0, 1, 7), member(0, 1, 7)], []],
  ["different secrets", [member(0, 1, 7), member(0, 1, 8)], [DIFFER]],
  ["a member with a secret and an Apache member", [member(0, 1, 7), APACHE], [DIFFER, PREDICTABLE]],
  ["a member with computed passwords and an Apache member", [member(1, 0, 7), APACHE], [PREDICTABLE]],
  ["a rolling change from session.passwords=computed to both", [member(1, 0, 7), member(1, 1, 7)], [PREDICTABLE]],
] as const) {
  test(`the doctor compares session passwords: ${name}`, () => {
    const servers = members.map((metrics, index) => ({
      name: `server ${index}`,
      metrics: new Map(Object.entries(metrics)),
    }));
    const { findings, advisories = [] } = examineLivePasswords(servers);
    assert.deepEqual(
      [...findings, ...advisories].map(({ kind }) => kind),
      kinds,
    );
  });
}
