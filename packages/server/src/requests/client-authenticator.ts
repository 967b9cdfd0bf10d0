import { errorMessage } from "@vivarium/core/base";
import { type BorrowedReader, encode, ProtocolError } from "@vivarium/core/jute";
import {
  AuthPacket,
  ErrorCode,
  type Id,
  MAX_IDENTITIES,
  MAX_IDENTITIES_BYTES,
  SaslToken,
} from "@vivarium/core/protocol";
import { SaslError } from "@vivarium/core/sasl";
import { type CredentialExpiry, requiredSchemes, type ServerAuth } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import { type ClientConnection, PauseReason } from "../connections/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import { type AuthContext, type AuthResult, bytesOfIds, withIds } from "../tree/index.ts";

export interface ClientAuthenticatorOptions {
  readonly auth: ServerAuth;
  readonly config: ServerConfig;
  readonly stats: ServerStats;
  /** Outlives the term, as a connection may. */
  readonly credentialExpiry: Pick<CredentialExpiry<ClientConnection>, "track">;
  /** The data of a node; undefined if the node does not exist. */
  dataOf(path: string): Uint8Array | null | undefined;
  /** Continues processing the connection's input. */
  unpause(connection: ClientConnection): void;
  warn(message: string, fields: Record<string, unknown>): void;
}

/** Bounds the work that one packet of an unauthenticated client causes. It is twice the size of the largest token. */
const MAX_AUTH_PACKET_BYTES = 128 * 1024;

const TOO_MANY_IDENTITIES = `a connection may have at most ${MAX_IDENTITIES} identities, of ${MAX_IDENTITIES_BYTES} bytes in total`;

interface AuthRequest {
  readonly connection: ClientConnection;
  readonly xid: number;
  readonly scheme: string | null;
}

/**
 * Authenticates clients by certificate, auth packet or SASL, and enforces required authentication. Auth and SASL
 * packets do not queue behind other requests, unless `Admission` holds them back. Requests after an auth packet wait
 * until it has been verified.
 *
 *   TLS: certificate ───► AuthProvider ────────────────► ids ─┐
 *   auth: scheme, data ─► AuthProvider ────────────────► ids ─┼─► connection.authInfo
 *   sasl: token ─► SaslLogins ─► token ─► ... ─► user ─► ids ─┘
 *
 * @see AuthenticationHelper, ZooKeeperServer.processSasl
 */
export class ClientAuthenticator {
  readonly #options: ClientAuthenticatorOptions;
  /**
   * A connection must authenticate with one of these schemes before its requests are served; null if that is not
   * required.
   */
  readonly #enforcedSchemes: ReadonlySet<string> | null;

  constructor(options: ClientAuthenticatorOptions) {
    this.#options = options;
    this.#enforcedSchemes = requiredSchemes(options.config);
  }

  /** Releases the authentication state of a closed connection. */
  forget(connection: ClientConnection): void {
    this.#options.auth.sasl?.forget(connection);
  }

