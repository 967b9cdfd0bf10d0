import assert from "node:assert/strict";
import { test } from "node:test";
import { MAX_SEQUENCE, MAX_TTL_MS } from "@vivarium/core/protocol";
import type { Entry } from "./entry.ts";
import { refusal, sourceOf } from "./testing/trees.ts";
import { entriesOf, exportedEntry, parseTreeFile, toBase64, writeEntries } from "./tree-file.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

const read = async (text: string | Uint8Array, file: string) =>
  entriesOf(await parseTreeFile(typeof text === "string" ? bytes(text) : text, file), file);

async function write(entries: ReadonlyMap<string, Entry>, asYaml = false): Promise<string> {
  let text = "";
  for await (const chunk of writeEntries(entries, asYaml)) text += chunk;
  return text;
}

/** Values in the form that the writer produces. */
const CANONICAL = [
  null,
  "",
  "1.10",
  '\ufeff"a": {\\',
  "two\n \nlines",
  " \n",
  "\x1b[1m\x85",
  { data: "wP8=", encoding: "base64" },
  { data: "x", acl: ["world:anyone:r", "digest:a,b:hash:cdrwa", "ip:::1:", "world:anyone:63", "auth::-1"] },
  { data: null, container: true },
  { data: null, ttl: 1 },
  { data: null, ttl: MAX_TTL_MS },
  { data: null, sequence: 0 },
  { data: null, sequence: MAX_SEQUENCE },
];

for (const value of CANONICAL) {
  test(`${JSON.stringify(value)} round-trips through JSON and YAML`, async () => {
    const tree = { "/": value, "/a": value };
    const entries = await read(JSON.stringify(tree), "tree.json");
    assert.deepEqual(JSON.parse(await write(entries)), tree);
    const yaml = await write(entries, true);
    assert.doesNotMatch(yaml, /[^\P{Cc}\n]/u);
    assert.deepEqual(await read(yaml, "tree.yml"), entries);
  });
}

test("plain values and empty trees are written in their shortest form", async () => {
  const { entries } = sourceOf({ "/": "a", "/b": "c\nd" });
  assert.equal(await write(entries), '{\n  "/": "a",\n  "/b": "c\\nd"\n}\n');
  assert.equal(await write(entries, true), "/: a\n/b: |-\n  c\n  d\n");
  for (const asYaml of [false, true]) assert.equal(await write(new Map(), asYaml), "{}\n");
});

for (const [file, text, expected] of [
  ["a.json", '{"/a": 1.5}', "1.5"],
  ["a.json", '{"/a": true}', "true"],
  ["a.json", '{"/a": {"data": "x", "container": false}}', "x"],
  ["a.json", '{"/a": {"content": "aGk=", "acls": []}}', "hi"],
  [
    "a.json",
    '{"/a": {"content": "", "acls": [{"perms": 1, "id": {"scheme": "ip", "id": "::1"}}]}}',
    { data: "", acl: ["ip:::1:r"] },
  ],
  ["a.yaml", "/a: 1.10", "1.10"],
  ["a.yaml", "/a: ~", null],
  ["a.yaml", "/a: !!str 0x10", "0x10"],
  ["a.yaml", "/a: { data: 007, ttl: 5 }", { data: "007", ttl: 5 }],
  ["a.yaml", "/a: { content: 0012 }", { data: "0012", encoding: "base64" }],
] as const) {
  test(`${file} with ${text} is read as ${JSON.stringify(expected)}`, async () => {
    const [actual, wanted] = [await read(text, file), sourceOf({ "/a": expected }).entries];
    assert.equal(await write(actual), await write(wanted));
  });
}

test("only an entry without data or content omits its data", () => {
  const { entries } = sourceOf({ "/a": { ttl: 1 }, "/b": { data: null }, "/c": { content: "" }, "/d": null });
  assert.deepEqual(
    [...entries].filter(([, { omitsData }]) => omitsData).map(([path]) => path),
    ["/a"],
  );
});

