/**
 * Who a client is: what auth packets and SASL tokens prove, and that nobody is served who has to prove something first and
 * has not. Neither queues behind other requests; what follows an auth packet waits until it is known what that proves.
 * @see AuthenticationHelper, ZooKeeperServer.processSasl
 *
 *   TLS: certificate ───► AuthProvider ────────────────► ids ─┐
 *   auth: scheme, data ─► AuthProvider ────────────────► ids ─┼─► connection.authInfo
 *   sasl: token ─► SaslLogins ─► token ─► ... ─► user ─► ids ─┘
 */

import { errorMessage } from "@vivarium/core/base";
import { buffer, encode, int, number, ProtocolError, type Reader, record } from "@vivarium/core/jute";
import {
  AuthPacket,
  ErrorCode,
  type Id,
  MAX_IDENTITIES,
  MAX_IDENTITIES_BYTES,
  SaslToken,
} from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import { SaslError } from "@vivarium/core/sasl";
import { ProofEnds, type ServerAuth } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import type { ClientConnection } from "../connections/client-connection.ts";
import { Reason } from "../connections/reading.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import { requiredSchemes } from "../service/required-authentication.ts";
import { type AuthContext, bytesOfIds, type Proof, withIds } from "../tree/index.ts";

export interface IdentificationOptions {
  readonly auth: ServerAuth;
  readonly config: ServerConfig;
  readonly stats: ServerStats;
  readonly clock: Clock;
  /** The data of a node; undefined where there is none. */
  dataOf(path: string): Uint8Array | null | undefined;
  /** Goes on with what the connection has sent. */
  resume(connection: ClientConnection): void;
  warn(message: string, fields: Record<string, unknown>): void;
}

/** A whole reply with an error and, unlike others, a body: Java clients read a token from every answer to a token. */
const RefusedToken = record({ size: int, xid: int, zxid: number, err: int, token: buffer });
const REFUSED_TOKEN_BYTES = 20;
const TOO_MANY = `a connection may have ${MAX_IDENTITIES} identities, of ${MAX_IDENTITIES_BYTES} bytes together`;

interface AskedAuth {
  readonly connection: ClientConnection;
  readonly xid: number;
  readonly scheme: string | null;
}

export class Identification {
  readonly #options: IdentificationOptions;
  /** Schemes of which a connection must have proven one before it may ask for anything; null: none needed. */
  readonly #enforced: ReadonlySet<string> | null;
  readonly #ends: ProofEnds<ClientConnection>;

  constructor(options: IdentificationOptions) {
    this.#options = options;
    this.#enforced = requiredSchemes(options.config);
    const over = (connection: ClientConnection) => connection.close("what it had proven of itself has ended");
    this.#ends = new ProofEnds({ clock: options.clock, over });
  }

  /** The connection is over. */
  forget(connection: ClientConnection): void {
    this.#ends.forget(connection);
    this.#options.auth.sasl?.forget(connection);
  }