  /** Refuses the request and closes the connection if required authentication is missing. Returns whether it did. */
  refuseIfUnauthenticated(connection: ClientConnection, xid: number): boolean {
    const enforced = this.#enforcedSchemes;
    if (enforced === null || connection.authInfo.some(({ scheme }) => enforced.has(scheme ?? ""))) return false;
    connection.sendBuffer.reply({ xid, zxid: 0, err: ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH });
    this.#options.warn("a client did not authenticate as this server requires", {
      client: connection.describe(),
      schemes: [...enforced].join(", "),
    });
    connection.close("authentication required");
    return true;
  }

  /**
   * Authenticates a client by its TLS certificate, if it has one. Closes the connection and returns false if the
   * certificate yields no identity.
   */
  authenticateCertificate(connection: ClientConnection): boolean {
    const certificate = connection.socket.security?.certificate;
    if (!certificate) return true;
    const { sslAuthProvider: scheme } = this.#options.config;
    const ids = this.#options.auth.registry.authenticate(scheme, new Uint8Array(0), this.#contextOf(connection));
    if (ids !== undefined && this.#addIdentities(connection, ids)) return true;
    this.#failAuthentication(
      connection,
      `the client certificate yields no identity for the scheme ${scheme}`,
      certificate.subject,
    );
    return false;
  }

  auth(connection: ClientConnection, xid: number, reader: BorrowedReader): void {
    const sizeBytes = reader.remaining;
    if (sizeBytes > MAX_AUTH_PACKET_BYTES) {
      connection.sendBuffer.reply({ xid, zxid: 0, err: ErrorCode.AUTHFAILED });
      const reason = `the packet has ${sizeBytes} bytes, but the limit is ${MAX_AUTH_PACKET_BYTES}`;
      return this.#failAuthentication(connection, "refused an auth packet that is too large", reason);
    }
    const { scheme, auth } = AuthPacket.read(reader);
    const nameCheck = this.#options.auth.registry.checkEnsembleName(scheme, auth);
    if (nameCheck !== undefined) this.#options.stats.ensembleAuth[nameCheck]++;
    if (this.#options.auth.registry.shouldDisconnect(scheme, auth)) {
      this.#options.warn("refused a client that expects a different ensemble name", { client: connection.describe() });
      return connection.close("the client expects a different ensemble name");
    }
    const context = this.#contextOf(connection);
    const authentication = this.#options.auth.registry.authenticateAsync(scheme, auth, context);
    if (authentication !== undefined)
      return void this.#awaitAuthentication(authentication, { connection, xid, scheme });
    const ids = this.#options.auth.registry.authenticate(scheme, auth, context);
    this.#answerAuth({ connection, xid, scheme }, ids && { ids });
  }

  /**
   * Pauses the connection until asynchronous authentication finishes. The session timeout bounds the wait, because
   * pings are not read meanwhile.
   */
  async #awaitAuthentication(authentication: Promise<AuthResult | undefined>, request: AuthRequest): Promise<void> {
    const { connection } = request;
    const { readControl } = connection.receiveBuffer;
    readControl.pause(PauseReason.auth);
    let reason: string | undefined;
    const result = await authentication.catch((error: unknown) => {
      reason = errorMessage(error);
      return undefined;
    });
    if (connection.state !== "open") return;
    this.#answerAuth(request, result, reason);
    readControl.clear(PauseReason.auth);
    this.#options.unpause(connection);
    readControl.unpauseIfClear();
  }

  #answerAuth({ connection, xid, scheme }: AuthRequest, authentication: AuthResult | undefined, reason?: string): void {
    const isAccepted = authentication !== undefined && this.#addIdentities(connection, authentication.ids);
    connection.sendBuffer.reply({ xid, zxid: 0, err: isAccepted ? ErrorCode.OK : ErrorCode.AUTHFAILED });
    if (isAccepted) return this.#options.credentialExpiry.track(connection, authentication);
    // The log is throttled per message, so a message must not contain text chosen by the client.
    if (this.#options.auth.registry.provider(scheme ?? "") === undefined) {
      return this.#failAuthentication(connection, "authentication failed", `unknown scheme ${scheme?.slice(0, 64)}`);
    }
    this.#failAuthentication(
      connection,
      `authentication failed for scheme ${scheme}`,
      authentication === undefined ? reason : TOO_MANY_IDENTITIES,
    );
  }

  /**
   * Adds identities, or returns false if they would exceed the limits. Any client can invent digest identities, and a
   * leader disconnects a follower that forwards too many.
   */
  #addIdentities(connection: ClientConnection, ids: readonly Id[]): boolean {
    const identities = withIds(connection.authInfo, ids);
    if (identities.length > MAX_IDENTITIES || bytesOfIds(identities) > MAX_IDENTITIES_BYTES) return false;
    connection.authInfo = identities;
    return true;
  }

  sasl(connection: ClientConnection, xid: number, reader: BorrowedReader): void {
    const { token } = SaslToken.read(reader);
    if (token === null) throw new ProtocolError("a SASL request without a token");
    const { sasl } = this.#options.auth;
    // SASL is not configured. A null token reports that, and the client may continue unauthenticated.
    if (sasl === undefined) return sendSaslReply(connection, xid, null);
    try {
      const { token: next, ids } = sasl.respond(connection, token);
      connection.memory.saslBytes = ids.length > 0 ? 0 : Math.max(connection.memory.saslBytes, saslStateBytes(token));
      if (!this.#addIdentities(connection, ids)) throw new SaslError(TOO_MANY_IDENTITIES);
      sendSaslReply(connection, xid, next);
    } catch (error) {
      if (!(error instanceof SaslError)) throw error;
      connection.memory.saslBytes = 0;
      this.#refuseToken(connection, xid, error.message);
    }
  }

  #refuseToken(connection: ClientConnection, xid: number, reason: string): void {
    const isRequired = this.#enforcedSchemes?.has("sasl") === true;
    if (this.#options.config.saslFailuresAllowed && !isRequired) {
      this.#options.warn(
        "SASL authentication failed; the client continues without a SASL identity because allowSaslFailedClients=true",
        {
          client: connection.describe(),
          reason,
        },
      );
      return sendSaslReply(connection, xid, null);
    }
    const err = isRequired ? ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH : ErrorCode.AUTHFAILED;
    // Java clients read a token from every SASL response, also from an error.
    connection.sendBuffer.replyWithBody({ xid, zxid: 0, err }, encode(SaslToken, { token: null }));
    this.#failAuthentication(connection, "a SASL login failed", reason);
  }

  #contextOf({ socket }: ClientConnection): AuthContext {
    const { dataOf } = this.#options;
    return { remoteAddress: socket.remoteAddress, certificate: socket.security?.certificate ?? null, dataOf };
  }

  #failAuthentication(connection: ClientConnection, message: string, reason?: string): void {
    this.#options.stats.authFailed++;
    this.#options.warn(message, { client: connection.describe(), ...(reason === undefined ? {} : { reason }) });
    connection.close("authentication failed");
  }
}

/**
 * Estimates the memory of an unfinished SASL exchange: its state, and a token that it may keep both as text and in
 * parsed form.
 */
function saslStateBytes(token: Uint8Array): number {
  return 4096 + 4 * token.length;
}

function sendSaslReply(connection: ClientConnection, xid: number, token: Uint8Array | null): void {
  const at = connection.sendBuffer.beginReply();
  SaslToken.write(connection.sendBuffer.out, { token });
  connection.sendBuffer.finishReply(at, xid, 0, ErrorCode.OK, connection.sendBuffer.latestXidRest);
}
