/**
 * Asks authorities by OCSP whether certificates are still good, and remembers the answers for a while. Who cannot be asked
 * about is not trusted: otherwise it would be enough to keep the authority from answering. As in Java, the certificate of the
 * other end and those between it and the trust store are asked about.
 */

import type { X509Certificate } from "node:crypto";
import { errorMessage } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { Chain } from "./client-certificate.ts";
import { type Answer, OcspError, type Question, readAnswer, writeQuestion } from "./ocsp.ts";

export interface RevocationsOptions {
  /** Whom to ask; undefined: whom each certificate names. */
  readonly responderUrl: string | undefined;
  readonly clock: Pick<Clock, "wallMs">;
  /** The certificates of the trust store, as it is now. */
  trusted(): readonly X509Certificate[];
}

/** A handshake waits for it. */
const PATIENCE_MS = 4_000;
const MAX_ANSWER_BYTES = 64 * 1024;
/** A certificate that is withdrawn is noticed after so long at the latest, whatever the authority allows. */
const REMEMBERED_MS = 5 * 60 * 1000;
const MAX_REMEMBERED = 10_000;
/** No chain is longer that anybody makes. */
const MAX_CHAIN = 8;

interface Remembered {
  untilMs: number;
  readonly isRevoked: Promise<boolean>;
}

export class Revocations {
  readonly #options: RevocationsOptions;
  /** By the certificate's fingerprint, the oldest first. */
  readonly #known = new Map<string, Remembered>();

  constructor(options: RevocationsOptions) {
    this.#options = options;
  }

  /** Why the certificate is not to be trusted; null when it is. */
  async problemOf([leaf, ...shown]: Chain): Promise<string | null> {
    try {
      const trusted = this.#options.trusted();
      const isTrusted = (one: X509Certificate) =>
        isIssuedBy(one, one) || trusted.some(({ fingerprint256 }) => fingerprint256 === one.fingerprint256);
      let certificate = leaf;
      for (let length = 0; !isTrusted(certificate); length++) {
        if (length === MAX_CHAIN) throw new OcspError(`its chain has more than ${MAX_CHAIN} certificates`);
        const issuer = issuerOf(certificate, [...trusted, ...shown]);
        if (await this.#isRevoked({ certificate, issuer }))
          return `its certificate was revoked (${certificate.subject})`;
        certificate = issuer;
      }
      return null;
    } catch (error) {
      const reason = errorMessage(error);
      return `nobody could say by OCSP whether its certificate was revoked: ${reason}`;
    }
  }

  #isRevoked(question: Question): Promise<boolean> {
    const { fingerprint256: name } = question.certificate;
    const known = this.#known.get(name);
    if (known !== undefined && known.untilMs > this.#options.clock.wallMs()) return known.isRevoked;
    this.#known.delete(name);
    const [oldest] = this.#known.keys();
    if (oldest !== undefined && this.#known.size >= MAX_REMEMBERED) this.#known.delete(oldest);
    const answer = this.#ask(question);
    // Who else wants to know meanwhile waits for the same answer.
    const asked: Remembered = { untilMs: Number.POSITIVE_INFINITY, isRevoked: answer.then((one) => one.isRevoked) };
    this.#known.set(name, asked);
    answer.then(
      ({ untilMs }) => (asked.untilMs = Math.min(untilMs, this.#options.clock.wallMs() + REMEMBERED_MS)),
      () => (asked.untilMs = 0),
    );
    return asked.isRevoked;
  }

  async #ask(question: Question): Promise<Answer> {
    const { clock, responderUrl } = this.#options;
    const url = responderUrl ?? responderIn(question.certificate);
    return readAnswer(await post(url, writeQuestion(question)), question, clock.wallMs());
  }
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function issuerOf(certificate: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate {
  const issuer = candidates.find((one) => isIssuedBy(certificate, one));
  if (issuer === undefined) throw new OcspError(`the certificate of ${certificate.issuer} is missing`);
  return issuer;
}

function responderIn({ infoAccess }: X509Certificate): string {
  const url = /^OCSP - URI:"?(https?:[^\s"]+)/m.exec(infoAccess ?? "")?.[1];
  if (url === undefined) throw new OcspError("it names no responder; write ssl.ocsp.responderUrl");
  return url;
}

async function post(url: string, question: Uint8Array): Promise<Uint8Array> {
  const headers = { "content-type": "application/ocsp-request" };
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const response = await fetch(url, { method: "POST", body: question, headers, signal, redirect: "error" }).catch(
    (error: Error) => {
      throw new OcspError(`${url} does not answer (${(error.cause instanceof Error ? error.cause : error).message})`);
    },
  );
  if (!response.ok || response.body === null) throw new OcspError(`${url} answers with status ${response.status}`);
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of response.body) {
    size += chunk.length;
    if (size > MAX_ANSWER_BYTES) throw new OcspError(`${url} does not end its answer`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
