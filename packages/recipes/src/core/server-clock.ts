/**
 * The time by the servers' clock, which is the leader's: so that it does not matter whose own clock is wrong. It is read off a
 * write, and counted on by the client's monotonic clock; it is right to about one round trip.
 */
import { ConnectionLossError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { FOREVER, isReplaced, untilConnected } from "@vivarium/client/internal";
import { perClient } from "./per-client.ts";

const CLOCK_PATH = "/vivarium/clock";
/** After so long it is read again: clocks drift, and leaders change. */
const READ_AGAIN_MS = 60_000;

export class ServerClock {
  readonly #zk: ZooKeeper;
  #offset: Promise<number> | undefined;
  #readAtMs = 0;

  constructor(zk: ZooKeeper) {
    this.#zk = zk;
  }

  /** Milliseconds since 1970. @throws SessionExpiredError, NoAuthError */
  async nowMs(): Promise<number> {
    const { clock } = this.#zk.ports;
    if (this.#offset === undefined || clock.monotonicMs() - this.#readAtMs > READ_AGAIN_MS) {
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
    const { clock } = zk.ports;
    for (let isMissing = false; ; ) {
      try {
        if (isMissing) await zk.ensurePath(CLOCK_PATH, FOREVER);
        // With a wait for a connection in between, or a connection's end, it would be right to much less.
        if (zk.state !== "connected") await untilConnected(zk);
        const sentMs = clock.monotonicMs();
        const { mtime } = await zk.setData(CLOCK_PATH, null, FOREVER);
        return mtime - (sentMs + clock.monotonicMs()) / 2;
      } catch (error) {
        isMissing = error instanceof NoNodeError;
        if (!(isMissing || error instanceof ConnectionLossError || isReplaced(zk, error))) throw error;
      }
    }
  }
}

export const serverClockOf = perClient((zk) => new ServerClock(zk));
