/**
 * The GSSAPI mechanism (RFC 4752). Kerberos authenticates both sides, which then negotiate a security layer. As in
 * Apache ZooKeeper, no security layer is used; use TLS to protect the connection.
 *
 *   client: ticket  ─►  server: AP-REP  ─►  client: (empty)  ─►  server: "no layer"  ─►  client: "no layer"
 */
import { type SaslClient, SaslError, type SaslServer } from "../exchange.ts";

/** A GSS-API security context of a client or server. It holds native memory, so its owner must release it. */
export interface GssContext<Step> {
  /**
   * Processes the peer's token.
   *
   * @throws SaslError, or rejects with one
   */
  step(token: Uint8Array): Step;
  /** Adds integrity protection to `bytes`. The context must be established. */
  wrap(bytes: Uint8Array): Uint8Array;
  unwrap(bytes: Uint8Array): Uint8Array;
  /** Returns the client's principal. */
  initiator(): string;
  release(): void;
}

export interface GssStep {
  /** The token to send to the peer; empty if there is none. */
  readonly token: Uint8Array;
  readonly isEstablished: boolean;
}

/**
 * The message that offers or selects no security layer. The first byte is the bit mask of security layers (1 means
 * none). The other three are the maximum message size.
 */
const NO_LAYER = Uint8Array.of(1, 0, 0, 0);

export class GssapiServer implements SaslServer {
  readonly #context: GssContext<GssStep>;
  #state: "context" | "offer" | "choice" | "over" = "context";
  #user: string | undefined;

  constructor(context: GssContext<GssStep>) {
    this.#context = context;
  }

  get user(): string | undefined {
    return this.#user;
  }

  respond(token: Uint8Array): Uint8Array | null {
    try {
      switch (this.#state) {
        case "context":
          return this.#establish(token);
        case "offer":
          return this.#offer();
        case "choice":
          return this.#finish(token);
        default:
          throw new SaslError("received a SASL token after the exchange completed");
      }
    } catch (error) {
      this.dispose();
      throw error;
    }
  }

  #establish(token: Uint8Array): Uint8Array {
    const step = this.#context.step(token);
    if (!step.isEstablished) return step.token;
    if (step.token.length === 0) return this.#offer();
    this.#state = "offer";
    return step.token;
  }

  #offer(): Uint8Array {
    this.#state = "choice";
    return this.#context.wrap(NO_LAYER);
  }

  /**
   * Checks the client's choice of security layer and completes the exchange. An authorization ID that the client
   * appends to its choice is ignored: the user is always the authenticated principal.
   */
  #finish(token: Uint8Array): null {
    const choice = this.#context.unwrap(token);
    if (choice[0] !== NO_LAYER[0] || choice.length < NO_LAYER.length) {
      throw new SaslError("the client wants a security layer, which was not offered");
    }
    this.#user = this.#context.initiator();
    this.dispose();
    return null;
  }

  dispose(): void {
    if (this.#state !== "over") this.#context.release();
    this.#state = "over";
  }
}

export class GssapiClient implements SaslClient {
  readonly mechanism = "GSSAPI";
  readonly #context: GssContext<Promise<GssStep>>;
  #isEstablished = false;
  #isComplete = false;
  /** True while a step runs on another thread. The context must not be released until it finishes. */
  #isBusy = false;
  #isFinished = false;
  #isReleased = false;

  constructor(context: GssContext<Promise<GssStep>>) {
    this.#context = context;
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  async respond(token: Uint8Array): Promise<Uint8Array> {
    this.#isBusy = true;
    try {
      const response = this.#isEstablished ? this.#choose(token) : await this.#establish(token);
      this.#isFinished ||= this.#isComplete;
      return response;
    } catch (error) {
      this.#isFinished = true;
      throw error;
    } finally {
      this.#isBusy = false;
      if (this.#isFinished) this.dispose();
    }
  }

  async #establish(token: Uint8Array): Promise<Uint8Array> {
    const step = await this.#context.step(token);
    this.#isEstablished = step.isEstablished;
    return step.token;
  }

  #choose(token: Uint8Array): Uint8Array {
    const offered = this.#context.unwrap(token)[0] ?? 0;
    if ((offered & 1) === 0) throw new SaslError("the server wants a security layer, which ZooKeeper does not have");
    const choice = this.#context.wrap(NO_LAYER);
    this.#isComplete = true;
    return choice;
  }

  dispose(): void {
    this.#isFinished = true;
    if (this.#isBusy || this.#isReleased) return;
    this.#isReleased = true;
    this.#context.release();
  }
}
