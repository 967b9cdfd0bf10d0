import type { Reader } from "@vivarium/core/jute";
import {
  encodeQuorumAuth,
  isQuorumAuth,
  type QuorumAuthPacket,
  QuorumAuthStatus,
  readQuorumAuth,
} from "@vivarium/core/protocol";
import {
  type Clock,
  type Connection,
  continueHandshake,
  continueHandshakeAfter,
  type Handshake,
  type LogThrottle,
  type Random,
  type Timer,
} from "@vivarium/core/runtime";
import {
  DigestMd5Client,
  FIPS_MODE_ADVICE,
  Kerberos,
  type KerberosLogin,
  MAX_TOKEN_BYTES,
  type SaslClient,
  SaslError,
  type SaslServer,
  SaslServerFactory,
} from "@vivarium/core/sasl";
import { AuthExchange } from "./auth-exchange.ts";
import { PeerTickets } from "./peer-tickets.ts";

export interface PeerLoginOptions {
  readonly random: Random;
  /** The credentials that this server accepts. */
  readonly accepts: { readonly users: ReadonlyMap<string, string>; readonly kerberos: KerberosLogin | undefined };
  /** The credentials that this server presents: a password or a Kerberos login. */
  readonly dials: {
    readonly own: { readonly user: string; readonly password: string } | undefined;
    readonly kerberos: KerberosLogin | undefined;
  };
  /** Whether unauthenticated peers are accepted: `quorum.auth.serverRequireSasl` is false. */
  readonly acceptsUnauthenticated: boolean;
  /** Whether this server authenticates on outgoing connections: `quorum.auth.learnerRequireSasl`. */
  readonly logsIn: boolean;
  /** The Kerberos service principal of the peers. `_HOST` is replaced by the dialled host. */
  readonly servicePrincipal: string;
  readonly clock: Clock;
  /** Whether an ensemble member runs on this host. A Kerberos realm also contains principals that are not members. */
  isMemberHost(host: string): boolean;
  /** Returns the hosts of the other members, for which Kerberos tickets are kept. */
  peerHosts(): readonly string[];
  readonly log: Pick<LogThrottle, "warn">;
}

/** The SASL service and host names that Apache servers use. */
const SERVICE = "zookeeper-quorum";
const HOST = "zk-quorum-sasl-md5";
const EMPTY_TOKEN = new Uint8Array(0);

/** Whether a Kerberos principal has the form service/host@REALM and names the host of a member. */
export function isMemberPrincipal(principal: string, isMemberHost: (host: string) => boolean): boolean {
  const host = /^[^/@]+\/([^/@]+)@[^/@]+$/.exec(principal)?.[1];
  return host !== undefined && isMemberHost(host);
}

/**
 * Quorum SASL authentication: the dialling server authenticates to the accepting server. Each direction can be made
 * optional, so that an ensemble can enable authentication with rolling restarts.
 *
 *   quorum port:    TLS, if any ─► SASL ─► packets
 *   election port:  TLS, if any ─► greeting ─► SASL ─► notifications
 *
 * @see SaslQuorumAuthServer, SaslQuorumAuthLearner
 */
export class PeerLogin implements Handshake {
  readonly #options: PeerLoginOptions;
  #acceptor: SaslServerFactory | null = null;
  #tickets: PeerTickets | null = null;

  constructor(options: PeerLoginOptions) {
    this.#options = options;
  }

