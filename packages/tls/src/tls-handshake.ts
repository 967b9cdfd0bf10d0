/**
 * TLS as a handshake of a port. The first byte tells who speaks it: where both are welcome, the others go straight on to
 * the protocol.
 *
 *   accept: first byte ─┬ 0x16 ─► TLS ─► is its certificate trusted, and for this host? ─► protocol
 *                       └ other ─► protocol, or the end
 */
import type { Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import type { TlsSettings } from "@vivarium/config";
import { type Connection, type Handshake, plainHandshake, startTls } from "@vivarium/runtime";
import { type Chain, certificateOf, chainOf, distrust } from "./client-certificate.ts";
import type { CurrentContext } from "./current-context.ts";
import { isHostProven } from "./host-check.ts";
import { serverSocket } from "./server-socket.ts";
import type { TurnQueue } from "./turn-queue.ts";

/** A TLS record that belongs to a handshake. No request, HTTP, election greeting or four-letter word begins like this. */
export const HANDSHAKE_RECORD = 0x16;

export interface TlsHandshakeOptions {
  readonly current: CurrentContext;
  readonly turns: TurnQueue;
  readonly settings: TlsSettings;
  /** Whether those who do not speak TLS are welcome too. */
  readonly allowsPlain: boolean;
  /** Whether connections that this server dials speak TLS. */
  readonly dialsTls: boolean;
  /** Whether a host must have a certificate for its name: whom we dial, and who comes. */
  readonly checksHosts: { readonly dialled: boolean; readonly accepted: boolean };
}

export class TlsHandshake implements Handshake {
  readonly #options: TlsHandshakeOptions;

  constructor(options: TlsHandshakeOptions) {
    this.#options = options;
  }

  accept(connection: Connection, onReady: () => void): void {
    connection.onData = (chunk) => {
      if (chunk[0] === HANDSHAKE_RECORD) return this.#acceptSoon(connection, chunk.slice(), onReady);
      if (!this.#options.allowsPlain) return connection.destroy(new Error(PLAIN_REFUSED));
      onReady();
      connection.onData(chunk);
    };
  }

  dial(connection: Connection, host: string, onReady: () => void): void {
    const { current, dialsTls, checksHosts } = this.#options;
    if (!dialsTls) return plainHandshake.dial(connection, host, onReady);
    // The name is checked when all is known, by the rules that Apache's servers have.
    const options = { secureContext: current.context, checkServerIdentity: () => undefined, requestOCSP: false };
    this.#secure(connection, {
      wrap: (socket) => connect({ ...options, socket }),
      event: "secureConnect",
      onSecure: (secured) => {
        const names = checksHosts.dialled ? [host, connection.remoteAddress] : null;
        this.#identify(connection, { secured, names, onReady });
      },
    });
  }

  /** What comes meanwhile stays in the socket. */
  #acceptSoon(connection: Connection, received: Uint8Array, onReady: () => void): void {
    connection.pause();
    this.#options.turns.push(() => {
      connection.resume();
      this.#acceptTls(connection, received, onReady);
    });
  }

  #acceptTls(connection: Connection, received: Uint8Array, onReady: () => void): void {
    const { current, settings, checksHosts } = this.#options;
    const requestCert = settings.clientAuth !== "none";
    this.#secure(connection, {
      received,
      wrap: (socket) => serverSocket(socket, current.context, requestCert),
      event: "secure",
      onSecure: (secured) => {
        const neededBy = settings.clientAuth === "want" ? null : "clientAuth=need";
        const problem = requestCert ? distrust(secured, neededBy) : null;
        if (problem !== null) return connection.destroy(new Error(problem));
        const names = checksHosts.accepted ? [connection.remoteAddress] : null;
        this.#identify(connection, { secured, names, onReady });
      },
    });
  }

  #secure(
    connection: Connection,
    side: {
      readonly received?: Uint8Array;
      readonly wrap: (socket: Socket) => TLSSocket;
      readonly event: "secure" | "secureConnect";
      readonly onSecure: (secured: TLSSocket) => void;
    },
  ): void {
    const { received, wrap, event, onSecure } = side;
    let secured: TLSSocket | null = null;
    connection.onData = () => {};
    connection.onConnect = () => {
      connection.onConnect = () => {};
      if (secured !== null) onSecure(secured);
    };
    startTls(connection, {
      ...(received && { received }),
      wrap: (socket, tellSecure) => {
        secured = wrap(socket);
        return secured.once(event, tellSecure);
      },
    });
  }

  /** Notes who the other end is, and lets the protocol begin if that is the right one. */
  #identify(
    connection: Connection,
    who: {
      readonly secured: TLSSocket;
      readonly names: readonly string[] | null;
      readonly onReady: () => void;
    },
  ): void {
    const { secured, names, onReady } = who;
    connection.security = {
      protocol: secured.getProtocol() ?? "",
      certificate: certificateOf(secured),
    };
    const { revocations } = this.#options.current;
    const chain = names === null && revocations === null ? null : chainOf(secured);
    if (chain === null) return onReady();
    connection.pause();
    void this.#doubt({ chain, names, address: connection.remoteAddress }).then((problem) => {
      // The protocol would never hear of an end that came meanwhile, and count the connection for ever.
      if (secured.destroyed) return;
      if (problem !== null) return connection.destroy(new Error(problem));
      onReady();
      connection.resume();
    });
  }

  /** What speaks against a certificate that is trusted; null: nothing. */
  async #doubt(shown: {
    readonly chain: Chain;
    readonly names: readonly string[] | null;
    readonly address: string;
  }): Promise<string | null> {
    const { chain, names, address } = shown;
    const { current, settings } = this.#options;
    const lookUp = settings.allowReverseDnsLookup ? address : null;
    if (names !== null && !(await isHostProven({ certificate: chain[0], names, lookUp }))) {
      return `its certificate is not for ${names.join(" or ")}`;
    }
    return (await current.revocations?.problemOf(chain)) ?? null;
  }
}

const PLAIN_REFUSED =
  "it does not speak TLS, and this port takes nothing else: turn TLS on there, or use the plain port";
