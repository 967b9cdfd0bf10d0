/**
 * Finds certificate chains that are short, but that OpenSSL takes long to process. OpenSSL decodes and verifies a whole chain
 * in one step, before it learns that no trusted CA has signed it. Without these checks, 16 KiB can take several seconds.
 */
import { hasTag, readValue, Tag, type Value, valuesIn } from "./der-reader.ts";

/** The OIDs of the two kinds of field in explicit curve parameters begin with this (RFC 3279, section 2.3.5). */
const FIELD_TYPE = Buffer.from("2a8648ce3d01", "hex");
const SUBJECT_ALT_NAME = "551d11";
const NAME_CONSTRAINTS = "551d1e";
const DISTRIBUTION_POINTS = "551d1f";

/** A certificate of 200 bytes can have a signature that takes milliseconds to verify. By default, Java accepts at most 10. */
const MAX_CERTIFICATES = 16;
/**
 * The limit on the size of a chain's names times the size of its name constraints, for each byte that a handshake may have.
 * Comparing them then takes under 0.1 s for each 16 KiB.
 */
const CONSTRAINT_PRODUCT_PER_BYTE = 1 << 10;
/** A lower limit on handshakes does not lower that limit. */
const DEFAULT_HANDSHAKE_BYTES = 16 << 10;
/** The highest value of the setting. */
const MAX_HANDSHAKE_BYTES = 128 << 10;
/** The total size of the issuer names that OpenSSL copies for relative distribution points, and keeps during the handshake. */
const MAX_COPIED_NAME_BYTES = 4 << 10;

/** The most that a peer may send during its handshake. OpenSSL needs up to 15 ms for each KiB of a certificate chain. */
export interface HandshakeLimit {
  readonly bytes: number;
  /** The name of the setting that raises it. */
  readonly setting: string;
}

/** Returns the reason why OpenSSL must not get these DER certificates, or null. */
export function chainCostProblem(chain: readonly Buffer[], limit: HandshakeLimit): string | null {
  if (chain.length > MAX_CERTIFICATES) {
    return `its chain has ${chain.length} certificates, but at most ${MAX_CERTIFICATES} are allowed: send only its own certificate and the CAs that lead to it`;
  }
  // Decoding a point on a self-made curve can take 0.1 s. RFC 5480 forbids such keys, and Java rejects them too.
  if (chain.some((certificate) => certificate.includes(FIELD_TYPE))) {
    return "a certificate in its chain has explicit curve parameters: reissue it for a key on a named curve";
  }
  const total = { nameBytes: 0, constraintBytes: 0, copiedNameBytes: 0 };
  try {
    for (const certificate of chain) addSizes(certificate, total);
  } catch (error) {
    if (error instanceof RangeError) return "a certificate in its chain is not in DER format";
    throw error;
  }
  const neededBytes = Math.ceil((total.nameBytes * total.constraintBytes) / CONSTRAINT_PRODUCT_PER_BYTE);
  if (neededBytes > Math.max(limit.bytes, DEFAULT_HANDSHAKE_BYTES)) {
    const raise = neededBytes > MAX_HANDSHAKE_BYTES ? "" : `, or raise ${limit.setting} to ${neededBytes}`;
    return `its chain has ${total.nameBytes} bytes of names and ${total.constraintBytes} bytes of name constraints, which take too long to compare: issue a certificate with fewer names${raise}`;
  }
  if (total.copiedNameBytes > MAX_COPIED_NAME_BYTES) {
    return "its chain has too many CRL distribution points whose names are relative to the issuer: give them full names";
  }
  return null;
}

/** Follows RFC 5280, section 4.1. @throws RangeError if the certificate is malformed */
function addSizes(certificate: Buffer, total: { nameBytes: number; constraintBytes: number; copiedNameBytes: number }) {
  const fields = valuesIn(readValue(readValue(certificate).content));
  const [, , issuer, , subject, ...optional] = hasTag(fields[0], Tag.context0) ? fields.slice(1) : fields;
  if (issuer === undefined || subject === undefined) throw new RangeError("a field is missing");
  total.nameBytes += subject.content.length;
  const extensions = optional.find((field) => hasTag(field, Tag.context3));
  if (extensions === undefined) return;
  for (const extension of valuesIn(readValue(extensions.content))) {
    const parts = valuesIn(extension);
    const value = parts.at(-1);
    // OpenSSL would join the segments of a constructed string.
    if (value?.tag !== Tag.octets) throw new RangeError("an extension has no value");
    const oid = parts[0]?.content.toString("hex");
    if (oid === SUBJECT_ALT_NAME) total.nameBytes += value.content.length;
    else if (oid === NAME_CONSTRAINTS) total.constraintBytes += value.content.length;
    else if (oid === DISTRIBUTION_POINTS) {
      total.copiedNameBytes += valuesIn(readValue(value.content)).filter(isRelative).length * issuer.content.length;
    }
  }
}

/** Whether a distribution point has a `nameRelativeToCRLIssuer` (RFC 5280, section 4.2.1.13). */
function isRelative(point: Value): boolean {
  return valuesIn(point).some((field) => hasTag(field, Tag.context0) && hasTag(readValue(field.content), Tag.context1));
}
