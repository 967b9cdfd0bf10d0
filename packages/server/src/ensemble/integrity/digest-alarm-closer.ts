import { type Zxid, zxidEpoch } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { TermOptions } from "../term/term.ts";

export interface DigestAlarmCloserOptions extends Pick<TermOptions, "config" | "database"> {
  readonly clock: Clock;
  /** The current epoch. Another server leads it, and so computes its digests. */
  readonly epoch: number;
  /** Makes the leader log a transaction, because an idle one sends no digest. */
  requestDigest(): void;
}

/**
 * Closes the digest alarm of a follower or observer once its tree matches a digest of the current leader. It looks once
 * per tick, so that a leader that sends many wrong digests causes few disk writes. See docs/operations/repair.md#digest-mismatches.
 */
export class DigestAlarmCloser {
  readonly #options: DigestAlarmCloserOptions;
  /** A match up to this zxid may be with the digest in this server's own snapshot, which proves nothing. */
  readonly #ownThroughZxid: Zxid;
  #timer: Timer | null = null;

  constructor(options: DigestAlarmCloserOptions) {
    const { digestAlarm, tree } = options.database;
    this.#options = options;
    this.#ownThroughZxid = Math.max(tree.lastProcessedZxid, tree.digests.awaited?.zxid ?? 0);
    digestAlarm.onOpened = () => this.#begin();
    if (digestAlarm.awaitsMatch) this.#begin();
  }

  /** Looks a last time, because this server may lead next. */
  end(): void {
    this.#options.database.digestAlarm.onOpened = () => {};
    this.#check();
    this.#timer?.cancel();
  }

  /** Deferred, because the alarm opens while a transaction is being applied. */
  #begin(): void {
    this.#timer = this.#options.clock.setTimer(0, () => {
      this.#check();
      if (this.#options.database.digestAlarm.awaitsMatch) this.#options.requestDigest();
    });
  }

  #check(): void {
    const { database, epoch, clock, config } = this.#options;
    const { digestAlarm, tree } = database;
    const { matchedZxid } = tree.digests;
    this.#timer?.cancel();
    if (matchedZxid > this.#ownThroughZxid && zxidEpoch(matchedZxid) === epoch) digestAlarm.matched(matchedZxid);
    if (digestAlarm.awaitsMatch) this.#timer = clock.setTimer(config.tickTimeMs, () => this.#check());
  }
}
