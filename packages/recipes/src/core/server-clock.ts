import { ConnectionLossError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { isSessionReplaced, NO_TIMEOUT, untilConnected } from "@vivarium/client/internal";
import { perClient } from "./per-client.ts";

const CLOCK_PATH = "/vivarium/clock";
/** How often the offset is measured again, because clocks drift and leaders change. */
const REFRESH_INTERVAL_MS = 60_000;

/**
 * Estimates the time on the leader's clock, so that recipes are immune to clock skew between clients. It reads the
 * mtime of a write and extrapolates with the local monotonic clock. It is accurate to about one round trip.
 */
export class ServerClock {
  readonly #zk: ZooKeeper;
  #offset: Promise<number> | undefined;
  #readAtMs = 0;

  constructor(zk: ZooKeeper) {
    this.#zk = zk;
  }

  /**
   * Returns the time in milliseconds since the Unix epoch.
   * @throws SessionExpiredError, NoAuthError
   */
  async nowMs(): Promise<number> {
    const { clock } = this.#zk.environment;
    if (this.#offset === undefined || clock.monotonicMs() - this.#readAtMs > REFRESH_INTERVAL_MS) {
      this.#readAtMs = clock.monotonicMs();
      this.#offset = this.#read();
      this.#offset.catch(() => {
        this.#offset = undefined;
      });
    }
    const offset = await this.#offset;
    return Math.round(clock.monotonicMs() + offset);
  }

  async #read(): Promise<number> {
    const zk = this.#zk;
    const { clock } = zk.environment;
    for (let isMissing = false; ; ) {
      try {
        if (isMissing) await zk.ensurePath(CLOCK_PATH, NO_TIMEOUT);
        // Connect before starting the measurement, because waiting for a connection would distort the round-trip time.
        if (zk.state !== "connected") await untilConnected(zk);
        const sentMs = clock.monotonicMs();
        const { mtime } = await zk.setData(CLOCK_PATH, null, NO_TIMEOUT);
        return mtime - (sentMs + clock.monotonicMs()) / 2;
      } catch (error) {
        isMissing = error instanceof NoNodeError;
        if (!(isMissing || error instanceof ConnectionLossError || isSessionReplaced(zk, error))) throw error;
      }
    }
  }
}

export const serverClockOf = perClient((zk) => new ServerClock(zk));
