import { createHash, createHmac, pbkdf2Sync } from "node:crypto";

/**
 * The data that a server stores for SCRAM-SHA-256. It is enough to verify a client but not to impersonate one. See RFC
 * 5802, section 3.
 */
export interface ScramVerifier {
  readonly iterations: number;
  readonly salt: Uint8Array;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

/** The iteration count of new verifiers, which is the minimum in RFC 7677. */
export const ITERATIONS = 4096;
/** The highest iteration count that a client accepts. More would block the process for too long. */
export const MAX_ITERATIONS = 100_000;
const KEY_BYTES = 32;

export const hmac = (key: Uint8Array, data: string | Uint8Array): Buffer =>
  createHmac("sha256", key).update(data).digest();
export const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();

export function saltPassword(password: string, salt: Uint8Array, iterations: number): Buffer {
  return pbkdf2Sync(password.normalize("NFKC"), salt, iterations, KEY_BYTES, "sha256");
}

export function createVerifier(password: string, salt: Uint8Array, iterations: number = ITERATIONS): ScramVerifier {
  const salted = saltPassword(password, salt, iterations);
  return { iterations, salt, storedKey: sha256(hmac(salted, "Client Key")), serverKey: hmac(salted, "Server Key") };
}

/** Derives a stable salt for an unknown user. */
export function saltOf(key: Uint8Array, name: string): Uint8Array {
  return hmac(key, name).subarray(0, 16);
}

const PATTERN = /^SCRAM-SHA-256\$(\d{1,7}):([A-Za-z0-9+/=]+)\$([A-Za-z0-9+/=]{44}):([A-Za-z0-9+/=]{44})$/;

/** Parses a verifier. Returns undefined if the text is not a verifier, in which case it may be a plain password. */
export function readVerifier(text: string): ScramVerifier | undefined {
  const [, iterations, salt = "", storedKey = "", serverKey = ""] = PATTERN.exec(text) ?? [];
  if (iterations === undefined) return undefined;
  return {
    iterations: Number(iterations),
    salt: Buffer.from(salt, "base64"),
    storedKey: Buffer.from(storedKey, "base64"),
    serverKey: Buffer.from(serverKey, "base64"),
  };
}

export function isVerifier(text: string): boolean {
  return PATTERN.test(text);
}

export function writeVerifier({ iterations, salt, storedKey, serverKey }: ScramVerifier): string {
  const [s, stored, server] = [salt, storedKey, serverKey].map((bytes) => Buffer.from(bytes).toString("base64"));
  return `SCRAM-SHA-256$${iterations}:${s}$${stored}:${server}`;
}
