import type { X509Certificate } from "node:crypto";
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from "node:tls";
import { InputQueue, javaScriptRuntime, NewestFirstQueue, NodeClock, type Rest } from "@vivarium/core/runtime";
import { allowsRole } from "./certificate-checks.ts";
import { isSameAuthority } from "./certificate-path.ts";
import { ChainFilter } from "./chain-filter.ts";
import { clientCertificateProblem, isValidForClientAuth } from "./client-certificate.ts";
import { HandshakeMemory } from "./handshake-memory.ts";
import { LargeParts } from "./large-parts.ts";
import type { TlsContext } from "./tls-context.ts";
import { type TlsQueues, TlsTransport, type TlsTransportOptions } from "./tls-transport.ts";

export interface TlsAcceptorOptions extends Pick<TlsTransportOptions, "handshakeLimit" | "maxWriteBytes"> {
  /** Returns the current context, which changes when the TLS files are reloaded. */
  readonly context: () => TlsContext;
  readonly requestCert: boolean;
  /** The name of the setting that requires a client certificate, or null if a certificate is optional. */
  readonly requiredBy: string | null;
}

/** The outcome of a handshake. */
export interface HandshakeOutcome {
  readonly secured: TLSSocket;
  readonly transport: TlsTransport;
  /** If this is set, the receiver must destroy `secured`. */
  readonly error: Error | null;
  /**
   * Returns a problem with the client's certificate, for which the receiver must destroy `secured`. The receiver makes this
   * call so that it can confine an exception.
   */
  verify(): string | null;
}

export interface HandshakeCallbacks extends Pick<TlsTransportOptions, "onState"> {
  /** Runs a later step of the handshake, and confines its exceptions. */
  confine(step: () => void): void;
  /** Not called if the connection closes during the handshake. */
  onOutcome(outcome: HandshakeOutcome): void;
}

/** A connection whose handshake has not started. */
interface Accepted {
  readonly socket: Socket;
  readonly transport: TlsTransport;
  readonly filter: ChainFilter | null;
}

/** The longest delay of a timer. Callers enforce the configured handshake timeout by destroying the TCP socket. */
const NO_TIMEOUT_MS = 2 ** 31 - 1;
/** What OpenSSL has decoded of unfinished handshakes may be as large as this many handshakes of the maximum size. */
const DECODED_HANDSHAKES = 64;
/**
 * OpenSSL's `SSL_OP_NO_RX_CERTIFICATE_COMPRESSION`, for which Node.js has no constant. If Node.js is built with the system's
 * OpenSSL, it may invite clients to compress their chains (RFC 8879), which would evade the limit and the `ChainFilter`.
 */
const NO_COMPRESSED_CHAINS = 2 ** 33;

const systemClock = new NodeClock();
// All ports of a thread share these, because they share its event loop.
const restOfAllHandshakes: Rest = { untilMs: 0 };
const restOfLargeHandshakes: Rest = { untilMs: 0 };

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function handshakeQueue(long: Rest = { untilMs: 0 }): InputQueue {
  return new InputQueue(systemClock, { long, short: restOfAllHandshakes, cpuMs }, new NewestFirstQueue(systemClock));
}

