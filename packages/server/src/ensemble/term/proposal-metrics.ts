import { type TxnHeader, type Zxid, zxidCounter } from "@vivarium/core/protocol";
import type { ServerStats } from "../../metrics/index.ts";

const CAPACITY = 4096;

/**
 * Returns the index of a proposal in the ring buffers. It uses only the zxid's counter, because the remainder of a full
 * zxid needs a slow floating-point division.
 */
function slotOf(zxid: Zxid): number {
  return zxidCounter(zxid) % CAPACITY;
}

/**
 * Measures the ACK and commit latencies of a leader's proposals, for metrics. Timestamps have the resolution of an
 * event-loop turn. Only the most recent `CAPACITY` proposals are tracked.
 */
export class ProposalTimes {
  readonly #stats: ServerStats;
  readonly #zxids = new Float64Array(CAPACITY);
  readonly #proposedAtMs = new Float64Array(CAPACITY);

  constructor(stats: ServerStats) {
    this.#stats = stats;
  }

  proposed(zxid: Zxid, nowMs: number): void {
    const slot = slotOf(zxid);
    this.#zxids[slot] = zxid;
    this.#proposedAtMs[slot] = nowMs;
  }

  /**
   * Records the latency of an ACK.
   *
   * @param serverId the server that has flushed the proposal, which may be the leader
   */
  acked(serverId: number, zxid: Zxid, nowMs: number): void {
    const slot = slotOf(zxid);
    if (this.#zxids[slot] === zxid) this.#stats.recordAck(serverId, nowMs - (this.#proposedAtMs[slot] as number));
  }

  committed(zxid: Zxid, nowMs: number): void {
    this.#stats.commits++;
    const slot = slotOf(zxid);
    if (this.#zxids[slot] === zxid) this.#stats.quorumAck.add(nowMs - (this.#proposedAtMs[slot] as number));
  }
}

/**
 * Measures the time from the creation of each transaction until it is durable on this server, by the wall clocks. Only
 * the most recent `CAPACITY` transactions are tracked.
 */
export class FlushTimes {
  readonly #stats: ServerStats;
  readonly #zxids = new Float64Array(CAPACITY);
  readonly #createdWallMs = new Float64Array(CAPACITY);
  /** The ring buffers hold `#length` transactions, starting at `#first`. */
  #first = 0;
  #length = 0;

  constructor(stats: ServerStats) {
    this.#stats = stats;
  }

  appended(header: TxnHeader): void {
    if (this.#length === CAPACITY) this.#dropFirst();
    const slot = (this.#first + this.#length++) % CAPACITY;
    this.#zxids[slot] = header.zxid;
    this.#createdWallMs[slot] = header.time;
  }

  flushed(zxid: Zxid, wallMs: number): void {
    while (this.#length > 0 && (this.#zxids[this.#first] as number) <= zxid) {
      this.#stats.ackCreation.add(Math.max(0, wallMs - (this.#createdWallMs[this.#first] as number)));
      this.#dropFirst();
    }
  }

  #dropFirst(): void {
    this.#first = (this.#first + 1) % CAPACITY;
    this.#length--;
  }
}

/**
 * The last, minimum and maximum proposal size of a term in bytes, as reported by srvr and mntr. @see Apache's
 * BufferStats
 */
export class ProposalSizes {
  /** Each size is -1 until the first proposal. */
  last = -1;
  min = -1;
  max = -1;

  add(bytes: number): void {
    this.last = bytes;
    if (this.min === -1 || bytes < this.min) this.min = bytes;
    if (bytes > this.max) this.max = bytes;
  }

  toString(): string {
    return `${this.last}/${this.min}/${this.max}`;
  }
}
