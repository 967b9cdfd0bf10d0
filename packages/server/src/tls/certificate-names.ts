/**
 * Whose certificate it is, in the words of Java, because ACLs hold them: the subject as X500Principal.getName() writes it
 * (RFC 2253), and the subject alternative names.
 */
import type { PeerCertificate } from "@vivarium/core/runtime";
import { type Der, oidOf, part, partsOf, readDer, Tag } from "./der.ts";

/** The attributes that RFC 2253 has names for; all others stand as numbers with their bytes. */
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

/** @param certificate in DER, and sound: OpenSSL has read it before */
export function certificateNames(certificate: Uint8Array): PeerCertificate {
  const fields = partsOf(part(readDer(certificate), 0));
  // The version, which old certificates do not have, comes first.
  const subject = fields[fields[0]?.tag === Tag.context0 ? 5 : 4] as Der;
  return { subject: subjectName(subject), alternativeNames: alternativeNames(fields) };
}

/** The last part of a name comes first. */
export function subjectName(name: Der): string {
  const parts = partsOf(name).map((set) => partsOf(set).map(attribute).join("+"));
  return parts.reverse().join(",");
}

function attribute(pair: Der): string {
  const oid = oidOf(part(pair, 0));
  const value = part(pair, 1);
  const keyword = KEYWORDS[oid];
  const text = keyword === undefined ? undefined : textOf(value);
  if (text === undefined) return `${keyword ?? oid}=#${Buffer.from(value.whole).toString("hex")}`;
  return `${keyword}=${escaped(text)}`;
}

/** The kinds of text that names consist of, by their tags. */
function textOf({ tag, content }: Der): string | undefined {
  const bytes = Buffer.from(content);
  if (tag === 0x0c) return bytes.toString("utf8");
  if (tag === 0x1e) return Buffer.from(bytes).swap16().toString("utf16le");
  // PrintableString, TeletexString, IA5String
  return [0x13, 0x14, 0x16].includes(tag) ? bytes.toString("latin1") : undefined;
}

function escaped(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replaceAll("\0", "\\00")
    .replace(/^ +| +$/g, (spaces) => "\\ ".repeat(spaces.length));
}

function alternativeNames(fields: readonly Der[]): PeerCertificate["alternativeNames"] {
  const extensions = fields.find(({ tag }) => tag === Tag.context3);
  if (extensions === undefined) return [];
  for (const extension of partsOf(part(extensions, 0))) {
    const [oid, ...others] = partsOf(extension);
    const value = others.at(-1);
    if (oid === undefined || value === undefined || oidOf(oid) !== SUBJECT_ALTERNATIVE_NAMES) continue;
    return partsOf(readDer(value.content)).map(({ tag, content }) => {
      const kind = tag & 0x1f;
      return { kind, name: kind === 7 ? addressOf(content) : Buffer.from(content).toString("latin1") };
    });
  }
  return [];
}

function addressOf(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join(".");
  return (Buffer.from(bytes).toString("hex").match(/.{4}/g) ?? [])
    .map((group) => Number.parseInt(group, 16).toString(16))
    .join(":");
}
