import { createPrivateKey, type KeyObject, sign, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import { contentsOf, decode, elementsOf } from "../asn1.ts";
import { Tag, writeDer } from "./der.ts";
import { readTestdata } from "./testdata.ts";

const TIME = 0x18;
const DAY_MS = 86_400_000;
const key = createPrivateKey(readTestdata("ocsp/ca.pem"));
const badSerial = Buffer.from(new X509Certificate(readTestdata("ocsp/bad.pem")).serialNumber, "hex");
const ECDSA_SHA256 = Uint8Array.of(0x30, 10, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2);
const ECDSA_SHA1 = Uint8Array.of(0x30, 9, 6, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 1);
const BASIC = Uint8Array.of(6, 9, 0x2b, 6, 1, 5, 5, 7, 0x30, 1, 1);

const timeAt = (ms: number) =>
  writeDer(TIME, Buffer.from(new Date(ms).toISOString().replace(/\.\d+|[-:T]/g, ""), "latin1"));

export interface ResponseOptions {
  readonly nowMs?: number;
  readonly hasNextUpdate?: boolean;
  /** Default: the key of the CA, and no certificate. */
  readonly signer?: { readonly key: KeyObject; readonly certificate?: X509Certificate };
  readonly isUnknown?: boolean;
  readonly isRevoked?: boolean;
  readonly signsWithSha1?: boolean;
}

export function responseFor(ocspRequest: Uint8Array, options: ResponseOptions = {}): Uint8Array {
  const { nowMs: now = Date.now(), hasNextUpdate = true, signer, isUnknown = false, signsWithSha1 = false } = options;
  // The CertID is the first element of OCSPRequest, TBSRequest, requestList and Request.
  let id = decode(ocspRequest);
  for (let depth = 0; depth < 4; depth++) id = elementsOf(id)[0] ?? id;
  const serial = elementsOf(id)[3];
  const isBad = options.isRevoked ?? (serial !== undefined && badSerial.equals(contentsOf(serial)));
  const end = hasNextUpdate ? [writeDer(Tag.context0, timeAt(now + DAY_MS))] : [];
  const state = isBad ? writeDer(0xa1, timeAt(now - DAY_MS)) : writeDer(isUnknown ? 0x82 : 0x80);
  const singleResponse = writeDer(Tag.sequence, id.valueBeforeDecodeView, state, timeAt(now), ...end);
  const responderId = writeDer(0xa2, writeDer(Tag.octets));
  const data = writeDer(Tag.sequence, responderId, timeAt(now), writeDer(Tag.sequence, singleResponse));
  const [hash, algorithm] = signsWithSha1 ? ["sha1", ECDSA_SHA1] : ["sha256", ECDSA_SHA256];
  const signature = writeDer(3, Uint8Array.of(0), sign(hash, data, signer?.key ?? key));
  const certificates = signer?.certificate
    ? [writeDer(Tag.context0, writeDer(Tag.sequence, signer.certificate.raw))]
    : [];
  const basic = writeDer(Tag.octets, writeDer(Tag.sequence, data, algorithm, signature, ...certificates));
  return writeDer(
    Tag.sequence,
    writeDer(0x0a, Uint8Array.of(0)),
    writeDer(Tag.context0, writeDer(Tag.sequence, BASIC, basic)),
  );
}

/**
 * An OCSP responder for tests. It signs with the key in `testdata/ocsp/ca.pem`, and reports `bad.pem` as revoked and
 * all other certificates as good.
 */
export class OcspResponder {
  requestCount = 0;
  onRequest: () => void = () => {};
  respond: (ocspRequest: Uint8Array, response: ServerResponse) => void = (ocspRequest, response) =>
    void response.end(responseFor(ocspRequest));
  readonly #server: Server;

  private constructor() {
    this.#server = createServer(async (request, response) => {
      this.requestCount++;
      this.onRequest();
      this.respond(Buffer.concat(await request.toArray()), response);
    });
  }

  static async start(): Promise<OcspResponder> {
    const responder = new OcspResponder();
    await once(responder.#server.listen(0, "127.0.0.1"), "listening");
    return responder;
  }

  get url(): string {
    const address = this.#server.address();
    return `http://127.0.0.1:${typeof address === "object" ? address?.port : 0}/`;
  }

  async stop(): Promise<void> {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
