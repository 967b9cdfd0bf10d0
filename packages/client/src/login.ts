/**
 * Logging in by SASL: each connection anew, before anything else is said on it. What the server's tokens are answered is for
 * the mechanism of `@vivarium/sasl` to say; Kerberos has to ask others for it, so that an answer may take its time.
 */
import type { Random } from "@vivarium/core/runtime";
import { DigestMd5Client, Kerberos, type SaslClient, SaslError, ScramClient } from "@vivarium/core/sasl";

/** Who logs in, and how. */
export type SaslOptions = PasswordLogin | TicketLogin;

/** By a password that the server knows. */
export interface PasswordLogin {
  /**
   * DIGEST-MD5, the default, is what Apache ZooKeeper has for passwords; use TLS beside it. Vivarium has SCRAM-SHA-256 too,
   * for which the server need not know the password.
   */
  mechanism?: "DIGEST-MD5" | "SCRAM-SHA-256";
  user: string;
  password: string;
}

/** By Kerberos, which needs the npm package koffi and the system's MIT Kerberos. */
export interface TicketLogin {
  mechanism: "GSSAPI";
  /** The principal, "bob@EXAMPLE.COM". Default: whoever has the tickets. */
  user?: string;
  /** A file with its key; tickets are then got and renewed by themselves. Default: the tickets of `kinit`. */
  keyTab?: string;
  /** Where the tickets are, "FILE:/tmp/tickets"; default: where `kinit` puts them. */
  ticketCache?: string;
  /** The server's principal, "zookeeper/zk1.example.com". Default: zookeeper on the host that is connected to. */
  server?: string;
}

/** Both names are fixed between Apache's server and its clients. */
const SERVICE = "zookeeper";
const HOST = "zk-sasl-md5";

const MECHANISMS = { "DIGEST-MD5": DigestMd5Client, "SCRAM-SHA-256": ScramClient } as const;

/** What is wrong with the options, if anything. */
export function saslProblem(options: SaslOptions): string | undefined {
  if (options.mechanism === "GSSAPI") return undefined;
  const { mechanism = "DIGEST-MD5", user, password } = options;
  if (!Object.hasOwn(MECHANISMS, mechanism)) {
    return `there is no mechanism ${mechanism}; write one of ${Object.keys(MECHANISMS).join(", ")}, GSSAPI`;
  }
  if (typeof user !== "string" || user === "") return "user must be a name";
  return typeof password === "string" ? undefined : "password must be text";
}

/** One conversation, on one connection. */
export class Login {
  readonly #begin: () => Promise<SaslClient>;
  #client: SaslClient | undefined;
  #isOver = false;

  /** `host`: the server's, as it was dialled. */
  constructor(options: SaslOptions, { random, host }: { random: Random; host: string }) {
    this.#begin = async () => {
      if (options.mechanism === "GSSAPI") return beginKerberos(options, host);
      const { mechanism = "DIGEST-MD5", user, password } = options;
      return new MECHANISMS[mechanism]({ user, password, random, service: SERVICE, host: HOST });
    };
  }

  /** The answer to the server's token, of which the first is empty; null: the login is over. Rejects with a SaslError. */
  async respond(token: Uint8Array): Promise<Uint8Array | null> {
    this.#client ??= await this.#begin();
    const client = this.#client;
    if (this.#isOver) client.dispose?.();
    if (client.isComplete || this.#isOver) return null;
    const answer = await client.respond(token);
    if (answer === null && !client.isComplete) throw new SaslError("the server ended the login before its end");
    return answer;
  }

  /** The connection is gone, perhaps in the middle of it. */
  end(): void {
    this.#isOver = true;
    this.#client?.dispose?.();
  }
}

async function beginKerberos(options: TicketLogin, host: string): Promise<SaslClient> {
  const { user: principal, keyTab, ticketCache, server = `${SERVICE}@${host}` } = options;
  return (await Kerberos.load()).client({ principal, keyTab, ticketCache }, server);
}
