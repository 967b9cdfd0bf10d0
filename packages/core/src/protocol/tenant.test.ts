import assert from "node:assert/strict";
import { test } from "node:test";
import { formatTenant, MAX_TENANT_MEMBERS, parseTenant, type Tenant, TenantError } from "./tenant.ts";

const member = { scheme: "digest", id: "web:SECRET" };
const tenant: Tenant = {
  name: "web",
  path: "/teams/web",
  members: [member, { scheme: "sasl", id: "web", untilMs: 5 }],
  limits: { znodes: 1, bytes: 2, rate: 3 },
  isRemoved: false,
};
const textWith = (fields: object) => JSON.stringify({ ...JSON.parse(formatTenant(tenant)), ...fields });

test("a formatted tenant is parsed to an equal one", () => {
  const variants = [
    {},
    { members: [], limits: {}, isRemoved: true },
    { name: "A".repeat(63), path: "/zookeeper2/ü" },
    { members: Array(MAX_TENANT_MEMBERS).fill(member) },
  ];
  for (const variant of variants) {
    const expected = { ...tenant, ...variant };
    assert.deepEqual(parseTenant(expected.name, formatTenant(expected)), expected);
  }
});

test("an invalid name is refused", () => {
  for (const name of ["", "-a", "a/b", "a b", "a.b", "a\n", "ä", "a".repeat(64)])
    assert.throws(() => parseTenant(name, formatTenant(tenant)), /a tenant's name must/, JSON.stringify(name));
});

const INVALID: readonly (readonly [message: RegExp, ...texts: string[]])[] = [
  [/is not JSON/, "", formatTenant(tenant).slice(0, -1)],
  [/must be an object/, "null", "[]", textWith({ limits: undefined }), textWith({ members: ["digest:web:SECRET"] })],
  [
    /unknown key/,
    textWith({ owner: 1 }),
    textWith({ limits: { sessions: 1 } }),
    textWith({ members: [{ ...member, perms: 1 }] }),
  ],
  [/"version" must be 1/, textWith({ version: 2 }), textWith({ version: undefined })],
  [/"isRemoved" must be/, textWith({ isRemoved: "no" })],
  [/removed tenant cannot have members/, textWith({ isRemoved: true })],
  [/at most 100 members/, textWith({ members: {} }), textWith({ members: Array(101).fill(member) })],
  [/cannot be \/, or lie in/, ...["/", "/zookeeper", "/zookeeper/a"].map((path) => textWith({ path }))],
  [/path/i, ...[1, "", "a", "/a/", "/a/../b", `/${"a".repeat(1000)}`].map((path) => textWith({ path }))],
  [
    /must be an identity/,
    ...["world", "auth", "super", "", 1].map((scheme) => textWith({ members: [{ ...member, scheme }] })),
  ],
  [/"untilMs" must be/, ...[0, 1.5, "1", null].map((untilMs) => textWith({ members: [{ ...member, untilMs }] }))],
  [/"rate" must be a positive/, ...[0, -1, 1.5, "1", null, 2 ** 53].map((rate) => textWith({ limits: { rate } }))],
];

for (const [message, ...texts] of INVALID) {
  test(`an invalid definition is refused without quoting a hash: ${message.source}`, () => {
    const isExpected = (error: unknown) =>
      error instanceof TenantError && message.test(error.message) && !error.message.includes("SECRET");
    for (const text of texts) assert.throws(() => parseTenant("web", text), isExpected, text);
  });
}
