import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { encodeData } from "../gateway/nodes.ts";
import { readableText, unwrapPayload, wrapPayload } from "./payload.ts";

const hex = (digits: string) => Buffer.from(digits.replaceAll(" ", ""), "hex");
const item = (value: Buffer) => Buffer.concat([hex("00010001 01 000000"), Buffer.of(value.length), value, hex("02")]);
const letter = (body: Buffer) =>
  Buffer.concat([Buffer.from('{"rank":0,"id":"a7","attempts":5,"prefix":"queue-","error":"failed"}\n'), body]);
const hi = Buffer.from("hi");

test("a payload is extracted from its envelopes, and an edited payload gets the same ones", async () => {
  const cases: [Buffer, string[]][] = [
    [hi, []],
    [gzipSync(hi), ["gzip"]],
    [item(hi), ["queue item"]],
    [gzipSync(item(hi)), ["gzip", "queue item"]],
    [letter(hi), ["dead letter"]],
    [letter(item(gzipSync(hi))), ["dead letter", "queue item", "gzip"]],
  ];
  const describe = async (data: Uint8Array) => {
    const { bytes, envelopes } = await unwrapPayload(data);
    return [Buffer.from(bytes).toString(), envelopes.map(({ name }) => name)];
  };
  const edited = "line\n".repeat(100);
  for (const [data, names] of cases) {
    assert.deepEqual(await describe(data), ["hi", names]);
    const saved = await wrapPayload({ ...(await unwrapPayload(data)), bytes: Buffer.from(edited) });
    assert.deepEqual(await describe(saved), [edited, names]);
  }
});

test("data that only resembles an envelope is shown whole", async () => {
  for (const bytes of [
    hex("00010001 01 02"),
    hex("00010001 01 00000003 6869 02"),
    hex("00010001 01 00000002 6869 03"),
    hex("00010001 01 00000001 68 01 00000001 69 02"),
    Buffer.from('{"rank":1}\n{"rank":2}'),
    Buffer.from('{"rank":0,"attempts":5,"prefix":"queue-","error":"failed"}'),
    Buffer.from('{"rank":0,"attempts":5,"prefix":"queue-","error":{}}\nhi'),
    Buffer.from('{"rank":0,"attempts":5,"prefix":"queue-","error":"failed","player":"anna"}\nhi'),
  ]) {
    assert.deepEqual(await unwrapPayload(bytes), { bytes, envelopes: [] });
  }
});

test("the readable text has no envelope, and includes the id and error of a dead letter", () => {
  const cases: [Buffer | null, string | undefined][] = [
    [null, undefined],
    [hi, "hi"],
    [item(hi), "hi"],
    [item(Buffer.alloc(200, "x")), "x".repeat(200)],
    [item(hex("ff")), undefined],
    [letter(item(hi)), "hi a7 failed"],
    [letter(hex("ff")), "a7 failed"],
  ];
  for (const [data, text] of cases) assert.equal(readableText(encodeData(data)), text);
});

test("the failure of a dead letter includes its cause and stack", async () => {
  const data = Buffer.from(
    '{"rank":0,"attempts":5,"prefix":"queue-","error":"failed","cause":"refused","stack":"at job"}\nhi',
  );
  const failure = (await unwrapPayload(data)).envelopes[0]?.failure;
  assert.deepEqual([failure?.cause, failure?.stack], ["refused", "at job"]);
});

test("the text of a counter is its number", () => {
  assert.deepEqual([{ text: "\0\0\0A" }, { base64: "//////////s=" }, { text: "true" }].map(readableText), [
    "65",
    "-5",
    "true",
  ]);
});
