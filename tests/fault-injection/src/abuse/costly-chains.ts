/** Self-made certificate chains that OpenSSL takes long to decode or verify (RFC 5280, section 4). */
import { generateKeyPairSync, type KeyObject, sign } from "node:crypto";
import { times } from "./attacker.ts";

/** A client's identity, in PEM format. */
export interface Chain {
  readonly key: string | Buffer;
  readonly cert: string;
}

/** How a certificate differs from a minimal CA certificate. Each field is in DER format. */
interface Fields {
  readonly issuer?: Buffer;
  readonly publicKey?: Buffer;
  readonly extension?: Buffer;
}

/** A string is in hexadecimal. */
type Part = Uint8Array | string;

function der(tag: number, ...parts: Part[]): Buffer {
  const content = Buffer.concat(parts.map((part) => (typeof part === "string" ? Buffer.from(part, "hex") : part)));
  const { length } = content;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Uint8Array.of(tag, ...size), content]);
}

const sequence = (...parts: Part[]) => der(0x30, ...parts);
const oid = (value: string) => der(0x06, value);
const extensionOf = (id: string, ...values: Part[]) => sequence(oid(id), der(0x04, sequence(...values)));
const nameOf = (level: number) => sequence(der(0x31, sequence(oid("550403"), der(0x0c, Buffer.from(`${level}`)))));
const startOf = (year: number) => der(0x18, Buffer.from(`${year}0101000000Z`));
const exported = (key: KeyObject) => key.export({ format: "der", type: "spki" });
/** Returns as many copies of `item` as fit into this size. */
const filled = (bytes: number, item: Buffer) => Buffer.alloc(bytes - (bytes % item.length), item);

/** Returns a chain that begins with the client's certificate. All its CAs have one key, on the given curve. */
function chainOf(certificates: readonly Fields[], namedCurve = "P-256"): Chain {
  const own = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const ca = generateKeyPairSync("ec", { namedCurve });
  const ecdsaWithSha256 = sequence(oid("2a8648ce3d040302"));
  const encoded = certificates.map(({ issuer, publicKey, extension = "" }, level) => {
    const content = sequence(
      der(0xa0, der(0x02, "02")),
      der(0x02, "01"),
      ecdsaWithSha256,
      issuer ?? nameOf(Math.min(level + 1, certificates.length - 1)),
      sequence(startOf(2020), startOf(2120)),
      nameOf(level),
      publicKey ?? exported(level === 0 ? own.publicKey : ca.publicKey),
      der(0xa3, sequence(extensionOf("551d13", der(0x01, "ff")), extension)),
    );
    const certificate = sequence(content, ecdsaWithSha256, der(0x03, "00", sign("sha256", content, ca.privateKey)));
    const lines = certificate.toString("base64").replace(/.{1,64}/g, "$&\n");
    return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
  });
  return { key: own.privateKey.export({ format: "pem", type: "pkcs8" }), cert: encoded.join("") };
}

/** Returns a chain with this many CAs, on the named curve whose signatures are slowest to verify. */
export function slowSignatureChain(issuers: number): Chain {
  return chainOf(Array(issuers + 1).fill({}), "sect571r1");
}

/**
 * Returns a chain of about this size. Its lower half has many names, and its upper half excludes many others. OpenSSL
 * compares each name with each constraint.
 */
export function constrainedChain(bytes: number): Chain {
  // OpenSSL gives up if two certificates need more than a million comparisons.
  const perHalf = Math.ceil(bytes / 10_000);
  const listBytes = Math.floor(bytes / perHalf / 2) - 300;
  const names = extensionOf("551d11", filled(listBytes, der(0x86, Buffer.from("a://b"))));
  const constraints = extensionOf("551d1e", der(0xa1, filled(listBytes, sequence(der(0x86)))));
  return chainOf([names, constraints].flatMap((extension) => times(perHalf, () => ({ extension }))));
}

/** Returns a chain of about this size. For each of its CRL distribution points, OpenSSL copies the issuer's long name. */
export function distributionPointChain(bytes: number): Chain {
  const halfBytes = Math.floor(bytes / 2) - 300;
  const issuer = sequence(der(0x31, filled(halfBytes, sequence(oid("2a"), der(0x0c)))));
  const extension = extensionOf("551d1f", filled(halfBytes, sequence(der(0xa0, der(0xa1)))));
  return chainOf([{}, { issuer, extension }]);
}

/**
 * Returns a chain with this many CAs, whose keys are compressed points on a self-made curve. Decoding a point takes a
 * square root modulo the curve's prime, which is slow if the prime less one is a multiple of a high power of two.
 */
export function explicitCurveChain(issuers: number): Chain {
  const prime = (903n << 648n) + 1n;
  const digits = (value: bigint) => value.toString(16).padStart(166, "0");
  const point = `02${digits(1n)}`;
  const field = sequence(oid("2a8648ce3d0101"), der(0x02, digits(prime)));
  // y² = x³ + x + 1
  const coefficients = sequence(der(0x04, "01"), der(0x04, "01"));
  const curve = sequence(der(0x02, "01"), field, coefficients, der(0x04, point), der(0x02, digits(prime)));
  const publicKey = sequence(sequence(oid("2a8648ce3d0201"), curve), der(0x03, "00", point));
  return chainOf([{}, ...times(issuers, () => ({ publicKey }))]);
}
