/**
 * One question to an authority, and its answer: is this certificate still good? Only the bytes; `Revocations` sends them.
 *
 * An answer counts when it is about this certificate, is of these days, and is signed by the authority itself or by somebody
 * to whom it has given the right. Source: RFC 6960.
 */
import { createHash, verify, X509Certificate } from "node:crypto";
import { type Der, DerError, oidOf, part, partsOf, readDer, Tag, writeDer } from "./der.ts";

export interface Question {
  readonly certificate: X509Certificate;
  readonly issuer: X509Certificate;
}

export interface Answer {
  readonly isRevoked: boolean;
  /** Until when it may be remembered, in milliseconds since 1970. */
  readonly untilMs: number;
}

/** The answer is of no use. The message is a sentence without its full stop. */
export class OcspError extends Error {
  override readonly name = "OcspError";
}

/** SHA-1 here hides nothing; it is the one that all responders know. */
const SHA1 = Uint8Array.of(0x30, 9, 6, 5, 0x2b, 0x0e, 3, 2, 0x1a, 5, 0);
const SHA1_OID = "1.3.14.3.2.26";
const MAY_SIGN_ANSWERS = "1.3.6.1.5.5.7.3.9";
/** Clocks differ. */
const TOLERANCE_MS = 15 * 60 * 1000;
const STATUS = { enumerated: 0x0a, good: 0x80, revoked: 0xa1 } as const;

/** How answers are signed, by their identifiers; null: the key alone decides. */
const HASHES: ReadonlyMap<string, string | null> = new Map([
  ["1.2.840.113549.1.1.11", "sha256"],
  ["1.2.840.113549.1.1.12", "sha384"],
  ["1.2.840.113549.1.1.13", "sha512"],
  ["1.2.840.10045.4.3.2", "sha256"],
  ["1.2.840.10045.4.3.3", "sha384"],
  ["1.2.840.10045.4.3.4", "sha512"],
  ["1.3.101.112", null],
]);

export function writeQuestion(question: Question): Uint8Array {
  const request = writeDer(Tag.sequence, writeDer(Tag.sequence, SHA1, ...namesOf(question)));
  return writeDer(Tag.sequence, writeDer(Tag.sequence, writeDer(Tag.sequence, request)));
}

/** What names a certificate: the hashes of its issuer's name and key, and its number. */
function namesOf({ certificate, issuer }: Question): Uint8Array[] {
  const sha1 = (bytes: Uint8Array) => writeDer(Tag.octets, createHash("sha1").update(bytes).digest());
  const [serial, , issuerName] = withoutVersion(part(readDer(certificate.raw), 0));
  const key = part(readDer(issuer.publicKey.export({ format: "der", type: "spki" })), 1);
  if (serial === undefined || issuerName === undefined) throw new DerError("it is no certificate");
  // The first byte of a bit string says how many bits do not count.
  return [sha1(issuerName.whole), sha1(key.content.subarray(1)), serial.whole];
}

function withoutVersion(value: Der): Der[] {
  const parts = partsOf(value);
  return parts[0]?.tag === Tag.context0 ? parts.slice(1) : parts;
}

/** @throws OcspError */
export function readAnswer(bytes: Uint8Array, question: Question, nowMs: number): Answer {
  try {
    return judge(bytes, question, nowMs);
  } catch (error) {
    if (error instanceof DerError) throw new OcspError(`the answer cannot be read: ${error.message}`);
    throw error;
  }
}

function judge(bytes: Uint8Array, question: Question, nowMs: number): Answer {
  const [status, body] = partsOf(readDer(bytes));
  if (status?.tag !== STATUS.enumerated || status.content[0] !== 0 || body === undefined) {
    throw new OcspError(`the responder refuses to answer (status ${status?.content[0]})`);
  }
  const basic = readDer(part(part(body, 0), 1).content);
  checkSignature(basic, question.issuer, nowMs);
  const asked = namesOf(question).map((name) => Buffer.from(name));
  const responses = withoutVersion(part(basic, 0))[2];
  for (const response of responses === undefined ? [] : partsOf(responses)) {
    const [id, state, thisUpdate, nextUpdate] = partsOf(response);
    if (id === undefined || state === undefined || thisUpdate === undefined) throw new DerError("a value is missing");
    const [algorithm, ...names] = partsOf(id);
    if (algorithm === undefined || oidOf(part(algorithm, 0)) !== SHA1_OID) continue;
    if (!asked.every((name, index) => name.equals(names[index]?.whole ?? Buffer.alloc(0)))) continue;
    // An answer without an end holds for its own moment: otherwise whoever has kept one could play it for ever.
    const untilMs = timeOf(nextUpdate?.tag === Tag.context0 ? part(nextUpdate, 0) : thisUpdate);
    if (timeOf(thisUpdate) > nowMs + TOLERANCE_MS || untilMs < nowMs - TOLERANCE_MS) {
      throw new OcspError("the answer is not of these days");
    }
    if (state.tag !== STATUS.good && state.tag !== STATUS.revoked) {
      throw new OcspError("the responder does not know the certificate");
    }
    return { isRevoked: state.tag === STATUS.revoked, untilMs };
  }
  throw new OcspError("the answer is about another certificate");
}

function checkSignature(basic: Der, issuer: X509Certificate, nowMs: number): void {
  const [data, algorithm, signature, certificates] = partsOf(basic);
  if (data === undefined || algorithm === undefined || signature === undefined)
    throw new DerError("a value is missing");
  const hash = HASHES.get(oidOf(part(algorithm, 0)));
  if (hash === undefined) throw new OcspError("the answer is signed in a way that is not safe, or not known");
  const helpers =
    certificates === undefined ? [] : partsOf(part(certificates, 0)).map(({ whole }) => certificateIn(whole));
  const maySign = (helper: X509Certificate): boolean =>
    helper.keyUsage?.includes(MAY_SIGN_ANSWERS) === true &&
    helper.checkIssued(issuer) &&
    helper.verify(issuer.publicKey) &&
    Date.parse(helper.validFrom) <= nowMs &&
    Date.parse(helper.validTo) >= nowMs;
  const signers = [issuer, ...helpers.filter(maySign)];
  const isSigned = signers.some(({ publicKey }) => verify(hash, data.whole, publicKey, signature.content.subarray(1)));
  if (!isSigned) throw new OcspError("the answer is not signed by the certificate's authority");
}

function certificateIn(bytes: Uint8Array): X509Certificate {
  try {
    return new X509Certificate(bytes);
  } catch {
    throw new DerError("a certificate is damaged");
  }
}

/** "20261224190000Z" */
function timeOf({ content }: Der): number {
  const text = Buffer.from(content).toString("latin1");
  const iso = text.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(?:\.\d+)?Z$/, "$1-$2-$3T$4:$5:$6Z");
  const timeMs = Date.parse(iso);
  if (Number.isNaN(timeMs)) throw new DerError("a time is missing");
  return timeMs;
}
