/**
 * Formats the names in a certificate exactly as Java does, because ACLs contain them: the subject as
 * `X500Principal.getName()` returns it (RFC 2253), and the subject alternative names.
 *
 * Java's format depends on the original encoding of each attribute, so this reads the DER itself.
 */
import type { PeerCertificate } from "@vivarium/core/runtime";
import { decode, oidOf } from "./asn1.ts";
import { elementsOf, hasTag, readBerValue, Tag, type Value } from "./der-reader.ts";

/** The attribute types that have a keyword in RFC 2253, by encoded OID. Others are written as an OID and a hexadecimal value. */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ["550403", "CN"],
  ["550406", "C"],
  ["550407", "L"],
  ["550408", "ST"],
  ["550409", "STREET"],
  ["55040a", "O"],
  ["55040b", "OU"],
  ["0992268993f22c640101", "UID"],
  ["0992268993f22c640119", "DC"],
]);
const SUBJECT_ALTERNATIVE_NAMES = "551d11";
const IP_ADDRESS = 7;
const StringTag = { utf8: 0x0c, printable: 0x13, teletex: 0x14, ia5: 0x16, bmp: 0x1e } as const;

/**
 * Returns the subject and the subject alternative names of a certificate.
 * @param certificate a DER certificate that OpenSSL has already parsed
 * @throws Error if its names are malformed
 */
export function certificateNames(certificate: Buffer): PeerCertificate {
  const fields = elementsOf(elementsOf(readBerValue(certificate))[0]);
  // The version field [0] comes first, but version 1 certificates omit it.
  const subject = fields[hasTag(fields[0], Tag.context0) ? 5 : 4];
  return { subject: subjectName(subject), alternativeNames: alternativeNames(fields) };
}

/** Formats a distinguished name. RFC 2253 lists its components in reverse order. */
export function subjectName(name: Value | undefined): string {
  const components = elementsOf(name).map((set) => elementsOf(set).map(formatAttribute).join("+"));
  return components.reverse().join(",");
}

function formatAttribute(attribute: Value): string {
  const [type, value] = elementsOf(attribute);
  if (type === undefined || value === undefined) throw new Error("a name attribute has no value");
  const keyword = KEYWORDS.get(encodedOid(type));
  const text = keyword === undefined ? undefined : textOf(value);
  if (text !== undefined) return `${keyword}=${escapeValue(text)}`;
  const bytesOf = ({ start, end }: Value) => attribute.content.subarray(start, end);
  return `${keyword ?? oidOf(decode(bytesOf(type)))}=#${bytesOf(value).toString("hex")}`;
}

function encodedOid(value: Value | undefined): string {
  if (value?.tag !== Tag.oid) throw new Error("expected an ASN.1 OBJECT IDENTIFIER");
  return value.content.toString("hex");
}

/** Decodes the string types that names use. Returns undefined for any other type. */
function textOf({ tag, content }: Value): string | undefined {
  if (tag === StringTag.utf8) return content.toString("utf8");
  // `swap16` changes its buffer.
  if (tag === StringTag.bmp) return Buffer.from(content).swap16().toString("utf16le");
  const isLatin1 = tag === StringTag.printable || tag === StringTag.teletex || tag === StringTag.ia5;
  return isLatin1 ? content.toString("latin1") : undefined;
}

function escapeValue(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replaceAll("\0", "\\00")
    .replace(/^ +|(?<! ) +$/g, (spaces) => "\\ ".repeat(spaces.length));
}

function alternativeNames(fields: readonly Value[]): PeerCertificate["alternativeNames"] {
  const extensions = fields.find((field) => hasTag(field, Tag.context3));
  if (extensions === undefined) return [];
  const extension = elementsOf(elementsOf(extensions)[0])
    .map(elementsOf)
    .find(([id]) => encodedOid(id) === SUBJECT_ALTERNATIVE_NAMES);
  if (extension === undefined) return [];
  const value = extension.at(-1);
  if (value?.tag !== Tag.octets) throw new Error("expected an ASN.1 OCTET STRING");
  return elementsOf(readBerValue(value.content)).map((name) => {
    const kind = name.tagNumber;
    return { kind, name: kind === IP_ADDRESS ? formatAddress(name.content) : name.content.toString("latin1") };
  });
}

/** Formats an IP address as Java does, without abbreviating the zero groups of an IPv6 address. */
function formatAddress(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join(".");
  return (bytes.toString("hex").match(/.{4}/g) ?? []).map((group) => Number.parseInt(group, 16).toString(16)).join(":");
}