  /**
   * Loads the credentials. Call before `dial` or `accept`.
   * @throws KerberosMissingError, SaslError
   */
  async open(): Promise<void> {
    const { accepts, dials, random, logsIn, clock, log, peerHosts } = this.#options;
    this.#acceptor = await SaslServerFactory.open(accepts, { random, service: SERVICE, host: HOST });
    const login = dials.kerberos;
    if (login === undefined) return;
    const kerberos = await Kerberos.load();
    if (!logsIn) return;
    this.#tickets = new PeerTickets({
      clock,
      log,
      services: () => peerHosts().map((host) => this.#serviceAt(host)),
      fetch: (service) => kerberos.fetchTicket(login, service),
    });
  }

  /** Stops renewing Kerberos tickets. */
  close(): void {
    this.#tickets?.close();
  }

  accept(connection: Connection, onReady: () => void): void {
    new AcceptedLogin(connection, onReady, {
      begin: (token) => this.#begin(token),
      check: (user) => this.#checkMember(user),
      optionalAuthClock: this.#options.acceptsUnauthenticated ? this.#options.clock : null,
    });
  }

  dial(connection: Connection, host: string, onReady: () => void): void {
    if (this.#options.logsIn) new DialledLogin(connection, onReady, this.#loginTo(host));
    else onReady();
  }

  #begin(token: Uint8Array): SaslServer {
    if (this.#acceptor === null) throw new SaslError("this server is not ready for SASL authentication yet");
    return this.#acceptor.begin(token);
  }

  /**
   * Authorizes an authenticated peer. Any configured password user is a member. A Kerberos principal must name a
   * member's host.
   */
  #checkMember(user: string): void {
    const { accepts, isMemberHost } = this.#options;
    if (accepts.users.has(user)) return;
    if (!isMemberPrincipal(user, isMemberHost)) throw new SaslError(`${user} is not a member of this ensemble`);
  }

  #serviceAt(host: string): string {
    return this.#options.servicePrincipal.replace(/\/_HOST$/, `/${host.toLowerCase()}`);
  }

  #loginTo(host: string): SaslClient {
    const { dials, random } = this.#options;
    if (this.#tickets !== null) return this.#tickets.client(this.#serviceAt(host));
    const { user, password } = dials.own ?? { user: "", password: "" };
    return new DigestMd5Client({ user, password, random, service: SERVICE, host: HOST });
  }
}

interface AcceptedLoginOptions {
  readonly begin: (token: Uint8Array) => SaslServer;
  /** @throws SaslError if the authenticated user is not a member */
  readonly check: (user: string) => void;
  /** The clock for `OPTIONAL_AUTH_WAIT_MS`, or null if authentication is required. */
  readonly optionalAuthClock: Clock | null;
}

/**
 * If authentication is optional, an idle peer is admitted after this time. A peer that authenticates starts
 * immediately, but others may wait for this server to send first.
 */
const OPTIONAL_AUTH_WAIT_MS = 500;

class AcceptedLogin extends AuthExchange {
  readonly #loginOptions: AcceptedLoginOptions;
  readonly #timer: Timer | undefined;
  #login: SaslServer | undefined;

  constructor(connection: Connection, onReady: () => void, loginOptions: AcceptedLoginOptions) {
    super(connection, onReady);
    this.#loginOptions = loginOptions;
    const admitUnauthenticated = (): void => {
      if (this.#login === undefined) continueHandshake(connection, () => this.complete());
    };
    this.#timer = loginOptions.optionalAuthClock?.setTimer(OPTIONAL_AUTH_WAIT_MS, admitUnauthenticated, {
      background: true,
    });
  }

  protected take(reader: Reader): boolean {
    const isLogin = this.#login !== undefined || isQuorumAuth(reader);
    if (isLogin === undefined) return false;
    if (!isLogin) {
      if (this.#loginOptions.optionalAuthClock === null) throw new SaslError(NO_LOGIN);
      this.complete();
      return false;
    }
    const packet = readQuorumAuth(reader, MAX_TOKEN_BYTES);
    if (packet === undefined) return false;
    this.#handleToken(packet.token ?? EMPTY_TOKEN);
    return true;
  }

  #handleToken(token: Uint8Array): void {
    this.#login ??= this.#loginOptions.begin(token);
    const response = this.#login.respond(token);
    const { user } = this.#login;
    if (user !== undefined) this.#loginOptions.check(user);
    const status = user === undefined ? QuorumAuthStatus.inProgress : QuorumAuthStatus.success;
    this.connection.write(encodeQuorumAuth({ status, token: response }));
    if (user !== undefined) this.complete();
  }

  protected override refusal(): Uint8Array {
    return encodeQuorumAuth({ status: QuorumAuthStatus.error, token: EMPTY_TOKEN });
  }

  /**
   * Handles a peer that closes its side before it has authenticated. A peer that only requests a dial-back does so
   * after its greeting, and is admitted if authentication is optional.
   */
  protected ended(): void {
    if (this.#loginOptions.optionalAuthClock !== null && this.#login === undefined) {
      this.complete({ hasEnded: true });
    } else this.fail(new SaslError(`${NO_LOGIN}. ${FIPS_MODE_ADVICE}`));
  }

  protected dispose(): void {
    this.#timer?.cancel();
    this.#login?.dispose?.();
  }
}

