import type { Id } from "@vivarium/core/protocol";
import type { Logger, Random } from "@vivarium/core/runtime";
import { isVerifier, MAX_TOKEN_BYTES, SaslError, type SaslServer, SaslServerFactory } from "@vivarium/core/sasl";
import { type NameMapping, type SaslLogin, type ServerConfig, saslId } from "../config/index.ts";

/** Apache's server and clients hard-code this service name and host name. */
const SERVICE = "zookeeper";
const HOST = "zk-sasl-md5";

export interface SaslResponse {
  readonly token: Uint8Array | null;
  /** The identities that the client has authenticated as. Empty until the exchange completes. */
  readonly ids: readonly Id[];
}

/**
 * Authenticates clients with SASL: tracks the exchanges in progress, and maps authenticated names to ACL identities.
 */
export class SaslLogins {
  readonly #acceptor: SaslServerFactory;
  readonly #naming: NameMapping;
  readonly #superUsers: ReadonlySet<string>;
  /** The exchanges in progress, by connection. */
  readonly #exchanges = new WeakMap<object, SaslServer>();

  private constructor(acceptor: SaslServerFactory, config: ServerConfig) {
    this.#acceptor = acceptor;
    this.#superUsers = config.saslSuperUsers;
    this.#naming = {
      rules: config.saslNameRules,
      defaultRealm: acceptor.defaultRealm,
      keepsHost: !config.saslRemovesHost,
      keepsRealm: !config.saslRemovesRealm,
    };
  }

  /** @throws KerberosMissingError, SaslError */
  static async open(login: SaslLogin, { config, random }: { config: ServerConfig; random: Random }) {
    return new SaslLogins(await SaslServerFactory.open(login, { random, service: SERVICE, host: HOST }), config);
  }

  /** Continues the connection's exchange, or starts one. @throws SaslError if authentication fails */
  respond(connection: object, token: Uint8Array): SaslResponse {
    if (token.length > MAX_TOKEN_BYTES)
      throw new SaslError(`the SASL token has ${token.length} bytes; the limit is ${MAX_TOKEN_BYTES}`);
    const exchange = this.#exchanges.get(connection) ?? this.#acceptor.begin(token);
    this.#exchanges.delete(connection);
    const response = exchange.respond(token);
    const { user } = exchange;
    if (user === undefined) this.#exchanges.set(connection, exchange);
    return { token: response, ids: user === undefined ? [] : this.#idsOf(user) };
  }

  /** Discards the exchange of a closed connection, if one is in progress. */
  forget(connection: object): void {
    this.#exchanges.get(connection)?.dispose?.();
    this.#exchanges.delete(connection);
  }

  #idsOf(user: string): Id[] {
    const id = saslId(user, this.#naming);
    const identity = { scheme: "sasl", id };
    return this.#superUsers.has(id) ? [identity, { scheme: "super", id: "" }] : [identity];
  }
}

/** Warns at startup if clients can use DIGEST-MD5. */
export function warnAboutDigestMd5(login: SaslLogin, logger: Logger): void {
  const plaintextCount = [...login.users.values()].filter((secret) => !isVerifier(secret)).length;
  if (plaintextCount === 0) return;
  const message =
    "clients can log in with DIGEST-MD5, which is obsolete (RFC 6331): an eavesdropper can guess passwords offline. Use TLS, or use SCRAM-SHA-256 with hashed passwords in the JAAS file if the clients support it";
  logger.warn(message, { users: plaintextCount });
}
