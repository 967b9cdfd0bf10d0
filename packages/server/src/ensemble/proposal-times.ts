import { type Zxid, zxidCounter } from "@vivarium/core/protocol";
import type { ServerStats } from "../service/index.ts";

const REMEMBERED = 4096;

/** Uses the zxid's counter, because the remainder of a full zxid needs a slow floating-point division. */
function slotOf(zxid: Zxid): number {
  return zxidCounter(zxid) % REMEMBERED;
}

/**
 * Measures the ACK and commit latencies of a leader's proposals, for metrics. Timestamps have the resolution of an
 * event-loop turn. Only the most recent `CAPACITY` proposals are tracked.
 */
export class ProposalTimes {
  readonly #stats: ServerStats;
  readonly #zxids = new Float64Array(REMEMBERED);
  readonly #atMs = new Float64Array(REMEMBERED);

  constructor(stats: ServerStats) {
    this.#stats = stats;
  }

  proposed(zxid: Zxid, nowMs: number): void {
    const at = slotOf(zxid);
    this.#zxids[at] = zxid;
    this.#atMs[at] = nowMs;
  }

  /** @param serverId the server that has flushed the proposal, which may be the leader */
  acked(serverId: number, zxid: Zxid, nowMs: number): void {
    const at = slotOf(zxid);
    if (this.#zxids[at] === zxid) this.#stats.acked(serverId, nowMs - (this.#atMs[at] as number));
  }

  committed(zxid: Zxid, nowMs: number): void {
    this.#stats.commits++;
    const at = slotOf(zxid);
    if (this.#zxids[at] === zxid) this.#stats.quorumAck.add(nowMs - (this.#atMs[at] as number));
  }
}
