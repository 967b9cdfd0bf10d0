/**
 * Encodes OCSP requests and verifies OCSP responses (RFC 6960). `RevocationChecker` sends them, and imports this file lazily
 * because it loads pkijs.
 *
 * A response is accepted if its CertID matches, the current time is between thisUpdate and nextUpdate (±15 minutes), and it
 * is signed by the issuing CA or a delegated responder.
 */
import { createHash, verify, X509Certificate } from "node:crypto";
import { errorMessage } from "@vivarium/core/base";
import { Null, OctetString } from "asn1js";
import {
  AlgorithmIdentifier,
  BasicOCSPResponse,
  CertID,
  Certificate,
  OCSPRequest,
  OCSPResponse,
  Request,
  TBSRequest,
} from "pkijs";
import { decode, elementsOf, hasTag, octetsOf } from "./asn1.ts";

/** The certificate whose status is requested. */
export interface OcspQuery {
  readonly certificate: X509Certificate;
  readonly issuer: X509Certificate;
}

export interface OcspStatus {
  readonly isRevoked: boolean;
  /** The time until which the status may be cached, in milliseconds since the Unix epoch. */
  readonly untilMs: number;
}

/** An OCSP response is invalid or gives no status. The message is a sentence without a final period. */
export class OcspError extends Error {
  override readonly name = "OcspError";
}

/** The responder has signed that it does not know the certificate. */
class UnknownCertificateError extends OcspError {
  readonly isUnknownCertificate = true;
}

/** The CertID uses SHA-1 because all responders support it. It only identifies the issuer. */
const SHA1 = "1.3.14.3.2.26";
/** The extended key usage of a delegated responder. */
const OCSP_SIGNING = "1.3.6.1.5.5.7.3.9";
const CLOCK_SKEW_MS = 15 * 60 * 1000;
const SUCCESSFUL = 0;
/** The context-specific tags of CertStatus. */
const CertStatus = { good: 0, revoked: 1 } as const;

/** The accepted signature algorithms and their hashes. Ed25519 has no separate hash. */
const SIGNATURE_HASHES: ReadonlyMap<string, string | null> = new Map([
  ["1.2.840.113549.1.1.11", "sha256"],
  ["1.2.840.113549.1.1.12", "sha384"],
  ["1.2.840.113549.1.1.13", "sha512"],
  ["1.2.840.10045.4.3.2", "sha256"],
  ["1.2.840.10045.4.3.3", "sha384"],
  ["1.2.840.10045.4.3.4", "sha512"],
  ["1.3.101.112", null],
]);

export function encodeOcspRequest(query: OcspQuery): Uint8Array {
  const tbsRequest = new TBSRequest({ requestList: [new Request({ reqCert: certIdOf(query) })] });
  return new Uint8Array(new OCSPRequest({ tbsRequest }).toSchema(true).toBER());
}

function certIdOf(query: OcspQuery): CertID {
  const sha1 = (bytes: Uint8Array) => new OctetString({ valueHex: createHash("sha1").update(bytes).digest() });
  const certificate = new Certificate({ schema: decode(query.certificate.raw) });
  const issuer = new Certificate({ schema: decode(query.issuer.raw) });
  return new CertID({
    hashAlgorithm: new AlgorithmIdentifier({ algorithmId: SHA1, algorithmParams: new Null() }),
    issuerNameHash: sha1(new Uint8Array(certificate.issuer.valueBeforeDecode)),
    issuerKeyHash: sha1(issuer.subjectPublicKeyInfo.subjectPublicKey.valueBlock.valueHexView),
    serialNumber: certificate.serialNumber,
  });
}

/** Verifies a response, and returns the status of the queried certificate. @throws OcspError */
export function verifyOcspResponse(bytes: Uint8Array, query: OcspQuery, nowMs: number): OcspStatus {
  try {
    return statusOf(signedResponse(bytes, query.issuer, nowMs), query, nowMs);
  } catch (error) {
    if (error instanceof OcspError) throw error;
    throw new OcspError(`the OCSP response is malformed: ${errorMessage(error)}`, { cause: error });
  }
}

/** Decodes a response and verifies its signature. */
function signedResponse(bytes: Uint8Array, issuer: X509Certificate, nowMs: number): BasicOCSPResponse {
  const { responseStatus, responseBytes } = new OCSPResponse({ schema: decode(bytes) });
  const status = responseStatus.toBigInt();
  if (status !== BigInt(SUCCESSFUL) || responseBytes === undefined) {
    throw new OcspError(`the OCSP responder returned an error (status ${status})`);
  }
  const schema = decode(octetsOf(responseBytes.response));
  // Certificates are taken from their original bytes, because re-encoding could invalidate their signatures.
  const certs = elementsOf(schema).find((field) => hasTag(field, 0));
  const included = certs === undefined ? [] : elementsOf(elementsOf(certs)[0]);
  const responders = included.map(({ valueBeforeDecodeView }) => new X509Certificate(valueBeforeDecodeView));

  const response = new BasicOCSPResponse({ schema });
  const { algorithmId } = response.signatureAlgorithm;
  const hash = SIGNATURE_HASHES.get(algorithmId);
  if (hash === undefined) {
    throw new OcspError(`the OCSP response has an insecure or unsupported signature algorithm (${algorithmId})`);
  }
  const signers = [issuer, ...responders.filter((responder) => isDelegatedResponder(responder, issuer, nowMs))];
  const signed = response.tbsResponseData.tbsView;
  const signature = response.signature.valueBlock.valueHexView;
  if (!signers.some(({ publicKey }) => verify(hash, signed, publicKey, signature))) {
    throw new OcspError("the OCSP response is not signed by the issuing CA or a delegated responder");
  }
  return response;
}

function isDelegatedResponder(responder: X509Certificate, issuer: X509Certificate, nowMs: number): boolean {
  return (
    responder.keyUsage?.includes(OCSP_SIGNING) === true &&
    responder.checkIssued(issuer) &&
    responder.verify(issuer.publicKey) &&
    Date.parse(responder.validFrom) <= nowMs &&
    Date.parse(responder.validTo) >= nowMs
  );
}

function statusOf({ tbsResponseData }: BasicOCSPResponse, query: OcspQuery, nowMs: number): OcspStatus {
  const expected = certIdOf(query);
  const response = tbsResponseData.responses.find(({ certID }) => certID.isEqual(expected));
  if (response === undefined) throw new OcspError("the OCSP response is for another certificate");
  // A response without nextUpdate expires immediately. Otherwise an attacker could replay it forever.
  const { certStatus, thisUpdate, nextUpdate = thisUpdate } = response;
  const untilMs = nextUpdate.getTime();
  const isCurrent = thisUpdate.getTime() <= nowMs + CLOCK_SKEW_MS && untilMs >= nowMs - CLOCK_SKEW_MS;
  if (!isCurrent) {
    const times = `valid from ${thisUpdate.toISOString()} to ${nextUpdate.toISOString()}, now ${new Date(nowMs).toISOString()}`;
    throw new OcspError(
      `the OCSP response is expired or not yet valid (${times}); check the clocks of this server and the responder`,
    );
  }
  const isRevoked = hasTag(certStatus, CertStatus.revoked);
  if (!isRevoked && !hasTag(certStatus, CertStatus.good)) {
    throw new UnknownCertificateError("the OCSP responder does not know the certificate");
  }
  return { isRevoked, untilMs };
}
