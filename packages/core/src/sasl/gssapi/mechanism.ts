/**
 * GSSAPI (RFC 4752): Kerberos proves both sides to one another, then they agree on a layer over what follows. Here that is
 * none, as between Apache's server and its clients; TLS is for that.
 *
 *   client: ticket  ─►  server: its proof  ─►  client: (empty)  ─►  server: "no layer"  ─►  client: "no layer"
 */
import { type SaslClient, SaslError, type SaslServer } from "../conversation.ts";

/** One context of GSS-API, of either side. Its owner releases it, for its memory is not JavaScript's. */
export interface GssContext<Step> {
  /** Takes the other side's token. @throws SaslError, or rejects with one */
  step(token: Uint8Array): Step;
  /** Protects bytes against change, once the context is established. */
  wrap(bytes: Uint8Array): Uint8Array;
  unwrap(bytes: Uint8Array): Uint8Array;
  /** The principal of the side that began. */
  initiator(): string;
  release(): void;
}

export interface GssStep {
  /** For the other side; empty: nothing to say. */
  readonly token: Uint8Array;
  readonly isEstablished: boolean;
}

/** The layers that are offered or chosen in the first byte, and in the others the longest message: none. */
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
          throw new SaslError("a token behind the end of the conversation");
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

  /** Behind the choice the client may say as whom it wants to act; who it is has been proven, and nothing else counts. */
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
  /** A step is on its way in another thread, which must not lose its memory. */
  #isBusy = false;
  #isOver = false;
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
      const answer = this.#isEstablished ? this.#choose(token) : await this.#establish(token);
      this.#isOver ||= this.#isComplete;
      return answer;
    } catch (error) {
      this.#isOver = true;
      throw error;
    } finally {
      this.#isBusy = false;
      if (this.#isOver) this.dispose();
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
    this.#isOver = true;
    if (this.#isBusy || this.#isReleased) return;
    this.#isReleased = true;
    this.#context.release();
  }
}
