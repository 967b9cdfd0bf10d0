import { decode } from "@vivarium/core/jute";
import { ErrorCode, OpCode, SaslToken } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Client, type SaslClient, SaslError, ScramClient } from "@vivarium/core/sasl";
import { CheckingClient, ConnectionLost, type Session, SessionExpired } from "../support/checking-client.ts";
import type { Fuzzer, Target } from "./fuzzer.ts";
import { extended, flipped, pick, truncated } from "./mutations.ts";

/** The user in the server's JAAS configuration. */
export const USER = { user: "bob", password: "secret" } as const;

const NOTHING: Uint8Array = new Uint8Array(0);
const LONGEST = 900_000;

/** A mutation of a token or of the password. `earlier` is the final token of a previous exchange. */
interface Mutation {
  readonly name: string;
  readonly password?: string;
  /** Mutates a token. Omitted if the password is wrong instead. */
  readonly of?: (random: SeededRandom, token: Uint8Array, earlier: Uint8Array) => Uint8Array;
  /** The login may still succeed, because the mutation may affect only fields that are not authenticated. */
  readonly mayPass?: true;
}

const mutations: readonly Mutation[] = [
  { name: "flipped bits", of: flipped, mayPass: true },
  { name: "a short token", of: truncated, mayPass: true },
  { name: "a long token", of: extended, mayPass: true },
  { name: "random bytes", of: (random) => random.bytes(random.int(300)) },
  { name: "an empty token", of: () => NOTHING, mayPass: true },
  { name: "a token replayed from another exchange", of: (_random, _token, earlier) => earlier },
  { name: "a duplicated token", of: (_random, token) => new Uint8Array(Buffer.concat([token, token])), mayPass: true },
  { name: "a wrong password", password: "Secret" },
];
/** Used rarely, so that it does not dominate the load. */
const long: Mutation = { name: "a token of 900 kB", of: (random) => new Uint8Array(LONGEST).fill(random.int(256)) };

/**
 * Performs SASL logins in which one token is corrupted, empty or replayed from another exchange. The server may reject
 * the token or continue, but must not authenticate a client that has not proved its password in this exchange.
 */
export class SaslFuzzer implements Fuzzer {
  readonly #port: number;
  readonly #random: SeededRandom;
  #session: Session | undefined;
  #earlier = NOTHING;

  constructor({ port, random }: Target) {
    this.#port = port;
    this.#random = random;
  }

  async fuzz(): Promise<string[]> {
    const random = this.#random;
    const Mechanism = random.int(4) === 0 ? ScramClient : DigestMd5Client;
    const mutation = random.int(1000) === 0 ? long : pick(random, mutations);
    const { user, password } = { ...USER, ...mutation };
    const by = new Mechanism({ user, password, service: "zookeeper", host: "zk-sasl-md5", random });
    const name = `login by ${by.mechanism}: ${mutation.name}`;
    const client = await this.#connect();
    try {
      // The first token contains no credentials, so mutating it need not prevent the login.
      const mutatedStep = random.int(2);
      const isAuthenticated = await this.#logIn(client, by, { ...mutation, mutatedStep });
      const mayBeValid = mutation.mayPass || (mutation.of !== undefined && mutatedStep === 0);
      if (isAuthenticated && !mayBeValid) throw new Error(`${name} was accepted without valid credentials`);
    } catch (error) {
      if (!(error instanceof ConnectionLost || error instanceof SaslError)) throw error;
    } finally {
      client.destroy();
    }
    return [name];
  }

  async #connect(): Promise<CheckingClient> {
    const session = this.#session;
    try {
      const client = await CheckingClient.connect({ port: this.#port, ...(session && { session }) });
      this.#session = client.session;
      return client;
    } catch (error) {
      if (!(error instanceof SessionExpired)) throw error;
      this.#session = undefined;
      return this.#connect();
    }
  }

  /**
   * Returns whether the server accepted the login.
   *
   * @throws SaslError if the server's challenge is invalid for this client.
   */
  async #logIn(
    client: CheckingClient,
    by: SaslClient,
    { of, mutatedStep }: Mutation & { readonly mutatedStep: number },
  ): Promise<boolean> {
    let challenge = NOTHING;
    for (let step = 0; ; step++) {
      const unmodified = await by.respond(challenge);
      if (unmodified === null) return by.isComplete;
      const isMutated = of !== undefined && step === mutatedStep;
      const token = isMutated ? of(this.#random, unmodified, this.#earlier) : unmodified;
      if (step === 1) this.#earlier = unmodified;
      const reply = await client.request(OpCode.sasl, SaslToken, { token });
      if (reply.err !== ErrorCode.OK) return false;
      challenge = decode(SaslToken, reply.body).token ?? NOTHING;
    }
  }
}
