import type { PacketStream } from "../../quorum-transport/index.ts";

const MAX_HEARTBEAT_MS = 250;
/** The short timeout of `fastFailover`, in heartbeats. */
export const SILENT_HEARTBEATS = 8;

/** The time between two heartbeats. It shrinks if syncLimit is below the usual short timeout. */
export function heartbeatMsFor(syncTimeoutMs: number): number {
  return Math.min(MAX_HEARTBEAT_MS, syncTimeoutMs / SILENT_HEARTBEATS);
}

/**
 * Measures for how long nothing has arrived from one peer. It counts this server's own heartbeats instead of time, so a
 * stall of this process, however long, is only one of them.
 */
export class Silence {
  #heartbeats = 0;
  #stream: PacketStream | null = null;
  #receivedBytes = 0;

  /**
   * Call this at every heartbeat.
   * @param stream the connection to the peer; null if there is none
   * @param isExcused whether the peer has announced a long step, whose time does not count
   */
  onHeartbeat(stream: PacketStream | null, isExcused: boolean): void {
    if (stream !== null && (stream !== this.#stream || stream.isPaused || this.#hasReceived)) this.#heartbeats = 0;
    else if (!isExcused) this.#heartbeats++;
    this.#stream = stream;
    this.#receivedBytes = stream?.totalReceivedBytes ?? 0;
  }

  /** Whether the peer has been silent for the short timeout, and still is. */
  get isLong(): boolean {
    return this.#heartbeats >= SILENT_HEARTBEATS && !this.#hasReceived;
  }

  get #hasReceived(): boolean {
    return (this.#stream?.totalReceivedBytes ?? 0) !== this.#receivedBytes;
  }
}
