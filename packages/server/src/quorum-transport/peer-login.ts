/**
 * How servers prove to one another that they belong together: who dials logs in to who accepts, by SASL. One side may do
 * without as long as the other does not insist, so that an ensemble can begin with it server by server.
 *
 *   quorum port:    TLS, if any ─► login ─► packets
 *   election port:  TLS, if any ─► greeting ─► login ─► notifications
 *
 * @see SaslQuorumAuthServer, SaslQuorumAuthLearner
 */
import type { Reader } from "@vivarium/core/jute";
import {
  encodeQuorumAuth,
  isQuorumAuth,
  type QuorumAuthPacket,
  QuorumAuthStatus,
  readQuorumAuth,
} from "@vivarium/core/protocol";
import type { Clock, Connection, Handshake, Random, Timer } from "@vivarium/core/runtime";
import {
  DigestMd5Client,
  Door,
  FIPS_MODE_ADVICE,
  Kerberos,
  type KerberosLogin,
  MAX_TOKEN_BYTES,
  type SaslClient,
  SaslError,
  type SaslServer,
} from "@vivarium/core/sasl";
import { LoginTalk } from "./login-talk.ts";

export interface PeerLoginOptions {
  readonly random: Random;
  /** Who may log in here. */
  readonly accepts: { readonly users: ReadonlyMap<string, string>; readonly kerberos: KerberosLogin | undefined };
  /** As whom this server logs in elsewhere: one of the two. */
  readonly dials: {
    readonly own: { readonly user: string; readonly password: string } | undefined;
    readonly kerberos: KerberosLogin | undefined;
  };
  /** Who does not log in is accepted all the same: `quorum.auth.serverRequireSasl` is false. */
  readonly acceptsStrangers: boolean;
  /** This server logs in where it dials: `quorum.auth.learnerRequireSasl`. */
  readonly logsIn: boolean;
  /** Of the others; `_HOST` in it stands for the host that is dialled. */
  readonly servicePrincipal: string;
  readonly clock: Clock;
  /** Whether a member of the ensemble is on this host: Kerberos knows others too. */
  isMemberHost(host: string): boolean;
}

/** Both names are fixed between Apache's servers. */
const SERVICE = "zookeeper-quorum";
const HOST = "zk-quorum-sasl-md5";
const NOTHING = new Uint8Array(0);

/** Whether a Kerberos principal has the form service/host@REALM and names the host of a member. */
export function isMemberPrincipal(principal: string, isMemberHost: (host: string) => boolean): boolean {
  const host = /^[^/@]+\/([^/@]+)@[^/@]+$/.exec(principal)?.[1];
  return host !== undefined && isMemberHost(host);
}

export class PeerLogin implements Handshake {
  readonly #options: PeerLoginOptions;
  #door: Door | null = null;
  #kerberos: Kerberos | null = null;

  constructor(options: PeerLoginOptions) {
    this.#options = options;
  }

  /** Before anybody is dialled or accepted. @throws KerberosMissingError, SaslError */
  async open(): Promise<void> {
    const { accepts, dials, random } = this.#options;
    this.#door = await Door.open({ ...accepts, random, service: SERVICE, host: HOST });
    if (dials.kerberos !== undefined) this.#kerberos = await Kerberos.load();
  }

  accept(connection: Connection, onReady: () => void): void {
    new AcceptedLogin(connection, onReady, {
      begin: (token) => this.#begin(token),
      check: (user) => this.#checkMember(user),
      strangersWait: this.#options.acceptsStrangers ? this.#options.clock : null,
    });
  }

  dial(connection: Connection, host: string, onReady: () => void): void {
    if (this.#options.logsIn) new DialledLogin(connection, onReady, this.#loginTo(host));
    else onReady();
  }

  #begin(token: Uint8Array): SaslServer {
    if (this.#door === null) throw new SaslError("this server is not ready for logins yet");
    return this.#door.begin(token);
  }

  /** Whoever has one of our passwords is one of us; of Kerberos' principals, those on our hosts. */
  #checkMember(user: string): void {
    const { accepts, isMemberHost } = this.#options;
    if (accepts.users.has(user)) return;
    if (!isMemberPrincipal(user, isMemberHost)) throw new SaslError(`${user} is no member of this ensemble`);
  }

  #loginTo(host: string): SaslClient {
    const { dials, random, servicePrincipal } = this.#options;
    if (dials.kerberos !== undefined && this.#kerberos !== null) {
      return this.#kerberos.client(dials.kerberos, servicePrincipal.replace(/\/_HOST$/, `/${host.toLowerCase()}`));
    }
    const { user, password } = dials.own ?? { user: "", password: "" };
    return new DigestMd5Client({ user, password, random, service: SERVICE, host: HOST });
  }
}