  /** Whether a connection still has to prove who it is; then its request is refused, and it is closed. */
  refuses(connection: ClientConnection, xid: number): boolean {
    const enforced = this.#enforced;
    if (enforced === null || connection.authInfo.some(({ scheme }) => enforced.has(scheme ?? ""))) return false;
    connection.outlet.reply({ xid, zxid: 0, err: ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH });
    this.#options.warn("a client did not authenticate as this server requires", {
      client: connection.describe(),
      schemes: [...enforced].join(", "),
    });
    connection.close("authentication required");
    return true;
  }

  /** Who has shown a certificate is known by it before he asks for anything; false: it is nobody's, and he is sent away. */
  recognise(connection: ClientConnection): boolean {
    const certificate = connection.socket.security?.certificate;
    if (!certificate) return true;
    const { sslAuthProvider: scheme } = this.#options.config;
    const ids = this.#options.auth.registry.authenticate(scheme, new Uint8Array(0), this.#contextOf(connection));
    if (ids !== undefined && this.#add(connection, ids)) return true;
    this.#failed(connection, `a certificate makes no id of the scheme ${scheme}`, certificate.subject);
    return false;
  }

  auth(connection: ClientConnection, xid: number, reader: Reader): void {
    const sizeBytes = reader.remaining;
    const { authMaxPacketBytes } = this.#options.config;
    if (sizeBytes > authMaxPacketBytes) {
      connection.outlet.reply({ xid, zxid: 0, err: ErrorCode.AUTHFAILED });
      const reason = `it has ${sizeBytes} bytes, and auth.maxPacketBytes is ${authMaxPacketBytes}`;
      return this.#failed(connection, "refused an auth packet that is too large", reason);
    }
    const { scheme, auth } = AuthPacket.read(reader);
    if (this.#options.auth.registry.shouldDisconnect(scheme, auth)) {
      this.#options.warn("a client looks for another ensemble than this one", { client: connection.describe() });
      return connection.close("this is not the ensemble that it looks for");
    }
    const context = this.#contextOf(connection);
    const proof = this.#options.auth.registry.authenticateAsync(scheme, auth, context);
    if (proof !== undefined) return void this.#await(proof, { connection, xid, scheme });
    const ids = this.#options.auth.registry.authenticate(scheme, auth, context);
    this.#answerAuth({ connection, xid, scheme }, ids && { ids });
  }

  /** No longer than the session lasts: a client that is not read shows no life. */
  async #await(proof: Promise<Proof | undefined>, asked: AskedAuth): Promise<void> {
    const { connection } = asked;
    const { reading } = connection.intake;
    reading.stop(Reason.proof);
    let reason: string | undefined;
    const proven = await proof.catch((error: unknown) => {
      reason = errorMessage(error);
      return undefined;
    });
    if (connection.state !== "open") return;
    this.#answerAuth(asked, proven, reason);
    reading.lift(Reason.proof);
    this.#options.resume(connection);
    reading.goOn();
  }

  #answerAuth({ connection, xid, scheme }: AskedAuth, proof: Proof | undefined, reason?: string): void {
    const isTaken = proof !== undefined && this.#add(connection, proof.ids);
    connection.outlet.reply({ xid, zxid: 0, err: isTaken ? ErrorCode.OK : ErrorCode.AUTHFAILED });
    if (isTaken) return this.#ends.proven(connection, proof);
    // The log is throttled by message, so nothing that a stranger has made up may stand in one.
    if (this.#options.auth.registry.provider(scheme ?? "") === undefined) {
      return this.#failed(connection, "authentication failed", `there is no scheme ${scheme?.slice(0, 64)}`);
    }
    this.#failed(connection, `authentication failed for scheme ${scheme}`, proof === undefined ? reason : TOO_MANY);
  }

  /** False: they would be too many. Anybody can make up digests, and a leader hangs up on a follower that sends it more. */
  #add(connection: ClientConnection, ids: readonly Id[]): boolean {
    const all = withIds(connection.authInfo, ids);
    if (all.length > MAX_IDENTITIES || bytesOfIds(all) > MAX_IDENTITIES_BYTES) return false;
    connection.authInfo = all;
    return true;
  }

  sasl(connection: ClientConnection, xid: number, reader: Reader): void {
    const { token } = SaslToken.read(reader);
    if (token === null) throw new ProtocolError("a SASL request without a token");
    const { sasl } = this.#options.auth;
    // Nobody can log in here: the client is told so by a null token, and may go on without.
    if (sasl === undefined) return answer(connection, xid, null);
    try {
      const { token: next, ids } = sasl.respond(connection, token);
      connection.memory.saslBytes = ids.length > 0 ? 0 : Math.max(connection.memory.saslBytes, saslStateBytes(token));
      if (!this.#add(connection, ids)) throw new SaslError(TOO_MANY);
      answer(connection, xid, next);
    } catch (error) {
      if (!(error instanceof SaslError)) throw error;
      this.#refuseToken(connection, xid, error.message);
    }
  }

  #refuseToken(connection: ClientConnection, xid: number, reason: string): void {
    const isRequired = this.#enforced?.has("sasl") === true;
    if (this.#options.config.saslFailuresAllowed && !isRequired) {
      this.#options.warn("a SASL login failed, and its client goes on as a stranger (allowSaslFailedClients)", {
        client: connection.describe(),
        reason,
      });
      return answer(connection, xid, null);
    }
    const err = isRequired ? ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH : ErrorCode.AUTHFAILED;
    connection.outlet.send(encode(RefusedToken, { size: REFUSED_TOKEN_BYTES, xid, zxid: 0, err, token: null }));
    this.#failed(connection, "a SASL login failed", reason);
  }

  #contextOf({ socket }: ClientConnection): AuthContext {
    const { dataOf } = this.#options;
    return { remoteAddress: socket.remoteAddress, certificate: socket.security?.certificate ?? null, dataOf };
  }

  #failed(connection: ClientConnection, message: string, reason?: string): void {
    this.#options.stats.authFailed++;
    this.#options.warn(message, { client: connection.describe(), ...(reason === undefined ? {} : { reason }) });
    connection.close("authentication failed");
  }
}

/** An unfinished exchange keeps its state, and may keep a token both as text and parsed. */
function saslStateBytes(token: Uint8Array): number {
  return 4096 + 4 * token.length;
}

function answer(connection: ClientConnection, xid: number, token: Uint8Array | null): void {
  const at = connection.outlet.beginReply();
  SaslToken.write(connection.outlet.out, { token });
  connection.outlet.finishReply(at, xid, 0, ErrorCode.OK);
}
