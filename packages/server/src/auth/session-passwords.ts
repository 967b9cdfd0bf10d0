import { createHmac, timingSafeEqual } from "node:crypto";
import { readFile } from "node:fs/promises";
import { PASSWORD_BYTES, sessionPassword } from "@vivarium/core/protocol";
import { ConfigError, type ServerConfig } from "../config/index.ts";

/** The shortest secret, in characters: the output length of HMAC-SHA-256. */
const MIN_SECRET_LENGTH = 32;

type Derivation = (sessionId: bigint) => Uint8Array;

/** A secret that a server has generated, or has received from its leader. */
export interface GeneratedSecret {
  readonly secret: string;
  /**
   * Whether every server that may serve these sessions has the secret. If false, the secret is used only to verify
   * passwords that were issued earlier.
   */
  readonly isCurrent: boolean;
}

/** The status that monitoring and `vivarium doctor` report. It does not reveal the secret. */
export interface SessionPasswordStatus {
  /** Whether passwords that can be computed from the session ID are accepted. */
  readonly acceptsComputed: boolean;
  /** Whether clients receive passwords that are derived from the secret. */
  readonly issuesSecret: boolean;
  /** A 31-bit fingerprint by which the secrets of two members can be compared; 0 if there is no secret in use. */
  readonly secretId: number;
}

/**
 * Issues and verifies session passwords. A client that knows a session's password can take over the session and its
 * locks. Apache ZooKeeper computes the password from the session ID, which any client can do too. With a secret shared
 * by the servers of an ensemble, only those servers can compute it.
 *
 * To migrate a running ensemble, change `session.passwords` in this order: computed, both, secret.
 */
export class SessionPasswords {
  readonly #mode: ServerConfig["sessionPasswords"];
  /** From `session.secretFile`. It takes precedence over a generated secret. */
  readonly #configuredSecret: string | undefined;
  #issuingDerivation: Derivation = sessionPassword;
  #acceptedDerivations: readonly Derivation[] = [];
  #secretId = 0;

  private constructor(mode: ServerConfig["sessionPasswords"], configured: string | undefined) {
    this.#mode = mode;
    this.#configuredSecret = configured;
    this.useGenerated(null);
  }

  /** @throws ConfigError if `session.secretFile` cannot be read or is too short */
  static async open({ sessionSecretFile, sessionPasswords, file }: ServerConfig): Promise<SessionPasswords> {
    if (sessionSecretFile === undefined) return new SessionPasswords(sessionPasswords, undefined);
    const secret = await readFile(sessionSecretFile, "utf8").catch((error: Error) => error);
    if (typeof secret !== "string" || secret.trim().length < MIN_SECRET_LENGTH) {
      const message =
        typeof secret === "string"
          ? `${sessionSecretFile} has fewer than ${MIN_SECRET_LENGTH} characters`
          : secret.message;
      const hint = `Write openssl rand -hex 32 > ${sessionSecretFile}, and copy the file to every server.`;
      throw new ConfigError([{ file, line: undefined, key: "session.secretFile", message, hint }]);
    }
    return new SessionPasswords(sessionPasswords, secret.trim());
  }

  /** Replaces the generated secret. Passwords derived from it are always accepted, so that its sessions survive. */
  useGenerated(generated: GeneratedSecret | null): void {
    const secret = this.#configuredSecret ?? (generated?.isCurrent ? generated.secret : undefined);
    const mode = secret === undefined ? "computed" : this.#mode;
    const secretDerivations = [this.#configuredSecret, generated?.secret]
      .filter((candidate) => candidate !== undefined)
      .map(derivationFrom);
    this.#issuingDerivation = secret === undefined || mode === "computed" ? sessionPassword : derivationFrom(secret);
    this.#acceptedDerivations = mode === "secret" ? secretDerivations : [...secretDerivations, sessionPassword];
    this.#secretId = secret === undefined ? 0 : fingerprintOf(secret);
  }

  get status(): SessionPasswordStatus {
    return {
      acceptsComputed: this.#acceptedDerivations.includes(sessionPassword),
      issuesSecret: this.#issuingDerivation !== sessionPassword,
      secretId: this.#secretId,
    };
  }

  /** The password to give to the client of this session. */
  of(sessionId: bigint): Uint8Array {
    return this.#issuingDerivation(sessionId);
  }

  verify(sessionId: bigint, password: Uint8Array | null): boolean {
    if (sessionId === 0n || password?.length !== PASSWORD_BYTES) return false;
    return this.#acceptedDerivations.some((derive) => timingSafeEqual(derive(sessionId), password));
  }
}

function derivationFrom(secret: string): Derivation {
  return (sessionId) => {
    const id = Buffer.alloc(8);
    id.writeBigInt64BE(sessionId);
    return createHmac("sha256", secret).update(id).digest().subarray(0, PASSWORD_BYTES);
  };
}

/**
 * Returns a nonzero 31-bit fingerprint of the secret. The HMAC input is longer than a session ID, so the fingerprint
 * cannot reveal part of a password.
 */
function fingerprintOf(secret: string): number {
  return createHmac("sha256", secret).update("session secret fingerprint").digest().readUInt32BE() >>> 1 || 1;
}