interface Acceptance {
  readonly begin: (token: Uint8Array) => SaslServer;
  /** @throws SaslError for who has proven a name that is no member's */
  readonly check: (user: string) => void;
  /** Measures how long one who says nothing may still want to log in; null: everybody has to. */
  readonly strangersWait: Clock | null;
}

/** Who logs in does so at once. Others may wait for us to speak first. */
const STRANGERS_WAIT_MS = 500;

class AcceptedLogin extends LoginTalk {
  readonly #by: Acceptance;
  readonly #timer: Timer | undefined;
  #login: SaslServer | undefined;

  constructor(connection: Connection, onReady: () => void, by: Acceptance) {
    super(connection, onReady);
    this.#by = by;
    const letIn = (): void => {
      if (this.#login === undefined) this.handOver();
    };
    this.#timer = by.strangersWait?.setTimer(STRANGERS_WAIT_MS, letIn, { background: true });
  }

  protected take(reader: Reader): boolean {
    const isLogin = this.#login !== undefined || isQuorumAuth(reader);
    if (isLogin === undefined) return false;
    if (!isLogin) {
      if (this.#by.strangersWait === null) throw new SaslError(NO_LOGIN);
      this.handOver();
      return false;
    }
    const packet = readQuorumAuth(reader, MAX_TOKEN_BYTES);
    if (packet === undefined) return false;
    this.#answer(packet.token ?? NOTHING);
    return true;
  }

  #answer(token: Uint8Array): void {
    this.#login ??= this.#by.begin(token);
    const answer = this.#login.respond(token);
    const { user } = this.#login;
    if (user !== undefined) this.#by.check(user);
    const status = user === undefined ? QuorumAuthStatus.inProgress : QuorumAuthStatus.success;
    this.connection.write(encodeQuorumAuth({ status, token: answer }));
    if (user !== undefined) this.handOver();
  }

  protected override refusal(): Uint8Array {
    return encodeQuorumAuth({ status: QuorumAuthStatus.error, token: NOTHING });
  }

  /** Whoever only says where he is says no more, and is let in if he need not log in. */
  protected ended(): void {
    if (this.#by.strangersWait !== null && this.#login === undefined) {
      this.handOver();
      this.connection.onEnd();
    } else this.fail(new SaslError(`${NO_LOGIN}. ${FIPS_MODE_ADVICE}`));
  }

  protected dispose(): void {
    this.#timer?.cancel();
    this.#login?.dispose?.();
  }
}

const NO_LOGIN = "it did not log in, and quorum.auth.serverRequireSasl is true";

class DialledLogin extends LoginTalk {
  readonly #login: SaslClient;
  /** What the other end says meanwhile waits: behind the last token it may be the protocol already. */
  #isAnswering = false;
  #hasChallenge = false;

  constructor(connection: Connection, onReady: () => void, login: SaslClient) {
    super(connection, onReady);
    this.#login = login;
    this.#answer({ status: QuorumAuthStatus.inProgress, token: NOTHING });
  }

  protected take(reader: Reader): boolean {
    const packet = this.#isAnswering ? undefined : readQuorumAuth(reader, MAX_TOKEN_BYTES);
    if (packet?.status === QuorumAuthStatus.inProgress) this.#hasChallenge = true;
    if (packet !== undefined) this.#answer(packet);
    return packet !== undefined;
  }

  /** Kerberos may have to be asked first. */
  #answer(packet: QuorumAuthPacket): void {
    this.#isAnswering = true;
    this.#goOn(packet).then(
      () => {
        this.#isAnswering = false;
        this.readOn();
      },
      (error: Error) => this.fail(error),
    );
  }

  async #goOn({ status, token }: QuorumAuthPacket): Promise<void> {
    const login = this.#login;
    if (status === QuorumAuthStatus.error) throw this.#refused("it refuses this server's login");
    const answer = login.isComplete ? null : await login.respond(token ?? NOTHING);
    if (answer === null && login.isComplete) return this.handOver();
    if (answer === null || status === QuorumAuthStatus.success) throw new SaslError("it ended the login too early");
    this.connection.write(encodeQuorumAuth({ status: QuorumAuthStatus.inProgress, token: answer }));
  }

  protected ended(): void {
    this.fail(this.#refused("it closed the connection in the middle of this server's login"));
  }

  /** A refusal before the first challenge cannot be about the password. */
  #refused(reason: string): SaslError {
    const lacksDigest = this.#login instanceof DigestMd5Client && !this.#hasChallenge;
    return new SaslError(lacksDigest ? `${reason}. ${FIPS_MODE_ADVICE}` : reason);
  }

  protected dispose(): void {
    this.#login.dispose?.();
  }
}

/** One behind the other. */
export function inTurn(first: Handshake, second: Handshake): Handshake {
  return {
    accept: (connection, onReady) => first.accept(connection, () => second.accept(connection, onReady)),
    dial: (connection, host, onReady) => first.dial(connection, host, () => second.dial(connection, host, onReady)),
  };
}
