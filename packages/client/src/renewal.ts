/**
 * Identities whose proof is asked for anew, because it ends: tokens. That is done before each connection, and on one that
 * stands when three quarters of the time of a JSON Web Token are over, so that the server never sees its end.
 */
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { Credential } from "./credentials.ts";

export interface RenewalOptions {
  readonly clock: Clock;
  /** Those that can be renewed. */
  credentials(): readonly Credential[];
  /** Its new proof is there, for the connection that stands. */
  prove(credential: Credential): void;
}

const SHARE_OF_LIFE = 0.75;
/** A token that is nearly over, or a source that fails, is not asked for more often; and timers have a longest time. */
const SHORTEST_WAIT_MS = 1_000;
const LONGEST_WAIT_MS = 24 * 60 * 60 * 1000;

export class Renewal {
  readonly #options: RenewalOptions;
  #timer: Timer | undefined;

  constructor(options: RenewalOptions) {
    this.#options = options;
  }

  /** Fresh proofs for a connection that is about to begin; undefined when there is nothing to wait for. */
  beforeConnecting(): Promise<unknown> | undefined {
    const credentials = this.#options.credentials();
    if (credentials.length === 0) return undefined;
    return Promise.all(credentials.map((credential) => credential.renew())).then(() => this.plan());
  }

  /** Sets the time of the next renewal; to be called when there is a new credential. */
  plan(): void {
    this.stop();
    const { clock, credentials } = this.#options;
    const nowMs = clock.wallMs();
    const leftMs = Math.min(...credentials().map(({ auth }) => endOfToken(auth) - nowMs));
    if (leftMs === Number.POSITIVE_INFINITY) return;
    const waitMs = Math.min(Math.max(leftMs * SHARE_OF_LIFE, SHORTEST_WAIT_MS), LONGEST_WAIT_MS);
    this.#timer = clock.setTimer(waitMs, () => void this.#renew(), { background: true });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async #renew(): Promise<void> {
    const { credentials, prove } = this.#options;
    const renewed = credentials().map(async (credential) => {
      await credential.renew();
      prove(credential);
    });
    // Who gives no new one now may do so for the next connection, whose failure is told.
    await Promise.allSettled(renewed);
    if (this.#timer !== undefined) this.plan();
  }
}

/** In milliseconds since 1970; Infinity for what is no JSON Web Token, or has no end. */
export function endOfToken(auth: Uint8Array): number {
  const [, payload] = /^[\w-]+\.([\w-]+)\.[\w-]+\s*$/.exec(Buffer.from(auth).toString("latin1")) ?? [];
  if (payload === undefined) return Number.POSITIVE_INFINITY;
  try {
    const { exp } = JSON.parse(Buffer.from(payload, "base64url").toString("utf8")) as { exp?: unknown };
    return typeof exp === "number" ? exp * 1000 : Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
