/** Options for {@link DigestAlarm}. */
import { join } from "node:path";
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Disk, Logger } from "@vivarium/core/runtime";
import {
  DIGEST_ALARM_FILE,
  type DigestAlarmRecord,
  digestAlarmText,
  readDigestAlarm,
  StorageError,
  writeDigestAlarm,
} from "../storage/index.ts";

export interface DigestAlarmOptions {
  readonly disk: Disk;
  /** The snapshot directory. */
  readonly directory: string;
  readonly logger: Logger;
  /** Whether the alarm can open. False with `digest.onMismatch=log` or `digest.enabled=false`. */
  readonly isEnabled: boolean;
  /** Called when the alarm file cannot be written. Shuts the server down. */
  onFatal(message: string, error: Error): void;
}

/**
 * Records, in memory and on disk, whether this server's tree may be corrupt. See docs/operations/digests.md.
 *
 *   closed ⇄ disputed ─► mismatch ─► quarantined
 *
 * States may be skipped. Confirmation by other members closes `disputed` and `mismatch`; only the operator ends a
 * quarantine.
 */
export class DigestAlarm {
  /** Called when a closed alarm opens, possibly while a transaction is being applied. */
  onOpened: () => void = () => {};
  readonly #options: DigestAlarmOptions;
  #record: DigestAlarmRecord | null = null;
  /** The latest zxid at which a digest differed. Only a match at this zxid or later can close the alarm. */
  #latestZxid: Zxid = -1;
  #saved: Promise<void> = Promise.resolve();
  /** Set during `saveOnSuccess`. */
  #deferred: { hasChanged: boolean } | null = null;

  constructor(options: DigestAlarmOptions) {
    this.#options = options;
  }

  get state(): DigestAlarmRecord["state"] | "closed" {
    return this.#record?.state ?? "closed";
  }

  /** Why this server must not serve, as a sentence without a final period; undefined unless it is quarantined. */
  get quarantineReason(): string | undefined {
    if (this.#record?.state !== "quarantined") return undefined;
    return digestAlarmText(this.#record);
  }

  /** Call this before serving as the only copy of the data. @throws StorageError if the server is quarantined */
  refuseIfQuarantined(): void {
    const reason = this.quarantineReason;
    if (reason === undefined) return;
    throw new StorageError(
      join(this.#options.directory, DIGEST_ALARM_FILE),
      `this server's data is not used: ${reason}`,
      "Keep these files, and use another member or restore a backup into a new directory. To accept this data as it is, set digest.onMismatch=log for one start.",
    );
  }

  /** Reads the alarm from disk. Call it before the log is replayed. @throws StorageError */
  async load(): Promise<void> {
    const { disk, directory, logger, isEnabled } = this.#options;
    await this.#saved;
    const record = await readDigestAlarm(disk, directory);
    this.#record = record;
    this.#latestZxid = Math.max(this.#latestZxid, record?.zxid ?? -1);
    if (record === null) return;
    if (!isEnabled) return this.close("digest.onMismatch is log, or digest.enabled is false");
    logger.error("a digest alarm is still open; run vivarium doctor", fieldsOf(record));
  }

  /** Records that the tree differs at `zxid` from a digest in the log (`mismatch`) or from a member (`disputed`). */
  open(state: "mismatch" | "disputed", zxid: Zxid): void {
    if (!this.#options.isEnabled) return;
    this.#latestZxid = Math.max(this.#latestZxid, zxid);
    const before = this.state;
    if (before === "closed" || (before === "disputed" && state === "mismatch")) this.#store({ state, zxid });
    if (before === "closed") this.onOpened();
  }

  /** Records that the tree is wrong at `zxid`. Returns whether the server must stop serving. */
  quarantine(cause: "quorum" | "gap", zxid: Zxid): boolean {
    if (this.#options.isEnabled) this.#store({ state: "quarantined", cause, zxid });
    return this.#options.isEnabled;
  }

  /** Records that other members had the same digest at `zxid`. Closes the alarm unless a difference was seen later. */
  confirm(zxid: Zxid, evidence: string): void {
    if (this.state !== "quarantined" && zxid >= this.#latestZxid) this.close(evidence);
  }

  /** Closes the alarm in any state, for example because the tree was replaced. */
  close(reason: string): void {
    if (this.#record === null) return;
    this.#options.logger.warn("the digest alarm is closed", { ...fieldsOf(this.#record), reason });
    this.#latestZxid = -1;
    this.#store(null);
  }

  /** Resolves when the current state is on disk, or `onFatal` has been called. */
  saved(): Promise<void> {
    return this.#saved;
  }

  /**
   * Runs `replay`, and writes the changes that it makes to the alarm only if it succeeds. A replay of damaged files
   * must leave the directory as it was.
   */
  async saveOnSuccess<T>(replay: () => Promise<T>): Promise<T> {
    await this.#saved;
    const before = { record: this.#record, latestZxid: this.#latestZxid };
    const deferred = { hasChanged: false };
    this.#deferred = deferred;
    let result: T;
    try {
      result = await replay();
    } catch (error) {
      this.#record = before.record;
      this.#latestZxid = before.latestZxid;
      throw error;
    } finally {
      this.#deferred = null;
    }
    if (deferred.hasChanged) this.#store(this.#record);
    await this.#saved;
    return result;
  }

  #store(record: DigestAlarmRecord | null): void {
    const { disk, directory, onFatal } = this.#options;
    this.#record = record;
    if (this.#deferred !== null) {
      this.#deferred.hasChanged = true;
      return;
    }
    this.#saved = this.#saved
      // A state that was superseded while it waited is skipped, so an alarm that flaps cannot build up a backlog.
      .then(() => (this.#record === record ? writeDigestAlarm(disk, directory, record) : undefined))
      .catch((error: Error) => onFatal("the digest alarm cannot be written", error));
  }
}

function fieldsOf({ state, zxid }: DigestAlarmRecord) {
  return { state, zxid: `0x${zxidHex(zxid)}` };
}
