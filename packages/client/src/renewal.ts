import type { Clock, Timer } from "@vivarium/core/runtime";
import type { Credential } from "./credentials.ts";

export interface RenewalOptions {
  readonly clock: Clock;
  /** Returns the renewable credentials. */
  credentials(): readonly Credential[];
  /** Sends a refreshed credential on the open connection. */
  send(credential: Credential): void;
}

const RENEW_AT_FRACTION = 0.75;
/**
 * Bounds for the renewal delay. The minimum rate-limits renewals if a token has nearly expired or its source keeps
 * failing. The maximum avoids timer overflow.
 */
const MIN_DELAY_MS = 1_000;
const MAX_DELAY_MS = 24 * 60 * 60 * 1000;

/**
 * Refreshes credentials that are given as functions. It does so before each connection, and on an open connection after
 * three quarters of a JWT's lifetime, so that the server never sees the token expire.
 */
export class CredentialRenewal {
  readonly #options: RenewalOptions;
  #timer: Timer | undefined;

  constructor(options: RenewalOptions) {
    this.#options = options;
  }

  /** Refreshes all credentials before a connection attempt. Returns undefined if none is renewable. */
  beforeConnecting(): Promise<unknown> | undefined {
    const credentials = this.#options.credentials();
    if (credentials.length === 0) return undefined;
    return Promise.all(credentials.map((credential) => credential.renew())).then(() => this.schedule());
  }

  /** Schedules the next renewal. Call it whenever a credential is added. */
  schedule(): void {
    this.stop();
    const { clock, credentials } = this.#options;
    const nowMs = clock.wallMs();
    const leftMs = Math.min(...credentials().map(({ auth }) => tokenExpiryMs(auth) - nowMs));
    if (leftMs === Number.POSITIVE_INFINITY) return;
    const waitMs = Math.min(Math.max(leftMs * RENEW_AT_FRACTION, MIN_DELAY_MS), MAX_DELAY_MS);
    this.#timer = clock.setTimer(waitMs, () => void this.#renew(), { background: true });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async #renew(): Promise<void> {
    const { credentials, send } = this.#options;
    const renewed = credentials().map(async (credential) => {
      await credential.renew();
      send(credential);
    });
    // Ignore failures here. If the source also fails for the next connection, `connectFailed` reports it.
    await Promise.allSettled(renewed);
    if (this.#timer !== undefined) this.schedule();
  }
}

/**
 * Returns a JWT's expiry in milliseconds since the Unix epoch, or Infinity for other credentials and JWTs without
 * `exp`.
 */
export function tokenExpiryMs(auth: Uint8Array): number {
  const [, payload] = /^[\w-]+\.([\w-]+)\.[\w-]+\s*$/.exec(Buffer.from(auth).toString("latin1")) ?? [];
  if (payload === undefined) return Number.POSITIVE_INFINITY;
  try {
    const { exp } = JSON.parse(Buffer.from(payload, "base64url").toString("utf8")) as { exp?: unknown };
    return typeof exp === "number" ? exp * 1000 : Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
