/**
 * Formats the names in a certificate exactly as Java does, because ACLs contain them: the subject as
 * `X500Principal.getName()` returns it (RFC 2253), and the subject alternative names.
 *
 * Java's format depends on the original encoding of each attribute, so this uses asn1js directly rather than pkijs.
 */
import type { PeerCertificate } from "@vivarium/core/runtime";
import type { AsnType } from "asn1js";
import { contentsOf, decode, elementsOf, hasTag, octetsOf, oidOf } from "./asn1.ts";

/** The attribute types that have a keyword in RFC 2253. Others are written as an OID and a hexadecimal value. */
const KEYWORDS: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.9": "STREET",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.1": "UID",
  "0.9.2342.19200300.100.1.25": "DC",
};
const SUBJECT_ALTERNATIVE_NAMES = "2.5.29.17";
const IP_ADDRESS = 7;
/** The tags of the string types. The classes of asn1js are too broad: its `Utf8String` also covers TIME, for example. */
const StringTag = { utf8: 0x0c, printable: 0x13, teletex: 0x14, ia5: 0x16, bmp: 0x1e } as const;

/**
 * Returns the subject and the subject alternative names of a certificate.
 * @param certificate a DER certificate that OpenSSL has already parsed
 */
export function certificateNames(certificate: Uint8Array): PeerCertificate {
  const fields = elementsOf(elementsOf(decode(certificate))[0]);
  // The version field [0] comes first, but version 1 certificates omit it.
  const subject = fields[hasTag(fields[0], 0) ? 5 : 4];
  return { subject: subjectName(subject), alternativeNames: alternativeNames(fields) };
}

/** Formats a distinguished name. RFC 2253 lists its components in reverse order. */
export function subjectName(name: AsnType | undefined): string {
  const components = elementsOf(name).map((set) => elementsOf(set).map(formatAttribute).join("+"));
  return components.reverse().join(",");
}

function formatAttribute(attribute: AsnType): string {
  const [type, value] = elementsOf(attribute);
  if (value === undefined) throw new Error("a name attribute has no value");
  const oid = oidOf(type);
  const keyword = KEYWORDS[oid];
  const text = keyword === undefined ? undefined : textOf(value);
  if (text === undefined) return `${keyword ?? oid}=#${Buffer.from(value.valueBeforeDecodeView).toString("hex")}`;
  return `${keyword}=${escapeValue(text)}`;
}

/** Decodes the string types that names use. Returns undefined for any other type. */
function textOf(value: AsnType): string | undefined {
  const bytes = contentsOf(value);
  const [tag] = value.valueBeforeDecodeView;
  if (tag === StringTag.utf8) return bytes.toString("utf8");
  if (tag === StringTag.bmp) return bytes.swap16().toString("utf16le");
  const isLatin1 = tag === StringTag.printable || tag === StringTag.teletex || tag === StringTag.ia5;
  return isLatin1 ? bytes.toString("latin1") : undefined;
}

function escapeValue(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replaceAll("\0", "\\00")
    .replace(/^ +|(?<! ) +$/g, (spaces) => "\\ ".repeat(spaces.length));
}

function alternativeNames(fields: readonly AsnType[]): PeerCertificate["alternativeNames"] {
  const extensions = fields.find((field) => hasTag(field, 3));
  if (extensions === undefined) return [];
  const extension = elementsOf(elementsOf(extensions)[0])
    .map(elementsOf)
    .find(([id]) => oidOf(id) === SUBJECT_ALTERNATIVE_NAMES);
  if (extension === undefined) return [];
  return elementsOf(decode(octetsOf(extension.at(-1)))).map((name) => {
    const kind = name.idBlock.tagNumber;
    const bytes = contentsOf(name);
    return { kind, name: kind === IP_ADDRESS ? formatAddress(bytes) : bytes.toString("latin1") };
  });
}

/** Formats an IP address as Java does, without abbreviating the zero groups of an IPv6 address. */
function formatAddress(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join(".");
  return (bytes.toString("hex").match(/.{4}/g) ?? []).map((group) => Number.parseInt(group, 16).toString(16)).join(":");
}
