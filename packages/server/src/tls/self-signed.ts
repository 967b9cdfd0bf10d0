import { generateKeyPairSync, sign, X509Certificate } from "node:crypto";
import * as asn1 from "asn1js";
import { decode } from "./asn1.ts";

const ECDSA_WITH_SHA256 = "1.2.840.10045.4.3.2";
const COMMON_NAME = "2.5.4.3";
const SUBJECT_ALTERNATIVE_NAMES = "2.5.29.17";
const CONTEXT_SPECIFIC = 3;
const DNS_NAME = 2;
const IP_ADDRESS = 7;

const sequence = (...value: asn1.AsnType[]) => new asn1.Sequence({ value });
const oid = (value: string) => new asn1.ObjectIdentifier({ value });
const explicit = (tagNumber: number, value: asn1.AsnType) =>
  new asn1.Constructed({ idBlock: { tagClass: CONTEXT_SPECIFIC, tagNumber }, value: [value] });
const implicit = (tagNumber: number, valueHex: Uint8Array) =>
  new asn1.Primitive({ idBlock: { tagClass: CONTEXT_SPECIFIC, tagNumber }, valueHex });

/**
 * Generates a key and a self-signed certificate (RFC 5280) for test servers, both as PEM. The certificate is for localhost
 * and 127.0.0.1, and never expires.
 */
export function selfSigned(): { readonly key: string; readonly certificate: string } {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const version3 = explicit(0, new asn1.Integer({ value: 2 }));
  const serial = new asn1.Integer({ value: 1 });
  const algorithm = sequence(oid(ECDSA_WITH_SHA256));
  const commonName = sequence(oid(COMMON_NAME), new asn1.Utf8String({ value: "localhost" }));
  const name = sequence(new asn1.Set({ value: [commonName] }));
  const validity = sequence(
    new asn1.UTCTime({ valueDate: new Date(0) }),
    new asn1.GeneralizedTime({ valueDate: new Date("9999-12-31T23:59:59Z") }),
  );
  const key = decode(publicKey.export({ format: "der", type: "spki" }));
  const hosts = sequence(
    implicit(DNS_NAME, Buffer.from("localhost")),
    implicit(IP_ADDRESS, Uint8Array.of(127, 0, 0, 1)),
  );
  const alternativeNames = sequence(oid(SUBJECT_ALTERNATIVE_NAMES), new asn1.OctetString({ valueHex: hosts.toBER() }));
  const content = sequence(
    version3,
    serial,
    algorithm,
    name,
    validity,
    name,
    key,
    explicit(3, sequence(alternativeNames)),
  );
  const signature = new asn1.BitString({ valueHex: sign("sha256", Buffer.from(content.toBER()), privateKey) });
  return {
    key: privateKey.export({ format: "pem", type: "pkcs8" }).toString(),
    certificate: new X509Certificate(Buffer.from(sequence(content, algorithm, signature).toBER())).toString(),
  };
}
