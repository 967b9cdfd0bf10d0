/** How clients log in by SASL: the conversations under way, and what names become of those who have logged in. */

import type { Id } from "@vivarium/core/protocol";
import type { Logger, Random } from "@vivarium/core/runtime";
import { Door, isVerifier, MAX_TOKEN_BYTES, SaslError, type SaslServer } from "@vivarium/core/sasl";
import { type Naming, type SaslLogin, type ServerConfig, saslId } from "../config/index.ts";

/** Both names are fixed between Apache's server and its clients. */
const SERVICE = "zookeeper";
const HOST = "zk-sasl-md5";

export interface SaslAnswer {
  readonly token: Uint8Array | null;
  /** What the client has proven by now; none while the conversation goes on. */
  readonly ids: readonly Id[];
}

export class SaslLogins {
  readonly #door: Door;
  readonly #naming: Naming;
  readonly #superUsers: ReadonlySet<string>;
  /** Conversations that are not over, by the connection that each lives on. */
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

  /** Goes on with the connection's conversation, or begins one. @throws SaslError when it has failed */
  respond(connection: object, token: Uint8Array): SaslAnswer {
    if (token.length > MAX_TOKEN_BYTES) throw new SaslError(`a token of ${token.length} bytes`);
    const conversation = this.#conversations.get(connection) ?? this.#door.begin(token);
    this.#conversations.delete(connection);
    const answer = conversation.respond(token);
    const { user } = conversation;
    if (user === undefined) this.#conversations.set(connection, conversation);
    return { token: answer, ids: user === undefined ? [] : this.#idsOf(user) };
  }

  /** The connection is over, perhaps in the middle of a conversation. */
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

/** Said once, when the server starts. */
export function warnOfPasswords(login: SaslLogin, logger: Logger): void {
  const inTheClear = [...login.users.values()].filter((secret) => !isVerifier(secret)).length;
  if (inTheClear === 0) return;
  const message =
    "clients can log in by DIGEST-MD5, which was given up in 2011: whoever hears them can guess their passwords. Use TLS beside it, or SCRAM-SHA-256 where clients have it, with passwords hashed in the JAAS file";
  logger.warn(message, { users: inTheClear });
}
