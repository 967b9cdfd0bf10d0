import { decode } from "@vivarium/core/jute";
import { ErrorCode, OpCode, SaslToken } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Client, type SaslClient, SaslError, ScramClient } from "@vivarium/core/sasl";
import { Caller, ConnectionLost, type Session, SessionExpired } from "../caller.ts";
import type { Assailant, Target } from "./assailant.ts";
import { cut, extended, flipped, pick } from "./damage.ts";

/** The user in the server's JAAS configuration. */
export const USER = { user: "bob", password: "secret" } as const;

const NOTHING: Uint8Array = new Uint8Array(0);
const LONGEST = 900_000;

/** A mutation of a token or of the password. `earlier` is the final token of a previous exchange. */
interface Damage {
  readonly name: string;
  readonly password?: string;
  /** Mutates a token. Omitted if the password is wrong instead. */
  readonly of?: (random: SeededRandom, token: Uint8Array, earlier: Uint8Array) => Uint8Array;
  /** The login may still succeed, because the mutation may affect only fields that are not authenticated. */
  readonly mayPass?: true;
}

const damages: readonly Damage[] = [
  { name: "flipped bits", of: flipped, mayPass: true },
  { name: "a short token", of: cut, mayPass: true },
  { name: "a long token", of: extended, mayPass: true },
  { name: "random bytes", of: (random) => random.bytes(random.int(300)) },
  { name: "an empty token", of: () => NOTHING, mayPass: true },
  { name: "a token replayed from another exchange", of: (_random, _token, earlier) => earlier },
  { name: "a duplicated token", of: (_random, token) => new Uint8Array(Buffer.concat([token, token])), mayPass: true },
  { name: "a wrong password", password: "Secret" },
];
/** Used rarely, so that it does not dominate the load. */
const long: Damage = { name: "a token of 900 kB", of: (random) => new Uint8Array(LONGEST).fill(random.int(256)) };

/**
 * Performs SASL logins in which one token is corrupted, empty or replayed from another exchange. The server may reject
 * the token or continue, but must not authenticate a client that has not proved its password in this exchange.
 */
export class LoginAssailant implements Assailant {
  readonly #port: number;
  readonly #random: SeededRandom;
  #session: Session | undefined;
  #earlier = NOTHING;

  constructor({ port, random }: Target) {
    this.#port = port;
    this.#random = random;
  }

  async assail(): Promise<string[]> {
    const random = this.#random;
    const Mechanism = random.int(4) === 0 ? ScramClient : DigestMd5Client;
    const damage = random.int(1000) === 0 ? long : pick(random, damages);
    const { user, password } = { ...USER, ...damage };
    const by = new Mechanism({ user, password, service: "zookeeper", host: "zk-sasl-md5", random });
    const name = `login by ${by.mechanism}: ${damage.name}`;
    const client = await this.#connect();
    try {
      // The first token contains no credentials, so mutating it need not prevent the login.
      const damagedStep = random.int(2);
      const isIn = await this.#logIn(client, by, { ...damage, damagedStep });
      const hasProof = damage.mayPass || (damage.of !== undefined && damagedStep === 0);
      if (isIn && !hasProof) throw new Error(`${name} was accepted without valid credentials`);
    } catch (error) {
      if (!(error instanceof ConnectionLost || error instanceof SaslError)) throw error;
    } finally {
      client.destroy();
    }
    return [name];
  }

  async #connect(): Promise<Caller> {
    const session = this.#session;
    try {
      const client = await Caller.connect({ port: this.#port, ...(session && { session }) });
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
    client: Caller,
    by: SaslClient,
    { of, damagedStep }: Damage & { readonly damagedStep: number },
  ): Promise<boolean> {
    let heard = NOTHING;
    for (let step = 0; ; step++) {
      const honest = await by.respond(heard);
      if (honest === null) return by.isComplete;
      const isDamaged = of !== undefined && step === damagedStep;
      const token = isDamaged ? of(this.#random, honest, this.#earlier) : honest;
      if (step === 1) this.#earlier = honest;
      const reply = await client.request(OpCode.sasl, SaslToken, { token });
      if (reply.err !== ErrorCode.OK) return false;
      heard = decode(SaslToken, reply.body).token ?? NOTHING;
    }
  }
}
