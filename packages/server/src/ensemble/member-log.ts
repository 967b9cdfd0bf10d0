import { internalSizes } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";
import type { ServerConfig } from "../config/index.ts";
import type { Database, ServerEnvironment } from "../service/index.ts";
import type { DamagedDataError } from "../storage/index.ts";
import { CommittedLog, type LogEntry } from "../zab/index.ts";
import type { EnsembleSettings } from "./ensemble-settings.ts";
import { HistoryMarks } from "./integrity/history-marks.ts";
import type { MembershipApplier } from "./membership/membership-applier.ts";
import type { ReplicationLimits } from "./replication-limits.ts";
import { loadCommittedLog, readLogWindow } from "./sync/log-window.ts";
import { UnappliedTail } from "./term/unapplied-tail.ts";

/** The zxid in the vote of a server that has no trusted history. */
const NO_HISTORY = -1;

export interface MemberLogOptions {
  readonly config: ServerConfig;
  readonly settings: EnsembleSettings;
  readonly environment: ServerEnvironment;
  readonly database: Database;
  readonly membershipApplier: MembershipApplier;
  onCorruptLog(error: DamagedDataError): void;
}

/**
 * An ensemble member's access to its transaction log. It owns the two parts of the log that are kept in memory: the
 * recent committed entries, and the entries that are logged but not yet applied.
 */
export class MemberLog {
  readonly #options: MemberLogOptions;
  readonly #tail = new UnappliedTail();
  #committed = new CommittedLog(NO_HISTORY);

  constructor(options: MemberLogOptions) {
    this.#options = options;
  }

  /**
   * The recent committed entries. At the start of an election or a term, their last zxid equals the last zxid on disk,
   * and every entry on disk is durable and applied. The last zxid is -1 if this server has no trusted history.
   */
  get committed(): CommittedLog {
    return this.#committed;
  }

  /** Size of the appended entries that still wait in memory: for a membership file, or for the log's next write. */
  get unflushedBytes(): number {
    const { membershipApplier, database } = this.#options;
    return membershipApplier.delayedBytes + database.storage.waitingBytes;
  }

  /** Size of the committed and the unflushed entries in memory. */
  get bufferedBytes(): number {
    return this.#committed.bytes + this.unflushedBytes;
  }

  /** Replaces {@link committed} with the end of the log on disk. Call it only between terms. */
  async load(limits: ReplicationLimits, { hasNoTrustedData }: { hasNoTrustedData: boolean }): Promise<void> {
    const { config, settings, database } = this.#options;
    this.#committed = await loadCommittedLog(database.storage, {
      last: hasNoTrustedData ? NO_HISTORY : database.tree.lastProcessedZxid,
      limit: config.commitLogCount,
      keptBytes: settings.observerMasterPort === undefined ? 0 : limits.observerLogBytes,
      maxBytes: limits.catchUpBytes,
    });
  }

  /** Appends an entry to the log. It is applied to the tree when it is committed, or when the term ends. */
  append(entry: LogEntry): void {
    const { membershipApplier, database } = this.#options;
    this.#tail.push(entry, database.tree.lastProcessedZxid);
    membershipApplier.append(entry);
  }

  /**
   * Reads the log from the last entry at or before `from`, up to and including `through`. Resolves to null if that
   * range is unavailable, or exceeds `maxBytes` or `snapshotSizeFactor` times the size of the tree.
   */
  read({ from, through, maxBytes }: { from: Zxid; through: Zxid; maxBytes: number }): Promise<LogEntry[] | null> {
    const { database, config, onCorruptLog: onCorrupt } = this.#options;
    const treeShareBytes = database.tree.nodes.approximateDataSize * config.snapshotSizeFactor;
    const limitBytes = Math.min(Math.max(internalSizes.minLogWindowBytes, treeShareBytes), maxBytes);
    return readLogWindow(database.storage, { from, through, limitBytes, onCorrupt });
  }

  /** Returns a new lookup of transactions in this log. It is valid only in the current term. */
  newMarks(): HistoryMarks {
    const { environment, database } = this.#options;
    return new HistoryMarks(environment.disk, database.storage, this.#committed);
  }

  /** Applies the entries that the ended term has logged but not applied. */
  applyTail(): Promise<void> {
    return this.#tail.applyTo(this.#options.database, this.#committed, this.#options.environment.clock);
  }

  /** Forgets those entries, for example because the tree was reloaded from disk. */
  clearTail(): void {
    this.#tail.clear();
  }
}
