import {
  DEFAULT_HANDSHAKE_LIMITS,
  type Handshake,
  HandshakeStage,
  isWildcardAddress,
  type LogThrottle,
} from "@vivarium/core/runtime";
import { KerberosMissingError, SaslError } from "@vivarium/core/sasl";
import { ConfigError, type ServerConfig } from "../config/index.ts";
import { chainHandshakes, PeerLogin, peerHandshakeStage, serverIdCheck } from "../quorum-transport/index.ts";
import type { ServerEnvironment } from "../service/index.ts";
import type { Membership } from "../zab/index.ts";

export interface PeerHandshakesOptions {
  readonly config: ServerConfig;
  readonly environment: ServerEnvironment;
  readonly membership: Membership;
  readonly log: LogThrottle;
}

/**
 * Builds the handshakes for the quorum and election ports: TLS, the server ID check and SASL authentication, as
 * configured. It also limits the number of concurrent handshakes.
 */
export class PeerHandshakes {
  /** The handshake on the quorum port. */
  readonly quorum: Handshake;
  /** The handshake on the election port, before the initial message with the server ID. */
  readonly election: Handshake;
  /** SASL authentication on the election port, after the initial message. */
  readonly electionLogin: Handshake | undefined;
  readonly #config: ServerConfig;
  readonly #login: PeerLogin | undefined;
  readonly #stages: HandshakeStage[] = [];

  constructor(options: PeerHandshakesOptions) {
    const { environment, config } = options;
    const { peers } = environment.handshakes;
    const sharedOptions = { clock: environment.clock, log: options.log };
    const { handshakeTimeoutMs: timeoutMs } = config.peerTls;
    this.#config = config;
    this.#login = createLogin(options);
    const stage = (handshake: Handshake) => this.#stage(peerHandshakeStage({ ...sharedOptions, handshake, timeoutMs }));
    const usesTls = config.sslQuorum || config.portUnification;
    const idCheckOptions = {
      ownId: config.id,
      members: options.membership.members,
      allowsUnlisted: config.allowUnlistedServers,
      log: options.log,
    };
    const authenticated = this.#login === undefined ? peers : chainHandshakes(peers, this.#login);
    if (usesTls) {
      this.election = stage(chainHandshakes(peers, serverIdCheck({ ...idCheckOptions, port: "election" })));
      this.quorum = stage(chainHandshakes(authenticated, serverIdCheck({ ...idCheckOptions, port: "quorum" })));
    } else {
      this.election = stage(peers);
      this.quorum = this.#login === undefined ? this.election : stage(authenticated);
    }
    if (this.#login === undefined) return;
    const limits = DEFAULT_HANDSHAKE_LIMITS;
    this.electionLogin = this.#stage(new HandshakeStage({ ...sharedOptions, handshake: this.#login, limits }));
  }

  #stage(stage: HandshakeStage): Handshake {
    this.#stages.push(stage);
    return stage;
  }

  /**
   * Initializes SASL. Call this before any connection is opened or accepted.
   *
   * @throws ConfigError if Kerberos is unavailable or the credentials cannot be used
   */
  async open(): Promise<void> {
    try {
      await this.#login?.open();
    } catch (error) {
      if (!(error instanceof KerberosMissingError || error instanceof SaslError)) throw error;
      const key = `section ${this.#config.quorumServerSection}`;
      const hint =
        error instanceof SaslError ? "Correct principal and keyTab; `klist -k` lists the principals in a keytab." : "";
      throw new ConfigError([{ file: this.#config.jaasFile, line: undefined, key, message: error.message, hint }]);
    }
  }

  close(): void {
    for (const stage of this.#stages) stage.close();
    this.#login?.close();
  }
}

function createLogin({ config, environment, membership, log }: PeerHandshakesOptions): PeerLogin | undefined {
  const { quorumLogin, quorumServerRequiresSasl, quorumLearnerRequiresSasl, quorumServicePrincipal } = config;
  if (quorumLogin === undefined) return undefined;
  return new PeerLogin({
    ...quorumLogin,
    random: environment.random,
    clock: environment.clock,
    acceptsUnauthenticated: !quorumServerRequiresSasl,
    logsIn: quorumLearnerRequiresSasl,
    servicePrincipal: quorumServicePrincipal,
    // Evaluated on each call, because the membership may change.
    isMemberHost: (name) =>
      [...membership.members.values()].some(({ addresses }) => addresses.some(({ host }) => host === name)),
    peerHosts: () =>
      [...membership.members.values()]
        .flatMap(({ id, addresses }) => (id === membership.id ? [] : addresses.map(({ host }) => host)))
        .filter((host) => !isWildcardAddress(host)),
    log,
  });
}
