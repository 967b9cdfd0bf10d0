/**
 * How long a leader's proposals take to be acknowledged and committed, for the figures of the same names. Times are those
 * of the event loop's turns. What is older than the last few thousand proposals is forgotten, and not measured.
 */
import { type Zxid, zxidCounter } from "@vivarium/core/protocol";
import type { ServerStats } from "../service/index.ts";

const REMEMBERED = 4096;

/** Uses the counter, because the remainder of a whole zxid needs a slow floating-point division. */
function slotOf(zxid: Zxid): number {
  return zxidCounter(zxid) % REMEMBERED;
}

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

  /** @param serverId who has it on disk, the leader itself included */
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
