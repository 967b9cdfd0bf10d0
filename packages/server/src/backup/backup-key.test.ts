import assert from "node:assert/strict";
import { test } from "node:test";
import { BackupKey } from "./backup-key.ts";

const SECRET = "0123456789abcdef0123456789abcdef";
const keyOf = (content: string) => new BackupKey(Buffer.from(content), "backup.key");

test("trailing line breaks are not part of the secret", () => {
  assert.equal(keyOf(`${SECRET}\r\n`).id, keyOf(SECRET).id);
  assert.notEqual(keyOf(`${SECRET} `).id, keyOf(SECRET).id);
});

test("a secret shorter than 32 bytes is refused", () => {
  assert.throws(() => keyOf(`${SECRET.slice(1)}\n`), /backup\.key has 31 bytes/);
});

test("a file key depends on the secret, the salt and the file name", () => {
  const fileKey = (secret: string, salt: number, name: string) =>
    keyOf(secret).forFile(Uint8Array.of(salt), name).toString("hex");
  const keys = [
    fileKey(SECRET, 1, "log.1"),
    fileKey(`${SECRET}0`, 1, "log.1"),
    fileKey(SECRET, 2, "log.1"),
    fileKey(SECRET, 1, "log.2"),
  ];
  assert.equal(new Set(keys).size, keys.length);
});
