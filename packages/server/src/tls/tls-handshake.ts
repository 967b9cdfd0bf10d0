import type { Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import {
  type Connection,
  continueHandshake,
  continueHandshakeAfter,
  type Handshake,
  handOver,
  plainHandshake,
  type StartTls,
  startTls,
} from "@vivarium/core/runtime";
import type { TlsSettings } from "../config/index.ts";
import type { Role } from "./certificate-checks.ts";
import { certificateOf, chainOf, serverCertificateProblem } from "./client-certificate.ts";
import { holdHello } from "./hold-hello.ts";
import { HostCheck } from "./host-check.ts";
import type { HostResolver } from "./host-resolver.ts";
import type { ReloadingContext } from "./reloading-context.ts";
import { splitLastRecord } from "./split-last-record.ts";
import type { TlsAcceptor } from "./tls-acceptor.ts";
import { HANDSHAKE_RECORD } from "./tls-records.ts";

/**
 * The host that the peer's certificate must match.
 * - `dialledHost`: the name or address that this server connected to.
 * - `address`: the address that the client connects from.
 * - `claimedServer`: the server that the peer claims to be. The protocol reveals that later, and then calls
 *   `Security.verifyServer`.
 */
type HostRule = "dialledHost" | "address" | "claimedServer" | "none";

interface TlsResult {
  readonly secured: TLSSocket;
  /** Returns the reason to refuse the peer's certificate chain, or null. */
  verify(): string | null;
}

/** The client or server side of a handshake. */
interface HandshakeSide {
  /** Like `StartTls.wrap`, but calls `onHandshake` when the handshake completes. */
  start(
    socket: Socket,
    onHandshake: (result: TlsResult) => void,
    attach: Parameters<StartTls["wrap"]>[2],
  ): TLSSocket | null;
  /** Called when the peer's certificate chain has been verified. */
  onSecure(secured: TLSSocket): void;
}

export interface TlsHandshakeOptions {
  readonly current: ReloadingContext;
  readonly acceptor: TlsAcceptor;
  readonly settings: TlsSettings;
  /** Whether plaintext connections are accepted too. */
  readonly allowsPlain: boolean;
  /** Whether outgoing connections use TLS. */
  readonly dialsTls: boolean;
  /** Whether the port serves ZooKeeper clients, rather than other servers. */
  readonly servesClients?: boolean;
  /** The host that the peer's certificate must match, on outgoing and incoming connections. */
  readonly hostRules: { readonly dialled: "dialledHost" | "none"; readonly accepted: Exclude<HostRule, "dialledHost"> };
  readonly resolver: HostResolver;
}

/**
 * Performs the TLS handshake of a client or quorum port. The first byte of a connection shows whether it uses TLS. With
 * port unification, a plaintext connection goes directly to the protocol, even at the limit on handshakes.
 *
 *   accept ─► first byte ─┬ 0x16 ─► TLS handshake ─► verify certificate and host ─► protocol
 *                         └ other ─► protocol, or close
 */
export class TlsHandshake implements Handshake {
  readonly #options: TlsHandshakeOptions;

  constructor(options: TlsHandshakeOptions) {
    this.#options = options;
  }

  accept(connection: Connection, onReady: () => void, slot?: Promise<void>): void {
    const startTlsWith = (received: Uint8Array) => this.#acceptTls(connection, received, onReady);
    const onHello = slot === undefined ? startTlsWith : holdHello(connection, slot, startTlsWith);
    connection.onData = (chunk) => {
      if (chunk[0] === HANDSHAKE_RECORD) return onHello(chunk);
      if (!this.#options.allowsPlain) return connection.destroy(new Error(PLAIN_REFUSED));
      handOver(connection, onReady, { bytes: chunk });
    };
  }

  dial(connection: Connection, host: string, onReady: () => void): void {
    const { current, dialsTls, hostRules } = this.#options;
    if (!dialsTls) return plainHandshake.dial(connection, host, onReady);
    const { tls } = current;
    // `serverCertificateProblem` decides on the chain, and `#identify` verifies the host.
    const options = {
      secureContext: tls.context,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    };
    this.#secure(connection, {
      start: (socket, onHandshake) => {
        const secured = connect({ ...options, socket });
        const verify = () => serverCertificateProblem(secured, tls);
        return secured.once("secureConnect", () => onHandshake({ secured, verify }));
      },
      onSecure: (secured) =>
        this.#identify(connection, { secured, role: "server", rule: hostRules.dialled, host, onReady }),
    });
  }

  #acceptTls(connection: Connection, received: Uint8Array, onReady: () => void): void {
    const { acceptor, hostRules, servesClients } = this.#options;
    this.#secure(connection, {
      start: (socket, onHandshake, attach) => {
        acceptor.accept(socket, received, {
          confine: (step) => continueHandshake(connection, step),
          onState: (state) => connection.onHandshakeState?.(state),
          onOutcome: (outcome) => {
            if (servesClients) splitLastRecord(outcome.secured);
            attach(outcome, outcome.error);
            if (outcome.error === null) onHandshake(outcome);
          },
        });
        return null;
      },
      onSecure: (secured) =>
        this.#identify(connection, {
          secured,
          role: "client",
          rule: hostRules.accepted,
          host: connection.remoteAddress,
          onReady,
        }),
    });
  }

  /** Starts TLS. The result passes through `connection.onConnect`, so that wrappers of the connection can delay it. */
  #secure(connection: Connection, { start, onSecure }: HandshakeSide): void {
    let completed: TlsResult | null = null;
    connection.onData = () => {};
    connection.onConnect = () => {
      connection.onConnect = () => {};
      if (completed === null) return;
      const problem = completed.verify();
      if (problem === null) onSecure(completed.secured);
      else connection.destroy(new Error(problem));
    };
    startTls(connection, {
      wrap: (socket, reportSecure, attach) => {
        const onHandshake = (result: TlsResult): void => {
          completed = result;
          reportSecure();
        };
        return start(socket, onHandshake, attach);
      },
    });
  }

  /** Records the peer's certificate, verifies its host and revocation status, and then starts the protocol. */
  #identify(
    connection: Connection,
    peer: {
      readonly secured: TLSSocket;
      readonly role: Role;
      readonly rule: HostRule;
      readonly host: string;
      readonly onReady: () => void;
    },
  ): void {
    const { secured, role, rule, host, onReady } = peer;
    const { current, settings, resolver } = this.#options;
    const { revocations } = current;
    const { remoteAddress: address } = connection;
    const security = { protocol: secured.getProtocol() ?? "", certificate: certificateOf(secured) };
    connection.security = security;
    const chain = rule === "none" && revocations === null ? null : chainOf(secured);
    if (chain === null) return onReady();
    const check = new HostCheck(chain[0], { resolver, allowReverseDnsLookup: settings.allowReverseDnsLookup });
    if (rule === "claimedServer") {
      connection.security = { ...security, verifyServer: (hosts) => verifyServer({ secured, check, hosts, address }) };
    }
    const findProblem = async (): Promise<string | null> => {
      const checksNow = rule === "dialledHost" || rule === "address";
      if (checksNow && connection.bypassesDns) {
        // The address may belong to another host by now, which has a valid certificate for it.
        if (!(await check.matchesMember([host]))) return mismatch(check, [host]);
      } else if (checksNow && !check.lists(host) && !(await check.matchesAddress(address))) {
        return mismatch(check, [host, address]);
      }
      return (await revocations?.[role].problemOf(chain)) ?? null;
    };
    connection.pause();
    connection.onHandshakeState?.("queued");
    continueHandshakeAfter(connection, findProblem(), (problem) => {
      if (problem !== null) return connection.destroy(new Error(problem));
      connection.resume();
      onReady();
    });
  }
}

async function verifyServer(caller: {
  readonly secured: TLSSocket;
  readonly check: HostCheck;
  readonly hosts: readonly string[];
  readonly address: string;
}): Promise<string | null> {
  const { secured, check, hosts, address } = caller;
  const isListed = hosts.length > 0;
  const matches = await (isListed ? check.matchesMember(hosts) : check.matchesJoiner(address));
  if (secured.destroyed) return "it closed the connection";
  return matches ? null : mismatch(check, isListed ? hosts : [address]);
}

function mismatch(check: HostCheck, hosts: readonly string[]): string {
  const expected = [...new Set(hosts)].join(" or ");
  return `its certificate is not for ${expected} (it is ${check.description}): issue one with that host as a subject alternative name`;
}

const PLAIN_REFUSED =
  "the peer does not use TLS, which this port requires: enable TLS on the peer, or use the plaintext port";
