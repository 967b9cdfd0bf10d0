import type { Id } from "@vivarium/core/protocol";
import type { Logger, Random } from "@vivarium/core/runtime";
import { Door, isVerifier, MAX_TOKEN_BYTES, SaslError, type SaslServer } from "@vivarium/core/sasl";
import { type Naming, type SaslLogin, type ServerConfig, saslId } from "../config/index.ts";

/** Apache's server and clients hard-code this service name and host name. */
const SERVICE = "zookeeper";
const HOST = "zk-sasl-md5";

export interface SaslAnswer {
  readonly token: Uint8Array | null;
  /** The identities that the client has authenticated as. Empty until the exchange completes. */
  readonly ids: readonly Id[];
}

/**
 * Authenticates clients with SASL: tracks the exchanges in progress, and maps authenticated names to ACL identities.
 */
export class SaslLogins {
  readonly #door: Door;
  readonly #naming: Naming;
  readonly #superUsers: ReadonlySet<string>;
  /** The exchanges in progress, by connection. */
  readonly #conversations = new WeakMap<object, SaslServer>();

  private constructor(door: Door, config: ServerConfig) {
    this.#door = door;
    this.#superUsers = config.saslSuperUsers;
    this.#naming = {
      rules: config.saslNameRules,
      defaultRealm: door.defaultRealm,
      keepsHost: !config.saslRemovesHost,
      keepsRealm: !config.saslRemovesRealm,
    };
  }

  /** @throws KerberosMissingError, SaslError */
  static async open(login: SaslLogin, { config, random }: { config: ServerConfig; random: Random }) {
    return new SaslLogins(await Door.open({ ...login, random, service: SERVICE, host: HOST }), config);
  }

  /** Continues the connection's exchange, or starts one. @throws SaslError if authentication fails */
  respond(connection: object, token: Uint8Array): SaslAnswer {
    if (token.length > MAX_TOKEN_BYTES)
      throw new SaslError(`the SASL token has ${token.length} bytes; the limit is ${MAX_TOKEN_BYTES}`);
    const conversation = this.#conversations.get(connection) ?? this.#door.begin(token);
    this.#conversations.delete(connection);
    const answer = conversation.respond(token);
    const { user } = conversation;
    if (user === undefined) this.#conversations.set(connection, conversation);
    return { token: answer, ids: user === undefined ? [] : this.#idsOf(user) };
  }

  /** Discards the exchange of a closed connection, if one is in progress. */
  forget(connection: object): void {
    this.#conversations.get(connection)?.dispose?.();
    this.#conversations.delete(connection);
  }

  #idsOf(user: string): Id[] {
    const id = saslId(user, this.#naming);
    const own = { scheme: "sasl", id };
    return this.#superUsers.has(id) ? [own, { scheme: "super", id: "" }] : [own];
  }
}

/** Warns at startup if clients can use DIGEST-MD5. */
export function warnOfPasswords(login: SaslLogin, logger: Logger): void {
  const inTheClear = [...login.users.values()].filter((secret) => !isVerifier(secret)).length;
  if (inTheClear === 0) return;
  const message =
    "clients can log in with DIGEST-MD5, which is obsolete (RFC 6331): an eavesdropper can guess passwords offline. Use TLS, or use SCRAM-SHA-256 with hashed passwords in the JAAS file if the clients support it";
  logger.warn(message, { users: inTheClear });
}
