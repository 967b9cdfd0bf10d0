import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { DamageError } from "./backup-error.ts";
import { BackupKey } from "./backup-key.ts";
import { EncryptedFile, sealed } from "./encrypted-file.ts";
import { newDisk } from "./testing/small-server.ts";

const key = new BackupKey(Buffer.from("0123456789abcdef0123456789abcdef"), "key");
const NAME = "log.1";
const HEADER_BYTES = 24;
const CHUNK_BYTES = 1024 * 1024;

function encrypt(plain: Buffer, before: EncryptedFile | null = null): Promise<Buffer> {
  return buffer(Readable.from(sealed(Readable.from([plain]), { key, name: NAME, before })));
}

async function open(bytes: Uint8Array, name = NAME): Promise<EncryptedFile> {
  const file = await newDisk().open("/file", "create");
  await file.write(bytes, 0);
  return EncryptedFile.open(file, key, name);
}

async function decrypt(bytes: Uint8Array, name = NAME): Promise<string> {
  const file = await open(bytes, name);
  const plain = Buffer.alloc(await file.size());
  await file.read(plain, 0);
  return plain.toString();
}

test("a read can span a chunk boundary, and stops at the end of the file", async () => {
  const plain = randomBytes(CHUNK_BYTES + 10);
  const file = await open(await encrypt(plain));
  const target = Buffer.alloc(100);
  assert.equal(await file.read(target, CHUNK_BYTES - 10), 20);
  assert.deepEqual(target.subarray(0, 20), plain.subarray(-20));
});

test("appended chunks are readable, but not when reordered or omitted", async () => {
  const first = await encrypt(Buffer.from("aaaa"));
  const second = await encrypt(Buffer.from("bbbb"), await open(first));
  assert.equal(await decrypt(Buffer.concat([first, second])), "aaaabbbb");
  const header = first.subarray(0, HEADER_BYTES);
  await assert.rejects(decrypt(Buffer.concat([header, second, first.subarray(HEADER_BYTES)])), DamageError);
  await assert.rejects(decrypt(Buffer.concat([header, second])), DamageError);
});

test("a change to any byte is detected", async () => {
  const bytes = await encrypt(Buffer.from("secret"));
  for (const [offset, byte] of bytes.entries()) {
    const changed = Buffer.from(bytes).fill(byte ^ 1, offset, offset + 1);
    await assert.rejects(decrypt(changed), DamageError, `offset ${offset}`);
  }
});

test("a renamed file cannot be decrypted", async () => {
  await assert.rejects(decrypt(await encrypt(Buffer.from("secret")), "log.2"), DamageError);
});

test("a file that ends inside a chunk is refused", async () => {
  await assert.rejects(open((await encrypt(Buffer.from("secret"))).subarray(0, -1)), DamageError);
});
