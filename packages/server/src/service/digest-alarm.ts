import { join } from "node:path";
import { type Zxid, type ZxidDigest, zxidHex } from "@vivarium/core/protocol";
import { type Disk, isDiskFull, type Logger } from "@vivarium/core/runtime";
import {
  DIGEST_ALARM_FILE,
  type DigestAlarmRecord,
  digestAlarmText,
  PRESERVED_DIRECTORY,
  preserveIfAlarmIsOpen,
  readDigestAlarm,
  removePreservedFiles,
  type Storage,
  StorageError,
  writeAcceptedDigest,
  writeDigestAlarm,
} from "../storage/index.ts";
import type { MismatchVerdict } from "../tree/index.ts";

/** How the operator closes an alarm, as a sentence without a final period. */
const ACCEPT_ADVICE = "To accept this data as it is, set digest.onMismatch=log for one start";

/** The errors that a server logs because of a digest mismatch. */
export const DIGEST_ERRORS = {
  mismatch: "digest mismatch: the tree differs from the digest in the log; compare this server with other members",
  alarm: `a digest alarm is open. This server's tree may be the right one, so first compare the members with vivarium doctor. ${ACCEPT_ADVICE}. See docs/operations/repair.md#digest-mismatches`,
} as const;

/** Options for {@link DigestAlarm}. */
export interface DigestAlarmOptions {
  readonly disk: Disk;
  readonly storage: Pick<Storage, "directories" | "exclusively">;
  readonly logger: Logger;
  /** Whether the alarm can open. False with `digest.onMismatch=log` or `digest.enabled=false`. */
  readonly isEnabled: boolean;
  /** Returns the last zxid and the digest of the server's tree; null if digests are disabled. */
  currentDigest(): ZxidDigest | null;
  /** Called when the alarm file cannot be written. Shuts the server down. */
  onFatal(message: string, error: Error): void;
}

/**
 * Records, in memory and on disk, whether this server's tree may be wrong. See docs/operations/repair.md#digest-mismatches.
 *
 * A match with another server's digest closes the alarm, unless one tree may be a copy of the other. The operator can
 * always close it. Each change reaches the disk before any later purge, truncation or snapshot from a leader.
 */
export class DigestAlarm {
  /** Called when a closed alarm opens, possibly while a transaction is being applied. */
  onOpened: () => void = () => {};
  readonly #options: DigestAlarmOptions;
  #record: DigestAlarmRecord | null = null;
  /** The latest zxid at which a digest differed. Only a match at this zxid or later can close the alarm. */
  #latestZxid: Zxid = -1;
  #saved: Promise<void> = Promise.resolve();

  constructor(options: DigestAlarmOptions) {
    this.#options = options;
  }

  get state(): DigestAlarmRecord["state"] | "closed" {
    return this.#record?.state ?? "closed";
  }

  /** Whether the alarm is open, and a match with another server's digest would close it. */
  get awaitsMatch(): boolean {
    return this.#record !== null && !this.#record.isCopied;
  }

  /** The zxid at which the alarm opened; undefined if it is closed. */
  get zxid(): Zxid | undefined {
    return this.#record?.zxid;
  }

