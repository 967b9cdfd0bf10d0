/**
 * The secret of a key file, and what follows from it: a key for each file, a seal for the manifest, and an id by which a wrong
 * key is told apart from a damaged backup. HKDF and HMAC with SHA-256.
 */
import { createHmac, hkdfSync } from "node:crypto";
import { BackupError } from "./backup-error.ts";

const MIN_SECRET_BYTES = 32;
const KEY_BYTES = 32;

export class BackupKey {
  readonly #secret: Buffer;
  /** Tells nothing about the secret. */
  readonly id: string;

  /** @param content of the key file; its last line break does not count. @throws BackupError */
  constructor(content: Uint8Array, file: string) {
    const secret = Buffer.from(content);
    const end = /[\r\n]*$/.exec(secret.toString("latin1"))?.index ?? secret.length;
    if (end < MIN_SECRET_BYTES) {
      throw new BackupError(
        `${file} has ${end} bytes, and a key needs ${MIN_SECRET_BYTES}`,
        `Make one, and keep a copy where the backups are not: openssl rand -hex 32 > ${file}`,
      );
    }
    this.#secret = secret.subarray(0, end);
    this.id = this.#derive("", "id").subarray(0, 8).toString("hex");
  }

  /** @param salt drawn for this file alone */
  forFile(salt: Uint8Array, name: string): Buffer {
    return this.#derive(salt, `file ${name}`);
  }

  seal(text: string): string {
    return createHmac("sha256", this.#derive("", "manifest")).update(text).digest("hex");
  }

  #derive(salt: string | Uint8Array, purpose: string): Buffer {
    return Buffer.from(hkdfSync("sha256", this.#secret, salt, `vivarium backup: ${purpose}`, KEY_BYTES));
  }
}