/**
 * Runs the server side of the TLS handshake on accepted sockets, and verifies client certificates. Clients, members and each
 * HTTPS port have their own acceptor, with its own queues, so that a member does not wait behind a reconnection storm.
 *
 * Node.js verifies client certificates only for the connections of a `tls.Server`, so each connection is injected into a
 * server that never listens.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  readonly #queues: TlsQueues = {
    hellos: handshakeQueue(),
    handshakes: handshakeQueue(),
    largeHandshakes: handshakeQueue(restOfLargeHandshakes),
    records: new InputQueue(systemClock),
  };
  readonly #memory: HandshakeMemory;
  readonly #largeParts = new LargeParts();
  #context: TlsContext;
  /** The wall-clock time at which an intermediate CA in the trust store next becomes valid or expires. */
  #refreshAtMs: number;

  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    this.#memory = new HandshakeMemory(DECODED_HANDSHAKES * options.handshakeLimit.bytes);
    this.#context = options.context();
    const nowMs = Date.now();
    this.#refreshAtMs = nextValidityChange(this.#context, nowMs);
    this.#server = this.#createServer(nowMs);
  }

  /**
   * Takes over the input of a socket, and queues its handshake. If the connection closes before that completes, `socket` emits "close".
   * @param received the bytes that were already read from the socket; they are borrowed
   */
  accept(socket: Socket, received: Uint8Array, callbacks: HandshakeCallbacks): void {
    const { handshakeLimit, maxWriteBytes, requestCert } = this.#options;
    // Bun and Deno do not use OpenSSL, and do not reveal the key of a handshake.
    const filter = requestCert && javaScriptRuntime.isNode ? new ChainFilter(handshakeLimit) : null;
    const transport: TlsTransport = new TlsTransport({
      socket,
      queues: this.#queues,
      handshakeLimit,
      memory: this.#memory,
      largeParts: this.#largeParts,
      maxWriteBytes,
      onStart: () => callbacks.confine(() => this.#start({ socket, transport, filter }, callbacks)),
      onState: callbacks.onState,
      problemOf(part) {
        let problem: string | null = "an internal error in the handshake";
        callbacks.confine(() => {
          problem = filter?.problemOf(part) ?? null;
        });
        return problem;
      },
      hasChain: () => filter?.hasPassed === true,
    });
    transport.receive(received);
  }

  #start({ socket, transport, filter }: Accepted, { onOutcome }: HandshakeCallbacks): void {
    const context = this.#options.context();
    const nowMs = Date.now();
    if (context !== this.#context || nowMs >= this.#refreshAtMs) {
      this.#server.setSecureContext(serverOptions(context, nowMs));
      this.#refreshAtMs = nextValidityChange(context, nowMs);
      this.#context = context;
    }
    const endpoints = endpointsOf(socket);
    // Bun emits events on the server itself, not on an object that inherits from it, so a connection needs its own there.
    const server = javaScriptRuntime.isNode ? Object.create(this.#server) : this.#createServer(nowMs);
    injectConnection(server, { transport, filter }, (secured, error) => {
      // After the handshake, Node.js reports a corrupt record but leaves the socket open.
      secured.on("error", destroySocket);
      const isTlsError = error?.code?.startsWith("ERR_SSL_") ?? false;
      if (socket.destroyed && !isTlsError) return void secured.destroy();
      Object.defineProperties(secured, endpoints);
      if (error === null) transport.onSecure(secured);
      onOutcome({ secured, transport, error, verify: () => this.#verify(secured, context) });
    });
  }

  #createServer(nowMs: number): Server {
    const { requestCert } = this.#options;
    const server = createServer({
      ...serverOptions(this.#context, nowMs),
      requestCert,
      // `#verify` rejects untrusted certificates, so that the reason can be logged and a certificate can be optional.
      rejectUnauthorized: false,
      // Deno keeps a failed handshake in memory until this timeout, so Bun and Deno use the default of two minutes.
      ...(javaScriptRuntime.isNode && { handshakeTimeout: NO_TIMEOUT_MS }),
    });
    // A server emits this event only if it has a listener. `injectConnection` passes it to the connection's filter.
    if (requestCert && javaScriptRuntime.isNode) server.on("keylog", () => {});
    return server;
  }

  #verify(secured: TLSSocket, { trusted, options }: TlsContext): string | null {
    const { requestCert, requiredBy } = this.#options;
    if (!requestCert) return null;
    // A CRL can only be checked against the issuer, so with CRLs a certificate is never trusted without its chain.
    const pinned = options.crl === undefined ? trusted.client : [];
    return clientCertificateProblem(secured, { requiredBy, pinned });
  }
}

/** Not a closure, which would keep the objects of the handshake alive. */
function destroySocket(this: TLSSocket): void {
  this.destroy();
}

/** The addresses of a TCP socket, for its TLS socket, which cannot see them through the transport. */
function endpointsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): PropertyDescriptorMap {
  return {
    remoteAddress: { value: remoteAddress },
    remotePort: { value: remotePort },
    localAddress: { value: localAddress },
    localPort: { value: localPort },
  };
}

/**
 * Makes `server` run a handshake on `transport`. A server's events do not say to which stream a TLS socket belongs, so
 * `server` must serve only this connection. An object that inherits from a shared server is enough on Node.js.
 */
function injectConnection(
  server: Server,
  { transport, filter }: Omit<Accepted, "socket">,
  callback: (secured: TLSSocket, error: NodeJS.ErrnoException | null) => void,
): void {
  server.emit = (event: string, ...args: unknown[]): boolean => {
    // The TLS socket keeps its server, and through this function the objects of the handshake. Node.js emits no later outcome.
    if (event === "secureConnection" && javaScriptRuntime.isNode) server.emit = EventEmitter.prototype.emit;
    if (event === "secureConnection") callback(args[0] as TLSSocket, null);
    else if (event === "tlsClientError") callback(args[1] as TLSSocket, args[0] as Error);
    else if (event === "keylog") filter?.readKeyLog(args[0] as Buffer, args[1] as TLSSocket);
    return EventEmitter.prototype.emit.call(server, event, ...args);
  };
  server.emit("connection", transport);
}

/**
 * Builds the options of the `tls.Server` so that, as in Java, every certificate in the trust store is a trust anchor.
 * `tls.Server` ignores `allowPartialTrustChain`, so intermediate CAs are marked as trusted here, and
 * `clientCertificateProblem` handles trusted leaf certificates.
 *
 * OpenSSL does not check the validity period or purpose of a marked CA, so only a CA that passes those checks is
 * marked.
 */
function serverOptions({ options, trusted: { client: trusted } }: TlsContext, nowMs: number): SecureContextOptions {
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
  // Not `|`, which has 32 bits. For the same reason, Node.js would lose this option with `honorCipherOrder`.
  const secureOptions = (options.secureOptions ?? 0) + (javaScriptRuntime.isNode ? NO_COMPRESSED_CHAINS : 0);
  return { ...options, ...(ca.length > 0 && { ca }), secureOptions, honorCipherOrder: false };
}

const isIntermediate = (certificate: X509Certificate): boolean =>
  certificate.ca && !certificate.checkIssued(certificate);

function nextValidityChange({ trusted }: TlsContext, nowMs: number): number {
  const times = trusted.client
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
