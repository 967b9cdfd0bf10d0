import type { PacketStream } from "../../quorum-transport/index.ts";

const MAX_HEARTBEAT_MS = 250;
/** The short timeout of `fastFailover`, in heartbeats. */
export const SILENT_HEARTBEATS = 8;

/** The time between two heartbeats. It shrinks if syncLimit is below the usual short timeout. */
export function heartbeatMsFor(syncTimeoutMs: number): number {
  return Math.min(MAX_HEARTBEAT_MS, syncTimeoutMs / SILENT_HEARTBEATS);
}

/**
 * Measures for how long nothing has arrived from a leader or observer master. It counts the heartbeat intervals of this
 * server's own timer instead of time, so a stall of this process, however long, is only one of them.
 */
export class Silence {
  readonly #stream: PacketStream;
  #heartbeats = 0;
  #receivedBytes = 0;

  constructor(stream: PacketStream) {
    this.#stream = stream;
  }

  /**
   * Call this once per heartbeat interval.
   * @param isExcused whether the peer has announced a long step, whose time does not count
   */
  onHeartbeat(isExcused: boolean): void {
    if (this.#stream.isPaused || this.#hasReceived) this.#heartbeats = 0;
    else if (!isExcused) this.#heartbeats++;
    this.#receivedBytes = this.#stream.totalReceivedBytes;
  }

  /** For how many heartbeat intervals the peer has been silent. */
  get heartbeats(): number {
    return this.#hasReceived ? 0 : this.#heartbeats;
  }

  get #hasReceived(): boolean {
    return this.#stream.totalReceivedBytes !== this.#receivedBytes;
  }
}
