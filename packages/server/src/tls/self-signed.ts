/** A new key and a certificate for this machine's loopback address that signs itself: for servers in tests. (RFC 5280) */
import { generateKeyPairSync, sign, X509Certificate } from "node:crypto";
import { Tag, writeDer } from "./der.ts";

const MORE_TAGS = { bits: 0x03, text: 0x0c, shortTime: 0x17, time: 0x18, set: 0x31, dnsName: 0x82, address: 0x87 };

const sequence = (...parts: Uint8Array[]) => writeDer(Tag.sequence, ...parts);
const bytes = (tag: number, ...values: number[]) => writeDer(tag, Uint8Array.from(values));
const text = (tag: number, value: string) => writeDer(tag, Buffer.from(value));

const ECDSA_SHA256 = sequence(bytes(Tag.oid, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2));
const COMMON_NAME = bytes(Tag.oid, 0x55, 4, 3);
const ALTERNATIVE_NAMES = bytes(Tag.oid, 0x55, 0x1d, 0x11);

/** Both as PEM. The certificate is for localhost and 127.0.0.1, and never expires. */
export function selfSigned(): { readonly key: string; readonly certificate: string } {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const version3 = writeDer(Tag.context0, bytes(Tag.integer, 2));
  const serial = bytes(Tag.integer, 1);
  const name = sequence(writeDer(MORE_TAGS.set, sequence(COMMON_NAME, text(MORE_TAGS.text, "localhost"))));
  const validity = sequence(text(MORE_TAGS.shortTime, "700101000000Z"), text(MORE_TAGS.time, "99991231235959Z"));
  const key = publicKey.export({ format: "der", type: "spki" });
  const hosts = sequence(text(MORE_TAGS.dnsName, "localhost"), bytes(MORE_TAGS.address, 127, 0, 0, 1));
  const extensions = writeDer(Tag.context3, sequence(sequence(ALTERNATIVE_NAMES, writeDer(Tag.octets, hosts))));
  const content = sequence(version3, serial, ECDSA_SHA256, name, validity, name, key, extensions);
  const signature = bytes(MORE_TAGS.bits, 0, ...sign("sha256", content, privateKey));
  return {
    key: privateKey.export({ format: "pem", type: "pkcs8" }).toString(),
    certificate: new X509Certificate(sequence(content, ECDSA_SHA256, signature)).toString(),
  };
}
