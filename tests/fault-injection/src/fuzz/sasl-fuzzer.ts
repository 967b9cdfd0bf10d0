import { decode } from "@vivarium/core/jute";
import { ErrorCode, OpCode, SaslToken } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Client, type SaslClient, SaslError, ScramClient } from "@vivarium/core/sasl";
import { CheckingClient, ConnectionLost, type Session, SessionExpired } from "@vivarium/test-support/processes";
import type { Fuzzer, Target } from "./fuzzer.ts";
import { extended, flipBits, pick, truncated } from "./mutations.ts";

/** The user in the server's JAAS configuration. */
export const USER = { user: "bob", password: "secret" } as const;

const NOTHING: Uint8Array = new Uint8Array(0);
const OVERSIZED_TOKEN_BYTES = 900_000;

/** A mutation of a SASL token or of the password. */
interface Mutation {
  readonly name: string;
  readonly password?: string;
  /**
   * Mutates a token. `previousToken` is the final token of a previous exchange. Omitted if the password is wrong
   * instead.
   */
  readonly mutate?: (random: SeededRandom, token: Uint8Array, previousToken: Uint8Array) => Uint8Array;
  /** The login may still succeed, because the mutation may affect only fields that are not authenticated. */
  readonly maySucceed?: true;
}

const mutations: readonly Mutation[] = [
  { name: "flipped bits", mutate: flipBits, maySucceed: true },
  { name: "a short token", mutate: truncated, maySucceed: true },
  { name: "a long token", mutate: extended, maySucceed: true },
  { name: "random bytes", mutate: (random) => random.bytes(random.int(300)) },
  { name: "an empty token", mutate: () => NOTHING, maySucceed: true },
  { name: "a token replayed from another exchange", mutate: (_random, _token, previousToken) => previousToken },
  {
    name: "a duplicated token",
    mutate: (_random, token) => new Uint8Array(Buffer.concat([token, token])),
    maySucceed: true,
  },
  { name: "a wrong password", password: "Secret" },
];
/** A mutation that sends a very large token. It is used rarely, so that it does not dominate the load. */
const oversizedToken: Mutation = {
  name: "a token of 900 kB",
  mutate: (random) => new Uint8Array(OVERSIZED_TOKEN_BYTES).fill(random.int(256)),
};

/**
 * Performs SASL logins in which one token is corrupted, empty or replayed from another exchange. The server may reject
 * the token or continue, but must not authenticate a client that has not proved its password in this exchange.
 */
export class SaslFuzzer implements Fuzzer {
  readonly #port: number;
  readonly #random: SeededRandom;
  #session: Session | undefined;
  #previousToken = NOTHING;

  constructor({ port, random }: Target) {
    this.#port = port;
    this.#random = random;
  }

  async fuzz(): Promise<string[]> {
    const random = this.#random;
    const Mechanism = random.int(4) === 0 ? ScramClient : DigestMd5Client;
    const mutation = random.int(1000) === 0 ? oversizedToken : pick(random, mutations);
    const { user, password } = { ...USER, ...mutation };
    const saslClient = new Mechanism({ user, password, service: "zookeeper", host: "zk-sasl-md5", random });
    const name = `login by ${saslClient.mechanism}: ${mutation.name}`;
    const client = await this.#connect();
    try {
      // The first token contains no credentials, so mutating it need not prevent the login.
      const mutatedStep = random.int(2);
      const isAuthenticated = await this.#logIn(client, saslClient, { ...mutation, mutatedStep });
      const mayBeValid = mutation.maySucceed || (mutation.mutate !== undefined && mutatedStep === 0);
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
    saslClient: SaslClient,
    { mutate, mutatedStep }: Mutation & { readonly mutatedStep: number },
  ): Promise<boolean> {
    let challenge = NOTHING;
    for (let step = 0; ; step++) {
      const unmodified = await saslClient.respond(challenge);
      if (unmodified === null) return saslClient.isComplete;
      const isMutated = mutate !== undefined && step === mutatedStep;
      const token = isMutated ? mutate(this.#random, unmodified, this.#previousToken) : unmodified;
      if (step === 1) this.#previousToken = unmodified;
      const reply = await client.request(OpCode.sasl, SaslToken, { token });
      if (reply.err !== ErrorCode.OK) return false;
      challenge = decode(SaslToken, reply.body).token ?? NOTHING;
    }
  }
}