const NO_LOGIN = "the peer did not authenticate, and quorum.auth.serverRequireSasl is true";

class DialledLogin extends AuthExchange {
  readonly #login: SaslClient;
  /**
   * True while a response is being computed. Input is not parsed during that time, because protocol data may follow the
   * last token.
   */
  #isResponding = false;
  #hasChallenge = false;
  #hasEnded = false;

  constructor(connection: Connection, onReady: () => void, login: SaslClient) {
    super(connection, onReady);
    this.#login = login;
    this.#handleToken({ status: QuorumAuthStatus.inProgress, token: EMPTY_TOKEN });
  }

  protected take(reader: Reader): boolean {
    const packet = this.#isResponding ? undefined : readQuorumAuth(reader, MAX_TOKEN_BYTES);
    if (packet?.status === QuorumAuthStatus.inProgress) this.#hasChallenge = true;
    if (packet !== undefined) this.#handleToken(packet);
    return packet !== undefined;
  }

  /** Responds asynchronously, because Kerberos may have to contact the KDC. */
  #handleToken(packet: QuorumAuthPacket): void {
    this.#isResponding = true;
    const outcome = this.#responseTo(packet).catch((error: unknown) => {
      if (error instanceof SaslError) return error;
      throw error;
    });
    continueHandshakeAfter(this.connection, outcome, (response) => {
      if (response instanceof SaslError) return this.fail(response);
      if (response === null) return this.complete({ hasEnded: this.#hasEnded });
      this.connection.write(encodeQuorumAuth({ status: QuorumAuthStatus.inProgress, token: response }));
      this.#isResponding = false;
      this.processInput();
      if (this.#hasEnded) this.ended();
    });
  }

  /** Resolves with the next token to send, or with null if the login is complete. @throws SaslError */
  async #responseTo({ status, token }: QuorumAuthPacket): Promise<Uint8Array | null> {
    const login = this.#login;
    if (status === QuorumAuthStatus.error)
      throw this.#refusalError("the peer refuses this server's SASL authentication");
    const response = login.isComplete ? null : await login.respond(token ?? EMPTY_TOKEN);
    if (response === null && login.isComplete) return null;
    if (response === null || status === QuorumAuthStatus.success)
      throw new SaslError("the peer ended the SASL exchange before it was complete");
    return response;
  }

  /** A peer that is asked to dial back closes its side right after its last token, which may still be being checked. */
  protected ended(): void {
    this.#hasEnded = true;
    if (this.#isResponding && this.#hasChallenge) return;
    this.fail(this.#refusalError("the peer closed the connection during SASL authentication"));
  }

  /**
   * Builds the error for a refused login. A DIGEST-MD5 login that is refused before the first challenge has not sent
   * its password, so the error points to FIPS mode on the peer.
   */
  #refusalError(reason: string): SaslError {
    const lacksDigest = this.#login instanceof DigestMd5Client && !this.#hasChallenge;
    return new SaslError(lacksDigest ? `${reason}. ${FIPS_MODE_ADVICE}` : reason);
  }

  protected dispose(): void {
    this.#login.dispose?.();
  }
}

/** Runs two handshakes in sequence. */
export function chainHandshakes(first: Handshake, second: Handshake): Handshake {
  return {
    accept: (connection, onReady) => first.accept(connection, () => second.accept(connection, onReady)),
    dial: (connection, host, onReady) => first.dial(connection, host, () => second.dial(connection, host, onReady)),
  };
}
