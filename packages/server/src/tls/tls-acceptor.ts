import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from "node:tls";
import { type Clock, type Logger, LogThrottle, preserveClientChains } from "@vivarium/core/runtime";
import { allowsRole } from "./certificate-checks.ts";
import { isSameAuthority } from "./certificate-path.ts";
import { clientCertificateProblem, isValidForClientAuth } from "./client-certificate.ts";
import type { TlsContext } from "./tls-context.ts";

export interface TlsAcceptorOptions {
  /** Returns the current context, which changes when the TLS files are reloaded. */
  readonly context: () => TlsContext;
  readonly requestCert: boolean;
  /** The name of the setting that requires a client certificate, or null if a certificate is optional. */
  readonly requiredBy: string | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Receives the outcome of a handshake. If `error` is set, the callback must destroy `secured`. It must not destroy the TCP
 * socket instead: the callback can run inside OpenSSL, and closing the socket under an active TLS session corrupts memory.
 *
 * Otherwise it must call `verify`, and destroy `secured` if that returns a problem with the client's certificate. The
 * callback makes that call so that it can confine an exception.
 */
type HandshakeCallback = (secured: TLSSocket, error: Error | null, verify: () => string | null) => void;

interface PendingHandshake {
  readonly socket: Socket;
  readonly context: TlsContext;
  readonly allowHalfOpen: boolean;
  readonly callback: HandshakeCallback;
}

/** The longest delay of a timer. Callers enforce the configured handshake timeout by destroying the TCP socket. */
const NO_TIMEOUT_MS = 2 ** 31 - 1;

/**
 * Runs the server side of the TLS handshake on accepted sockets, and verifies client certificates.
 *
 * Node.js verifies client certificates only for the connections of a `tls.Server`, so each socket is injected into a server
 * that never listens. That server's events do not identify the TCP socket, so they are matched by address and port.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  readonly #log: LogThrottle;
  readonly #pending = new Map<string, PendingHandshake>();
  #context: TlsContext;
  /** The wall-clock time at which an intermediate CA in the trust store next becomes valid or expires. */
  #refreshAtMs: number;

  constructor(options: TlsAcceptorOptions) {
    const { requestCert, clock, logger } = options;
    this.#options = options;
    this.#log = new LogThrottle({ logger, clock });
    this.#context = options.context();
    const nowMs = Date.now();
    this.#refreshAtMs = nextValidityChange(this.#context, nowMs);
    this.#server = createServer({
      ...serverOptions(this.#context, nowMs),
      requestCert,
      // `#verify` rejects untrusted certificates, so that the reason can be logged and a certificate can be optional.
      rejectUnauthorized: false,
      handshakeTimeout: NO_TIMEOUT_MS,
    });
    if (requestCert) preserveClientChains(this.#server);
    this.#server.on("secureConnection", (secured) => this.#finish(secured, null));
    this.#server.on("tlsClientError", (error, secured) => this.#finish(secured, error));
  }

  /** Starts the handshake. If the connection closes before it completes, `socket` emits "close" and `callback` is not called. */
  accept(socket: Socket, callback: HandshakeCallback): void {
    const key = connectionKey(socket);
    if (key === null) return void socket.destroy();
    const context = this.#options.context();
    const nowMs = Date.now();
    if (context !== this.#context || nowMs >= this.#refreshAtMs) {
      this.#server.setSecureContext(serverOptions(context, nowMs));
      this.#refreshAtMs = nextValidityChange(context, nowMs);
      this.#context = context;
    }
    const pending = { socket, context, allowHalfOpen: socket.allowHalfOpen, callback };
    this.#pending.set(key, pending);
    socket.once("close", () => {
      if (this.#pending.get(key) === pending) this.#pending.delete(key);
    });
    // The TLS socket inherits this. It then closes if the peer ends its side during the handshake.
    socket.allowHalfOpen = false;
    this.#server.emit("connection", socket);
  }

  #finish(secured: TLSSocket, handshakeError: NodeJS.ErrnoException | null): void {
    // After the handshake, Node.js reports a corrupt record but leaves the socket open.
    secured.on("error", () => secured.destroy());
    const key = connectionKey(secured);
    const pending = key === null ? undefined : this.#pending.get(key);
    if (key === null || pending === undefined || pending.socket.destroyed) {
      // The connection is gone and has no address, but a TLS alert from the peer still helps the operator.
      if (handshakeError?.code?.startsWith("ERR_SSL_")) {
        this.#log.warn("a TLS handshake failed, and the peer reset the connection", {
          problem: handshakeError.message.trim(),
        });
      }
      return void secured.destroy();
    }
    this.#pending.delete(key);
    secured.allowHalfOpen = pending.allowHalfOpen;
    pending.callback(secured, handshakeError, () => this.#verify(secured, pending.context));
  }

  #verify(secured: TLSSocket, { trusted, options }: TlsContext): string | null {
    const { requestCert, requiredBy } = this.#options;
    if (!requestCert) return null;
    // A CRL can only be checked against the issuer, so with CRLs a certificate is never trusted without its chain.
    const pinned = options.crl === undefined ? trusted : [];
    return clientCertificateProblem(secured, { requiredBy, pinned });
  }
}

/** Identifies a TCP connection by its two endpoints. Returns null if it has been closed or reset. */
function connectionKey({ remoteAddress, remotePort, localAddress, localPort }: Socket): string | null {
  return remoteAddress === undefined ? null : `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}

/**
 * Builds the options of the `tls.Server` so that, as in Java, every certificate in the trust store is a trust anchor.
 * `tls.Server` ignores `allowPartialTrustChain`, so intermediate CAs are marked as trusted here, and
 * `clientCertificateProblem` handles trusted leaf certificates.
 *
 * OpenSSL does not check the validity period or purpose of a marked CA, so only a CA that passes those checks is
 * marked.
 */
function serverOptions({ options, trusted }: TlsContext, nowMs: number): SecureContextOptions {
  // Of two certificates of one CA, OpenSSL tries only one, and which one depends on their order and on the platform.
  const forClients = trusted.filter((certificate) => allowsRole(certificate, "client"));
  const usable = trusted.filter(
    (certificate) =>
      forClients.includes(certificate) || !forClients.some((other) => isSameAuthority(other, certificate)),
  );
  const ca = usable.map((certificate) => {
    return isIntermediate(certificate) && isValidForClientAuth(certificate, nowMs)
      ? asTrustAnchor(certificate)
      : certificate.toString();
  });
  return { ...options, ...(ca.length > 0 && { ca }), honorCipherOrder: false };
}

const isIntermediate = (certificate: X509Certificate): boolean =>
  certificate.ca && !certificate.checkIssued(certificate);

function nextValidityChange({ trusted }: TlsContext, nowMs: number): number {
  const times = trusted
    .filter(isIntermediate)
    .flatMap(({ validFrom, validTo }) => [validFrom, validTo].map(Date.parse));
  return Math.min(...times.filter((timeMs) => timeMs > nowMs));
}

/** OpenSSL's trust settings for "trusted for client authentication": SEQUENCE { SEQUENCE { id-kp-clientAuth } }. */
const TRUSTED_FOR_CLIENT_AUTH = Buffer.from("300c300a06082b06010505070302", "hex");

/** Returns the PEM that `openssl x509 -addtrust clientAuth` writes. The `ca` option accepts this format. */
function asTrustAnchor({ raw }: X509Certificate): string {
  const lines = Buffer.concat([raw, TRUSTED_FOR_CLIENT_AUTH])
    .toString("base64")
    .replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
}
