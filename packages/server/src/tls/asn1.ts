/** Checked access to the values that asn1js decodes. Every function throws an Error if the input is malformed. */
import { type AsnType, Constructed, fromBER, ObjectIdentifier, OctetString } from "asn1js";

/** The maximum number of decoded values. The default of asn1js, 10,000, is too low for a large trust store. */
const MAX_NODES = 1_000_000;
const CONTEXT_SPECIFIC = 3;

/** Decodes the BER or DER value at the start of `bytes`. */
export function decode(bytes: Uint8Array): AsnType {
  const { offset, result } = fromBER(bytes, { maxNodes: MAX_NODES });
  if (offset === -1) throw new Error(`invalid ASN.1: ${result.error}`);
  return result;
}

/** Returns the elements of a SEQUENCE, a SET or an explicitly tagged value. */
export function elementsOf(value: AsnType | undefined): AsnType[] {
  if (!(value instanceof Constructed)) throw new Error("expected a constructed ASN.1 value");
  return value.valueBlock.value;
}

/** Returns the contents of an OCTET STRING. BER allows them to be split into segments. */
export function octetsOf(value: unknown): Uint8Array {
  if (!(value instanceof OctetString)) throw new Error("expected an ASN.1 OCTET STRING");
  return new Uint8Array(value.getValue());
}

/** Returns an OBJECT IDENTIFIER in dotted form, such as "2.5.4.3". */
export function oidOf(value: AsnType | undefined): string {
  if (!(value instanceof ObjectIdentifier)) throw new Error("expected an ASN.1 OBJECT IDENTIFIER");
  return value.getValue();
}

/** Whether a value has the context-specific tag `[tagNumber]`. */
export function hasTag(value: AsnType | undefined, tagNumber: number): boolean {
  return value?.idBlock.tagClass === CONTEXT_SPECIFIC && value.idBlock.tagNumber === tagNumber;
}

/** Returns the original bytes of a value, without its tag and length. */
export function contentsOf({ valueBeforeDecodeView, idBlock, lenBlock }: AsnType): Buffer {
  return Buffer.from(valueBeforeDecodeView.subarray(idBlock.blockLength + lenBlock.blockLength));
}