test("an export omits only the open ACL", () => {
  const acls = [["world:anyone:cdrwa"], ["world:anyone:cdrw"], ["ip:::1:cdrwa"], ["world:anyone:cdrwa", "ip:::1:r"]];
  const { entries } = sourceOf(Object.fromEntries(acls.map((acl, at) => [`/${at}`, { acl }])));
  assert.deepEqual(
    [...entries.values()].map((entry) => exportedEntry(entry).acl?.length),
    [undefined, 1, 1, 2],
  );
});

test("data that is too large for one function call is encoded as Base64", () => {
  const data = new Uint8Array(200_001).map((_, at) => at);
  assert.equal(toBase64(data), Buffer.from(data).toString("base64"));
});

const INVALID_FILES: [file: string, text: string | Uint8Array, message: RegExp][] = [
  ["a.json", "{", /Cannot parse a.json/],
  ["a.json", "/a: x", /Cannot parse a.json/],
  ["a.json", new Uint8Array([0x22, 0xff, 0x22]), /Cannot parse a.json/],
  ["a.json", '{"/a": {"data": "}\\""}, "\\/a": "2"}', /duplicate key \/a/],
  ["a.json", '{"/a": {"data": "1", "data": "2"}}', /duplicate key data/],
  ["a.json", '{"/a": 1.10}', /the number 1.10 would become 1.1/],
  ["a.yaml", "/a: [", /Cannot parse a.yaml/],
  ["a.yaml", "%UNKNOWN\n---\n/a: x", /Unknown directive/],
  ["a.yaml", "/a: !!binary aGk=", /the tag .*binary is not supported/],
  ["a.yaml", "/a: 1\n/a: 2", /duplicate key \/a/],
  ["a.yaml", "", /must contain a map/],
  ["a.json", "[]", /must contain a map/],
  ["a.json", '"x"', /must contain a map/],
  ["a.json", '{"a": "x"}', /"a" is not a path/],
];

for (const [file, text, message] of INVALID_FILES)
  test(`${file} with ${JSON.stringify(text)} is refused`, () => assert.rejects(read(text, file), refusal(message)));

test("a missing document is refused", () =>
  assert.throws(() => entriesOf(undefined, "file"), refusal(/must contain a map/)));

const id = { scheme: "ip", id: "::1" };

const INVALID_VALUES: [values: unknown[], message: RegExp][] = [
  [[{ port: 1 }], /unknown field port/],
  [
    [
      { data: "", content: "" },
      { acl: ["world:anyone:r"], acls: [] },
    ],
    /use only one of/,
  ],
  [[{}, [], { data: {} }], /data cannot be a map or a list/],
  [["\ud800"], /not valid Unicode/],
  [[{ data: "ff", encoding: "hex" }], /encoding must be base64/],
  [[{ data: "!", encoding: "base64" }, { content: "!" }], /not valid Base64/],
  [[-1, 1.5, "1", MAX_SEQUENCE + 1].map((sequence) => ({ sequence })), /sequence must be an integer/],
  [[{ container: "yes" }], /container must be true or false/],
  [[{ container: true, ttl: 1 }], /a container cannot have a ttl/],
  [[0, 1.5, "1", MAX_TTL_MS + 1].map((ttl) => ({ ttl })), /ttl must be an integer/],
  [[{ acl: [] }, { acl: "world:anyone:r" }], /acl must be a list/],
  [
    ["world:r", "world:anyone:x", "world:anna:r", "world:anyone:2147483648", ["world:anyone:r"]].map((item) => ({
      acl: [item],
    })),
    /is not an ACL entry/,
  ],
  [
    [{}, [null], [{ perms: 1.5, id }], [{ perms: 1, id: { id: "" } }], [{ perms: 1, id: { scheme: "ip" } }]].map(
      (acls) => ({ acls }),
    ),
    /acls must be a list/,
  ],
];

for (const [values, message] of INVALID_VALUES) {
  for (const value of values) {
    test(`the value ${JSON.stringify(value)} is refused with its path`, () =>
      assert.throws(() => entriesOf({ "/a": value }, "file"), refusal(new RegExp(`^file: /a: .*${message.source}`))));
  }
}
