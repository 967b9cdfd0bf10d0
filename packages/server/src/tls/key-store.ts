/** Reads key stores and trust stores. The format (PEM, PKCS#12 or JKS) is detected from the contents. */

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { errorMessage } from "@vivarium/core/base";
import { isSignedBy, isValidAt } from "./certificate-checks.ts";
import { JKS_MAGIC, readJks } from "./jks.ts";
import { KeyStoreError } from "./key-store-error.ts";
import type { StoredEntries, StoredKey } from "./stored-entries.ts";

/** A private key and its certificate chain, from the leaf towards the root CA. */
export interface Identity {
  readonly key: KeyObject;
  readonly chain: readonly [X509Certificate, ...X509Certificate[]];
}

/** JCEKS is another Java key store format. Apache ZooKeeper does not support it either. */
const JCEKS_MAGIC = 0xcececece;
const ASN1_SEQUENCE = 0x30;
const CONVERT =
  "Convert it: keytool -importkeystore -srckeystore OLD -destkeystore server.p12 -deststoretype PKCS12; for BCFKS with -srcstoretype BCFKS, -providerclass org.bouncycastle.jcajce.provider.BouncyCastleFipsProvider and -providerpath bc-fips.jar.";

/**
 * Returns the keys of a store, each with its certificate chain. A key with several certificates, such as an expired one
 * and its renewal, is returned once for each. The result is never empty.
 *
 * @throws KeyStoreError
 */
export async function readIdentities(bytes: Buffer, password: string): Promise<Identity[]> {
  const { keys, trusted } = await readEntries(bytes, password);
  if (keys.length === 0)
    throw new KeyStoreError("it contains no private key", "Check that this is the key store and not the trust store.");
  const identities = keys.flatMap((entry) =>
    leafCertificates(entry).map((leaf) => ({
      key: entry.key,
      chain: chainOf(leaf, [...entry.certificates, ...trusted]),
    })),
  );
  if (identities.length === 0)
    throw new KeyStoreError("it has a key without its certificate", "Add the certificate to it.");
  return identities;
}

/**
 * The trust anchors of a store; at least one. As in Java, these are its trusted-certificate entries and the certificate of
 * each key, but not the CA chain of a key.
 *
 * @throws KeyStoreError
 */
export async function readTrusted(bytes: Buffer, password: string): Promise<readonly X509Certificate[]> {
  const { keys, trusted } = await readEntries(bytes, password);
  const anchors = new Set([...trusted, ...keys.flatMap(leafCertificates)]);
  if (anchors.size === 0) throw new KeyStoreError("it contains no certificate", "Add the CA's certificate to it.");
  return [...anchors];
}

function leafCertificates({ key, certificates }: StoredKey): X509Certificate[] {
  return certificates.filter((certificate) => certificate.checkPrivateKey(key));
}

async function readEntries(bytes: Buffer, password: string): Promise<StoredEntries> {
  const magic = bytes.length < 4 ? 0 : bytes.readUInt32BE(0);
  if (magic === JKS_MAGIC) return readJks(bytes, password);
  if (bytes.includes("-----BEGIN ")) return readPem(bytes.toString("latin1"), password);
  if (magic === JCEKS_MAGIC) throw new KeyStoreError("it is a JCEKS store, which is not supported", CONVERT);
  if (bytes[0] === ASN1_SEQUENCE) {
    const { isPkcs12, readPkcs12 } = await import("./pkcs12.ts");
    if (isPkcs12(bytes)) return readPkcs12(bytes, password);
    throw new KeyStoreError("it is a BCFKS store or a corrupt file", CONVERT);
  }
  throw new KeyStoreError("it is not a key store", "Use a PEM, PKCS12 or JKS file.");
}

/**
 * Reads a PEM file. PEM does not mark certificates as trusted, so all of them are treated as trusted, as in Apache
 * ZooKeeper, even if the file also has a key.
 */
function readPem(text: string, passphrase: string): StoredEntries {
  const blocks = (kind: string) =>
    // regex-exception: the operator supplies the file.
    text.match(new RegExp(`-----BEGIN ${kind}-----.*?-----END ${kind}-----`, "gs")) ?? [];
  try {
    const certificates = blocks("(?:TRUSTED |X509 )?CERTIFICATE").map((block) => new X509Certificate(block));
    const keys = blocks("[A-Z ]*PRIVATE KEY").map((key) => createPrivateKey({ key, passphrase }));
    return { keys: keys.map((key) => ({ key, certificates })), trusted: certificates };
  } catch (error) {
    const problem = errorMessage(error);
    throw new KeyStoreError(`a key or certificate in it cannot be read: ${problem}`, "Check the password.", error);
  }
}

/** Follows the issuers of `leaf`. Of several certificates of one CA, such as its old and its renewed one, a valid one is used. */
export function chainOf(leaf: X509Certificate, candidates: readonly X509Certificate[]): Identity["chain"] {
  const chain: [X509Certificate, ...X509Certificate[]] = [leaf];
  for (let last = leaf; !last.checkIssued(last);) {
    const issuers = candidates.filter((candidate) => !chain.includes(candidate) && isSignedBy(last, candidate));
    const issuer = issuers.find((candidate) => isValidAt(candidate, Date.now())) ?? issuers[0];
    if (issuer === undefined) break;
    chain.push(issuer);
    last = issuer;
  }
  return chain;
}
