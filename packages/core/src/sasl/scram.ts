/**
 * SCRAM-SHA-256 (RFC 5802, RFC 7677), without channel binding. The server stores a verifier instead of the password,
 * and the messages reveal neither of them to an eavesdropper.
 *
 *   client: name, nonce  ─►  server: both nonces, salt, iterations  ─►  client: proof  ─►  server: signature
 */
import { timingSafeEqual } from "node:crypto";
import type { Random } from "../runtime/index.ts";
import type { PasswordClientOptions } from "./digest-md5.ts";
import { type SaslClient, SaslError, type SaslServer } from "./exchange.ts";
import type { Account, SaslAccounts } from "./sasl-accounts.ts";
import { hmac, ITERATIONS, MAX_ITERATIONS, saltPassword, sha256 } from "./scram-verifier.ts";

const NONCE_BYTES = 18;
const MAX_BYTES = 4096;

const newNonce = (random: Pick<Random, "bytes">): string => Buffer.from(random.bytes(NONCE_BYTES)).toString("base64");
const xor = (a: Uint8Array, b: Uint8Array): Buffer => Buffer.from(a.map((byte, i) => byte ^ (b[i] as number)));
const isSame = (a: Uint8Array, b: Uint8Array): boolean => a.length === b.length && timingSafeEqual(a, b);
const utf8 = (text: string): Uint8Array => Buffer.from(text, "utf8");

function textOf(token: Uint8Array): string {
  if (token.length > MAX_BYTES)
    throw new SaslError(`a SCRAM token of ${token.length} bytes exceeds the limit of ${MAX_BYTES}`);
  return Buffer.from(token).toString("utf8");
}

/**
 * The client-first message: the GS2 header ("n,," or "y,,", optionally with an authorization ID), the user and the
 * nonce.
 */
const CLIENT_FIRST = /^([ny],(?:a=([^,]*))?,)(n=([^,]+),r=([!-+\--~]+)(?:,.*)?)$/;
const readName = (text: string): string => text.replace(/=2C/g, ",").replace(/=3D/g, "=");
const writeName = (text: string): string => text.replace(/=/g, "=3D").replace(/,/g, "=2C");

/** Whether a client's first token is a SCRAM message. No other mechanism's token starts the same way. */
export function isScram(token: Uint8Array): boolean {
  return /^[nyp][,=]/.test(Buffer.from(token.subarray(0, 2)).toString("latin1"));
}

/** The server's state after it has sent its challenge. */
interface ChallengeState {
  readonly user: string;
  readonly account: Account;
  readonly header: string;
  readonly nonce: string;
  /** The messages so far, which both sides sign. */
  readonly messages: string;
}

export class ScramServer implements SaslServer {
  readonly #accounts: SaslAccounts;
  readonly #random: Pick<Random, "bytes">;
  #challengeState: ChallengeState | undefined;
  #user: string | undefined;

  constructor({ accounts, random }: { accounts: SaslAccounts; random: Pick<Random, "bytes"> }) {
    this.#accounts = accounts;
    this.#random = random;
  }

  get user(): string | undefined {
    return this.#user;
  }

  respond(token: Uint8Array): Uint8Array {
    if (this.#user !== undefined) throw new SaslError("received a SASL token after the exchange completed");
    const text = textOf(token);
    return utf8(
      this.#challengeState === undefined ? this.#createChallenge(text) : this.#verify(text, this.#challengeState),
    );
  }

  #createChallenge(text: string): string {
    const [, header, authorizationId, bare, name, clientNonce] = CLIENT_FIRST.exec(text) ?? [];
    if (header === undefined || name === undefined) throw new SaslError("malformed SCRAM message");
    if (authorizationId !== undefined && authorizationId !== name)
      throw new SaslError("the authorization ID must be the same as the user name");
    const user = readName(name);
    const account = this.#accounts.of(user);
    const nonce = `${clientNonce}${newNonce(this.#random)}`;
    const { salt, iterations } = account.scram;
    const challenge = `r=${nonce},s=${Buffer.from(salt).toString("base64")},i=${iterations}`;
    this.#challengeState = { user, account, header, nonce, messages: `${bare},${challenge}` };
    return challenge;
  }

  #verify(text: string, { user, account, header, nonce, messages }: ChallengeState): string {
    const [, bare, binding, echoedNonce, proof] = /^(c=([^,]+),r=([^,]+)(?:,[^p].*)?),p=([^,]+)$/.exec(text) ?? [];
    if (proof === undefined || echoedNonce !== nonce || binding !== Buffer.from(header).toString("base64")) {
      throw new SaslError("the SCRAM response does not match the challenge");
    }
    const { storedKey, serverKey } = account.scram;
    const authMessage = `${messages},${bare}`;
    const clientProof = Buffer.from(proof, "base64");
    const signature = hmac(storedKey, authMessage);
    const isValid = clientProof.length === signature.length && isSame(sha256(xor(clientProof, signature)), storedKey);
    if (!isValid) throw new SaslError("wrong user or password");
    this.#user = user;
    return `v=${hmac(serverKey, authMessage).toString("base64")}`;
  }
}

export class ScramClient implements SaslClient {
  readonly mechanism = "SCRAM-SHA-256";
  readonly #options: PasswordClientOptions;
  #clientFirst: { nonce: string; bare: string } | undefined;
  #expectedServerFinal: string | undefined;
  #isComplete = false;

  constructor(options: PasswordClientOptions) {
    this.#options = options;
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  respond(token: Uint8Array): Uint8Array | null {
    if (this.#clientFirst === undefined) {
      const nonce = newNonce(this.#options.random);
      const bare = `n=${writeName(this.#options.user)},r=${nonce}`;
      this.#clientFirst = { nonce, bare };
      return utf8(`n,,${bare}`);
    }
    const text = textOf(token);
    if (this.#expectedServerFinal === undefined) return utf8(this.#createProof(text, this.#clientFirst));
    if (text !== this.#expectedServerFinal) throw new SaslError("the server does not know the password");
    this.#isComplete = true;
    return null;
  }

  #createProof(challenge: string, { nonce, bare }: { nonce: string; bare: string }): string {
    const [, combinedNonce = "", salt = "", count] = /^r=([^,]+),s=([^,]+),i=(\d+)/.exec(challenge) ?? [];
    if (count === undefined) {
      throw new SaslError(
        "the server does not support SCRAM-SHA-256; for Apache ZooKeeper, use the mechanism DIGEST-MD5",
      );
    }
    const iterations = Number(count);
    if (!combinedNonce.startsWith(nonce) || iterations > MAX_ITERATIONS) {
      throw new SaslError("the server's SCRAM challenge has the wrong nonce or too many iterations");
    }
    if (iterations < ITERATIONS) {
      throw new SaslError(`the server asks for ${iterations} iterations, which would make the password easy to guess`);
    }
    const salted = saltPassword(this.#options.password, Buffer.from(salt, "base64"), iterations);
    const clientKey = hmac(salted, "Client Key");
    const finalWithoutProof = `c=biws,r=${combinedNonce}`;
    const authMessage = `${bare},${challenge},${finalWithoutProof}`;
    this.#expectedServerFinal = `v=${hmac(hmac(salted, "Server Key"), authMessage).toString("base64")}`;
    return `${finalWithoutProof},p=${xor(clientKey, hmac(sha256(clientKey), authMessage)).toString("base64")}`;
  }
}