  get #directory(): string {
    return this.#options.storage.directories.snapshots;
  }

  /**
   * Reads the alarm from disk. Call it before the log is replayed, and `replayed` afterwards.
   * @param isOnlyCopy true if no other member has the data
   * @throws StorageError, also if the alarm forbids the use of the data
   */
  async load(isOnlyCopy: boolean): Promise<void> {
    await this.#saved;
    const record = await readDigestAlarm(this.#options.disk, this.#directory);
    this.#record = record;
    this.#latestZxid = record === null ? -1 : Math.max(this.#latestZxid, record.zxid);
    if (record?.state === "quarantined" || (isOnlyCopy && record?.state === "gap")) this.#refuse(record, isOnlyCopy);
  }

  /** Call this before a replayed tree is used as the only copy. @throws StorageError if it may have crossed a gap */
  refuseGap({ gapBefore }: MismatchVerdict): void {
    if (gapBefore !== undefined) this.#refuse({ state: "gap", zxid: gapBefore }, true);
  }

  #refuse(record: DigestAlarmRecord, isOnlyCopy: boolean): void {
    if (!this.#options.isEnabled) return;
    const remedy = isOnlyCopy
      ? "Keep these files, and use another member or restore a backup into a new directory"
      : "Check the other members with `vivarium doctor`. If their data is right, run `vivarium repair` on this one";
    const problem = `this server's data is not used: ${digestAlarmText(record)}`;
    throw new StorageError(this.#directory, problem, `${remedy}. ${ACCEPT_ADVICE}.`);
  }

  /**
   * Records the verdict on a log replay, once its tree is the server's. A log replay never closes an alarm, because the log
   * does not show whether this server computed the digests that match.
   */
  replayed({ unresolved, gapBefore }: MismatchVerdict): void {
    if (!this.#options.isEnabled) {
      if (this.#record === null && unresolved !== null) this.#acceptTree();
      return this.close("digest.onMismatch is log, or digest.enabled is false");
    }
    if (gapBefore !== undefined && this.state !== "gap")
      this.#raise({ ...this.#record, state: "gap", zxid: gapBefore });
    else if (this.#record !== null) this.#raise(this.#record);
    if (unresolved !== null) this.mismatched(unresolved.zxid);
  }

  /** Records that the tree differs from the digest at `zxid`. */
  mismatched(zxid: Zxid): void {
    if (!this.#options.isEnabled) return;
    this.#latestZxid = Math.max(this.#latestZxid, zxid);
    if (this.#record !== null) return;
    this.#raise({ state: "mismatch", zxid });
    this.onOpened();
  }

  #raise(record: DigestAlarmRecord): void {
    const { disk, storage } = this.#options;
    if (this.#record === null) this.#removePreservedFiles();
    if (this.#record !== record) this.#store(record);
    this.#attempt("the files from before the digest alarm cannot be preserved; a purge will try again", () =>
      preserveIfAlarmIsOpen(disk, storage.directories),
    );
    this.#logOpen(record);
  }

  #logOpen(record: DigestAlarmRecord): void {
    const { storage, logger } = this.#options;
    const preserved = join(storage.directories.dataDir, PRESERVED_DIRECTORY);
    logger.error(DIGEST_ERRORS.alarm, { ...fieldsOf(record), reason: digestAlarmText(record), preserved });
  }

  /** Records that the tree matched the leader's digest at `zxid`. Closes the alarm unless a digest differed later. */
  matched(zxid: Zxid): void {
    if (!this.awaitsMatch || zxid < this.#latestZxid) return;
    this.close("the digest of a later transaction from the leader matches this server's tree");
    this.#removePreservedFiles();
  }

  /** Call this before a snapshot is sent to another server, or stored from one. A copy always matches its original. */
  treeCopied(): void {
    if (this.#record === null || this.#record.isCopied) return;
    this.#store({ ...this.#record, isCopied: true });
    this.#options.logger.warn(
      "only the operator can close the digest alarm now, because a tree was copied to or from this server",
    );
  }

  /**
   * Opens an alarm that only the operator can close, and preserves the files. Await it before a SNAP or TRUNC from a
   * server with an open alarm changes them. See "A sync under a digest alarm" in docs/internals/quorum-protocol.md.
   * @param zxid that of the other server's alarm
   * @throws StorageError if the files are not protected, and must not be changed
   */
  async inherit(zxid: Zxid): Promise<void> {
    const { disk, storage, isEnabled } = this.#options;
    if (!isEnabled) return;
    const isNew = this.#record === null;
    const record = { ...(this.#record ?? { state: "mismatch", zxid, isInherited: true }), isCopied: true } as const;
    this.#record = record;
    const saved = storage.exclusively(async () => {
      if (isNew) await removePreservedFiles(disk, storage.directories);
      await writeDigestAlarm(disk, this.#directory, record);
      await preserveIfAlarmIsOpen(disk, storage.directories);
    });
    this.#saved = saved.catch(() => {});
    await saved;
    if (isNew) this.#logOpen(record);
  }

  /** Call this before a learner syncs from this server. If its log ends before a possible gap, it copies that gap. */
  learnerSyncs(lastZxid: Zxid): void {
    if (this.#record?.state === "gap" && lastZxid < this.#record.zxid) this.treeCopied();
  }

  /** Records that a snapshot from elsewhere has replaced the files, and with them any gap in this server's log. */
  filesReplaced(): void {
    if (this.#record?.state === "gap") this.#store({ ...this.#record, state: "mismatch" });
  }

  /** Closes the alarm in any state. The preserved files stay. */
  close(reason: string): void {
    if (this.#record === null) return;
    this.#options.logger.warn("the digest alarm is closed", { ...fieldsOf(this.#record), reason });
    this.#latestZxid = -1;
    this.#acceptTree();
    this.#store(null);
  }

  /** Resolves when the current state is on disk, or `onFatal` has been called. */
  saved(): Promise<void> {
    return this.#saved;
  }

  /** Records the tree as right. The mismatches stay in the log, where restarts, backups and the tools find them again. */
  #acceptTree(): void {
    const accepted = this.#options.currentDigest();
    if (accepted === null) return;
    // Not fatal, because a server whose disk is full must be able to close the alarm in order to purge.
    this.#attempt("the accepted digest cannot be written, so the alarm may open again", () =>
      writeAcceptedDigest(this.#options.disk, this.#directory, accepted),
    );
  }

  #removePreservedFiles(): void {
    const { disk, storage } = this.#options;
    this.#attempt("the files that a digest alarm preserved cannot be removed", () =>
      removePreservedFiles(disk, storage.directories),
    );
  }

  /** Queues a change without which the server can continue. */
  #attempt(warning: string, change: () => Promise<void>): void {
    const { storage, logger, onFatal } = this.#options;
    this.#saved = storage.exclusively(change).catch((error: Error) => {
      if (error instanceof StorageError) logger.warn(warning, { problem: error.message });
      else onFatal(warning, error);
    });
  }

  #store(record: DigestAlarmRecord | null): void {
    const { disk, storage, onFatal } = this.#options;
    this.#record = record;
    this.#saved = storage
      .exclusively(() => writeDigestAlarm(disk, this.#directory, record))
      .catch((error: Error) => {
        const reported =
          record !== null && isDiskFull(error)
            ? new StorageError(
                join(this.#directory, DIGEST_ALARM_FILE),
                `${digestAlarmText(record)}, and the disk has no space to record that`,
                `Free some space on this disk, but do not delete snapshots or logs: they may be the only good copy. ${ACCEPT_ADVICE}.`,
                error,
              )
            : error;
        onFatal("the digest alarm cannot be written", reported);
      });
  }
}

function fieldsOf({ state, zxid }: DigestAlarmRecord) {
  return { state, zxid: `0x${zxidHex(zxid)}` };
}
