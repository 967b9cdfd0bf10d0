/** Issues certificates for tests, including defective ones that a real CA would refuse to issue. */
import { createPublicKey, generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from "node:crypto";
import { Tag, writeDer } from "./der.ts";

export interface IssuedCertificate {
  readonly name: string;
  readonly key: KeyObject;
  readonly certificate: X509Certificate;
}

export interface IssueOptions {
  /** Its name becomes the issuer name, and its key signs. Default: self-signed. */
  readonly issuer?: Pick<IssuedCertificate, "name" | "key">;
  /** DNS names, and addresses as bytes. */
  readonly hosts?: readonly (string | Uint8Array)[];
  readonly isCa?: boolean;
  readonly signsOcsp?: boolean;
  /** The URL of the OCSP responder. */
  readonly responderUrl?: string;
  /** Additional critical extensions: the OID and the DER value, both in hexadecimal. */
  readonly critical?: Readonly<Record<string, string>>;
  /** The pathLenConstraint of a CA, up to 127. */
  readonly maxPathLength?: number;
  readonly signsWithSha1?: boolean;
  /** Omits all extensions, and gives the certificate this X.509 version. */
  readonly bareVersion?: 1 | 3;
  /** The private key, to renew a certificate. Default: a new one. */
  readonly key?: KeyObject;
  /** The size of an RSA key. Default: a P-256 key. */
  readonly rsaBits?: number;
  /** The first year of validity, and the year at whose start it expires. */
  readonly years?: readonly [number, number];
}

const sequence = (...parts: Uint8Array[]) => writeDer(Tag.sequence, ...parts);
const hex = (tag: number, bytes: string) => writeDer(tag, Buffer.from(bytes, "hex"));
const nameOf = (name: string) =>
  sequence(writeDer(0x31, sequence(hex(Tag.oid, "550403"), writeDer(0x0c, Buffer.from(name)))));
const startOf = (year: number) => writeDer(0x18, Buffer.from(`${year}0101000000Z`));
const extension = (oid: string, ...values: Uint8Array[]) =>
  sequence(hex(Tag.oid, oid), writeDer(Tag.octets, sequence(...values)));
const responderExtension = (url: string) =>
  extension("2b06010505070101", sequence(hex(Tag.oid, "2b06010505073001"), writeDer(0x86, Buffer.from(url))));
const ECDSA_SHA256 = sequence(hex(Tag.oid, "2a8648ce3d040302"));
const ECDSA_SHA1 = sequence(hex(Tag.oid, "2a8648ce3d0401"));

const PURPOSES = {
  serverAuth: "2b06010505070301",
  clientAuth: "2b06010505070302",
  any: "551d2500",
  msSGC: "2b0601040182370a0303",
};

/** Returns an extendedKeyUsage extension for the option `critical`. */
export function extendedKeyUsage(...purposes: (keyof typeof PURPOSES)[]): Record<string, string> {
  const value = sequence(...purposes.map((purpose) => hex(Tag.oid, PURPOSES[purpose])));
  return { "551d25": Buffer.from(value).toString("hex") };
}

function generateKey(rsaBits: number | undefined): KeyObject {
  return rsaBits === undefined
    ? generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey
    : generateKeyPairSync("rsa", { modulusLength: rsaBits }).privateKey;
}

/** Returns the PEM of the keys of `owners`, followed by their certificates and then those of `others`. */
export function pemOf(owners: readonly IssuedCertificate[], others: readonly IssuedCertificate[] = []): string {
  const keys = owners.map(({ key }) => key.export({ format: "pem", type: "pkcs8" }));
  return [...keys, ...[...owners, ...others].map(({ certificate }) => certificate)].join("");
}

export function issue(name: string, options: IssueOptions = {}): IssuedCertificate {
  const { maxPathLength, signsWithSha1 = false, rsaBits, key = generateKey(rsaBits) } = options;
  const publicKey = createPublicKey(key);
  const pathLength = maxPathLength === undefined ? [] : [writeDer(Tag.integer, Uint8Array.of(maxPathLength))];
  const { issuer = { name, key }, hosts = [], isCa = false, signsOcsp = false, years = [2020, 2120] } = options;
  const ecdsa = signsWithSha1 ? ECDSA_SHA1 : ECDSA_SHA256;
  const rsa = sequence(hex(Tag.oid, `2a864886f70d0101${signsWithSha1 ? "05" : "0b"}`), hex(0x05, ""));
  const algorithm = issuer.key.asymmetricKeyType === "rsa" ? rsa : ecdsa;
  const names = hosts.map((host) => writeDer(typeof host === "string" ? 0x82 : 0x87, Buffer.from(host)));
  const extensions = [
    extension("551d13", ...(isCa ? [hex(0x01, "ff"), ...pathLength] : [])),
    ...(names.length > 0 ? [extension("551d11", ...names)] : []),
    ...(signsOcsp ? [extension("551d25", hex(Tag.oid, "2b06010505070309"))] : []),
    ...(options.responderUrl === undefined ? [] : [responderExtension(options.responderUrl)]),
    ...Object.entries(options.critical ?? {}).map(([oid, value]) =>
      sequence(hex(Tag.oid, oid), hex(0x01, "ff"), hex(Tag.octets, value)),
    ),
  ];
  const content = sequence(
    ...(options.bareVersion === 1 ? [] : [writeDer(Tag.context0, hex(Tag.integer, "02"))]),
    hex(Tag.integer, `01${randomBytes(8).toString("hex")}`),
    algorithm,
    nameOf(issuer.name),
    sequence(...years.map(startOf)),
    nameOf(name),
    publicKey.export({ format: "der", type: "spki" }),
    ...(options.bareVersion === undefined ? [writeDer(Tag.context3, sequence(...extensions))] : []),
  );
  const signature = writeDer(0x03, Uint8Array.of(0), sign(signsWithSha1 ? "sha1" : "sha256", content, issuer.key));
  return { name, key, certificate: new X509Certificate(sequence(content, algorithm, signature)) };
}

/** Returns the PEM of a certificate revocation list. The issuer must have a P-256 key. */
export function revocationListOf(issuer: IssuedCertificate, revoked: readonly IssuedCertificate[]): string {
  const entries = revoked.map(({ certificate }) => sequence(hex(Tag.integer, certificate.serialNumber), startOf(2020)));
  const list = entries.length === 0 ? [] : [sequence(...entries)];
  const content = sequence(ECDSA_SHA256, nameOf(issuer.name), startOf(2020), startOf(2120), ...list);
  const signature = writeDer(0x03, Uint8Array.of(0), sign("sha256", content, issuer.key));
  const lines = Buffer.from(sequence(content, ECDSA_SHA256, signature)).toString("base64");
  return `-----BEGIN X509 CRL-----\n${lines.replace(/.{1,64}/g, "$&\n")}-----END X509 CRL-----\n`;
}
