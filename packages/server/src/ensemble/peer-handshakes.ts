/**
 * What comes before this server and another one speak, on each kind of port, and the limits on how many begin at a time:
 * TLS as the ports have it, and the login of whoever dials, if the configuration has one.
 */

import { DEFAULT_HANDSHAKE_LIMITS, type Handshake, HandshakeStage, type LogThrottle } from "@vivarium/core/runtime";
import { KerberosMissingError, SaslError } from "@vivarium/core/sasl";
import { ConfigError, type ServerConfig } from "../config/index.ts";
import { callerStage, inTurn, PeerLogin, serverIdCheck } from "../quorum-transport/index.ts";
import type { ServerPorts } from "../service/index.ts";
import type { Membership } from "../zab/index.ts";

export interface PeerHandshakesOptions {
  readonly config: ServerConfig;
  readonly ports: ServerPorts;
  readonly membership: Membership;
  readonly log: LogThrottle;
}

export class PeerHandshakes {
  /** On quorum ports. */
  readonly quorum: Handshake;
  /** On election ports, before the greeting. */
  readonly election: Handshake;
  /** On election ports, behind it. */
  readonly electionLogin: Handshake | undefined;
  readonly #config: ServerConfig;
  readonly #login: PeerLogin | undefined;
  readonly #stages: HandshakeStage[] = [];

  constructor(options: PeerHandshakesOptions) {
    const { ports, config } = options;
    const { peers } = ports.handshakes;
    const given = { clock: ports.clock, log: options.log };
    const { handshakeTimeoutMs: timeoutMs } = config.peerTls;
    this.#config = config;
    this.#login = makeLogin(options);
    const stage = (handshake: Handshake) => this.#stage(callerStage({ ...given, handshake, timeoutMs }));
    const speaksTls = config.sslQuorum || config.portUnification;
    const ids = {
      ownId: config.id,
      members: options.membership.members,
      allowsUnlisted: config.allowUnlistedServers,
      log: options.log,
    };
    const authenticated = this.#login === undefined ? peers : inTurn(peers, this.#login);
    if (speaksTls) {
      this.election = stage(inTurn(peers, serverIdCheck({ ...ids, port: "election" })));
      this.quorum = stage(inTurn(authenticated, serverIdCheck({ ...ids, port: "quorum" })));
    } else {
      this.election = stage(peers);
      this.quorum = this.#login === undefined ? this.election : stage(authenticated);
    }
    if (this.#login === undefined) return;
    const limits = DEFAULT_HANDSHAKE_LIMITS;
    this.electionLogin = this.#stage(new HandshakeStage({ ...given, handshake: this.#login, limits }));
  }

  #stage(stage: HandshakeStage): Handshake {
    this.#stages.push(stage);
    return stage;
  }

  /** Before anybody is dialled or accepted. @throws ConfigError when this server could log in nowhere, or nobody here */
  async open(): Promise<void> {
    try {
      await this.#login?.open();
    } catch (error) {
      if (!(error instanceof KerberosMissingError || error instanceof SaslError)) throw error;
      const key = `section ${this.#config.quorumServerSection}`;
      const hint = error instanceof SaslError ? "Correct principal and keyTab, and see klist -k." : "";
      throw new ConfigError([{ file: this.#config.jaasFile, line: undefined, key, message: error.message, hint }]);
    }
  }

  close(): void {
    for (const stage of this.#stages) stage.close();
  }
}

function makeLogin({ config, ports, membership }: PeerHandshakesOptions): PeerLogin | undefined {
  const { quorumLogin, quorumServerRequiresSasl, quorumLearnerRequiresSasl, quorumServicePrincipal } = config;
  if (quorumLogin === undefined) return undefined;
  return new PeerLogin({
    ...quorumLogin,
    random: ports.random,
    clock: ports.clock,
    acceptsStrangers: !quorumServerRequiresSasl,
    logsIn: quorumLearnerRequiresSasl,
    servicePrincipal: quorumServicePrincipal,
    // Asked for each time, as the membership may change.
    isMemberHost: (name) =>
      [...membership.members.values()].some(({ addresses }) => addresses.some(({ host }) => host === name)),
  });
}
