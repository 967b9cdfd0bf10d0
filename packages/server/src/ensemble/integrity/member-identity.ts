import { invariant, isProgrammingError } from "@vivarium/core/base";
import {
  type ClusterId,
  type QuorumExtension,
  type TxnMark,
  type Zxid,
  zxidEpoch,
  zxidHex,
} from "@vivarium/core/protocol";
import type { LogThrottle, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../../config/index.ts";
import type { Database, ServerEnvironment } from "../../service/index.ts";
import {
  clusterIdAt,
  readClusterId,
  readCommitPoint,
  readRefusal,
  removeRefusal,
  type StoredClusterId,
  type StoredRefusal,
  writeClusterId,
  writeCommitPoint,
  writeRefusal,
} from "../../storage/index.ts";
import { type CommittedLog, canProposeEpoch, containsHistory, forkConflict, maxLeaderEpoch } from "../../zab/index.ts";
import { type HistoryMarks, recentMark } from "./history-marks.ts";

/** What the operator can do about servers with different histories, which need not have a leader. */
export const SEPARATE_HISTORIES_ADVICE =
  "Histories are never merged. If a leader serves the correct data, run `vivarium repair` on each server that differs. If there is no leader, as after each server ran standalone, stop all servers, choose the one whose data to keep, move the version-2 directories of the others aside, and start the chosen server first. See docs/operations/repair.md#diverged-histories";

export interface MemberIdentityOptions {
  readonly config: ServerConfig;
  readonly environment: ServerEnvironment;
  readonly database: Database;
  readonly log: LogThrottle;
  readonly alarms: LogThrottle;
  /** Returns the current committed log, which is replaced when the data is reloaded. */
  committedLog(): CommittedLog;
  fail(message: string, error: Error): void;
}

/**
 * Owns the state that ties a member to one cluster's history, in memory and on disk: the cluster ID, the commit point
 * (the last transaction known to be committed), and any refusal by the cluster. See docs/operations/repair.md#diverged-histories.
 *
 * Apache ZooKeeper, a repair or an operator may change the data without updating these files, so each file is checked
 * against the data before it is used.
 */
export class MemberIdentity {
  readonly #options: MemberIdentityOptions;
  #storedClusterId: StoredClusterId | null = null;
  #refusal: StoredRefusal | null = null;
  #commitPoint: TxnMark | null = null;
  /** Records the commit point periodically while this member serves. */
  #timer: Timer | null = null;
  /**
   * The commit point of the current term; -1 if there is none. A later term may start lower, after a repair or with a
   * leader that the oracle has chosen.
   */
  #termCommitZxid: Zxid = -1;
  #isWritingCommitPoint = false;
  /** The chain of pending file writes, which run one at a time in the order of the calls. */
  #pendingWrites: Promise<unknown> = Promise.resolve();

  constructor(options: MemberIdentityOptions) {
    this.#options = options;
  }

  /** Reads the cluster ID, the refusal record and the commit point from disk. @throws StorageError */
  async load(): Promise<void> {
    const { disk } = this.#options.environment;
    this.#storedClusterId = await readClusterId(disk, this.#directory);
    this.#refusal = await readRefusal(disk, this.#directory);
    this.#commitPoint = await readCommitPoint(disk, this.#directory);
  }

  /** Resolves when no write is pending. */
  async saved(): Promise<void> {
    await this.#pendingWrites;
  }

  get #directory(): string {
    return this.#options.database.storage.directories.snapshots;
  }

  get #history(): { acceptedEpoch: number; currentEpoch: number; lastZxid: Zxid } {
    const { acceptedEpoch, currentEpoch } = this.#options.database.storage.epochs;
    return { acceptedEpoch, currentEpoch, lastZxid: this.#options.committedLog().last };
  }

  #write(write: () => Promise<void>): Promise<void> {
    const writing = this.#pendingWrites.then(write);
    // The caller handles the failure.
    this.#pendingWrites = writing.catch(() => {});
    return writing;
  }

  #writeOrFail(description: string, write: () => Promise<void>): void {
    this.#write(write).catch((error: Error) => this.#options.fail(`${description} cannot be written`, error));
  }

  // The cluster ID

  get clusterId(): ClusterId | null {
    const { currentEpoch, lastZxid } = this.#history;
    return clusterIdAt(this.#storedClusterId, Math.max(currentEpoch, zxidEpoch(lastZxid)));
  }

  /**
   * The cluster ID used to reject votes from other clusters; null if it is unconfirmed or this member has no data to
   * protect.
   */
  get fencingId(): ClusterId | null {
    const { clusterId } = this;
    return clusterId?.isConfirmed && this.#history.lastZxid > 0 ? clusterId : null;
  }

  /** Records that this member's data belongs to the leader's cluster ID in this epoch. @throws StorageError */
  storeClusterId(leaderClusterId: ClusterId, epoch: number): Promise<void> {
    const localClusterId = this.#storedClusterId?.id === leaderClusterId.id ? this.clusterId : null;
    const isConfirmed = leaderClusterId.isConfirmed || (localClusterId?.isConfirmed ?? false);
    const stored = {
      id: leaderClusterId.id,
      isConfirmed,
      origin: leaderClusterId.origin ?? localClusterId?.origin ?? null,
      epoch,
    };
    this.#storedClusterId = stored;
    return this.#write(() => writeClusterId(this.#options.environment.disk, this.#directory, stored));
  }

  /** Stores the cluster ID after the leader has confirmed it during its term. */
  confirm(clusterId: ClusterId, epoch: number): void {
    this.storeClusterId(clusterId, epoch).catch((error: Error) => {
      this.#options.fail("the cluster ID cannot be written", error);
    });
  }

  // Elections

  /**
   * Returns the highest epoch that this member accepts from a peer.
   *
   * @param knownEpoch an epoch that the election has already accepted
   */
  maxEpoch(knownEpoch = 0): number {
    const history = this.#history;
    const epoch = Math.max(history.acceptedEpoch, knownEpoch);
    return maxLeaderEpoch({ ...history, epoch }, this.#options.config.maxEpochJump);
  }

  /**
   * The reason why this member must neither vote nor serve, without a final period; undefined if it is not excluded.
   */
  get exclusion(): string | undefined {
    if (this.#refusal !== null) {
      return `the cluster has refused this server because it ${this.#refusal.reason}; \`vivarium repair\` moves its data aside and copies the cluster's`;
    }
    const history = this.#history;
    if (canProposeEpoch(history, this.#options.config.maxEpochJump)) return undefined;
    return `acceptedEpoch is ${history.acceptedEpoch}, which is at the limit or implausibly far from currentEpoch ${history.currentEpoch} (see maxEpochJump); if the file is wrong, run \`vivarium repair\` on this server, or correct the file if no quorum exists without this server`;
  }

  /** Called before each election. @returns whether this member must abstain */
  beginElection(): boolean {
    const { currentEpoch, lastZxid } = this.#history;
    if (this.#refusal?.lastZxid !== lastZxid || this.#refusal.currentEpoch !== currentEpoch) this.#liftRefusal();
    const reason = this.exclusion;
    if (reason !== undefined) this.#options.alarms.error("this server does not vote", { reason });
    return reason !== undefined;
  }

  // Joining a leader

  /**
   * Returns the fields of Vivarium's extension to FOLLOWERINFO or OBSERVERINFO: the cluster ID and any recorded
   * refusal. The Learner state machine adds the history fields.
   */
  async learnerInfoFields(marks: HistoryMarks): Promise<Omit<QuorumExtension, "capabilities">> {
    const clusterId = this.clusterId ?? undefined;
    if (this.#refusal === null) return { clusterId };
    const { reason, lastZxid } = this.#refusal;
    const mark = await marks.markAt(lastZxid);
    return { clusterId, refused: { reason, lastChecksum: mark?.stableChecksum ?? null } };
  }

  /**
   * Compares this member's history with the leader's LEADERINFO, before anything is acknowledged or changed.
   *
   * @returns the reason not to follow this leader, worded to follow "this server"; null if the member may follow
   * @throws StorageError
   */
  async verifyLeader(leader: QuorumExtension | null, marks: HistoryMarks): Promise<string | null> {
    const { clusterId, commonPoint } = leader ?? {};
    if (this.#refusal !== null) {
      const { reason, lastZxid } = this.#refusal;
      const lastChecksum = (await marks.markAt(lastZxid))?.stableChecksum ?? null;
      const member = { clusterId: this.clusterId, lastZxid, lastChecksum };
      if (!leader?.isEstablished || !containsHistory({ clusterId, commonPoint }, member)) return reason;
    }
    if (commonPoint !== undefined) {
      const atCommonPoint = commonPoint.checksum === null ? null : await marks.markAt(commonPoint.zxid);
      const committedZxid = await this.#committedAfter(commonPoint.zxid, marks);
      const conflict = forkConflict(commonPoint, { atCommonPoint, committedZxid });
      if (conflict !== null) return conflict;
    }
    this.#liftRefusal();
    // Store the leader's cluster ID before the sync. Otherwise a crash during the sync would leave the leader's data on
    // disk with this member's old ID.
    if (clusterId !== undefined && this.#storedClusterId !== null && this.#storedClusterId.id !== clusterId.id) {
      await this.storeClusterId({ ...clusterId, isConfirmed: false, origin: null }, 0);
    }
    return null;
  }

  /** Returns the zxid of the commit point if it is after `zxid` and still in this member's log; otherwise -1. */
  async #committedAfter(zxid: Zxid, marks: HistoryMarks): Promise<Zxid> {
    const point = this.#commitPoint;
    // With an oracle (`oraclePath`), the commit point is ignored. The oracle may let either of two voters continue
    // alone, which by design can lose the other voter's last commits.
    if (point === null || point.zxid <= zxid || this.#options.config.oraclePath !== undefined) return -1;
    const mark = await marks.markAt(point.zxid);
    return mark !== null && mark.stableChecksum === point.stableChecksum ? point.zxid : -1;
  }

  /**
   * Records a refusal by an established leader. It lasts until the data is replaced or a leader is verified to contain
   * this member's history.
   */
  refuse(reason: string): void {
    const { currentEpoch, lastZxid } = this.#history;
    if (this.#refusal !== null || lastZxid <= 0) return;
    const refusal = { lastZxid, currentEpoch, reason };
    this.#refusal = refusal;
    this.#writeOrFail("the refusal record", () =>
      writeRefusal(this.#options.environment.disk, this.#directory, refusal),
    );
  }

  #liftRefusal(): void {
    if (this.#refusal === null) return;
    this.#refusal = null;
    this.#writeOrFail("the removal of the refusal record", () =>
      removeRefusal(this.#options.environment.disk, this.#directory),
    );
  }

  // The commit point

  /**
   * Starts recording the commit point once per tick. While a member serves, its tree holds only committed transactions.
   */
  beginService(): void {
    const { config, environment } = this.#options;
    const record = (): void => {
      if (!this.#isWritingCommitPoint) this.#recordCommitPoint();
      this.beginService();
    };
    this.#timer = environment.clock.setTimer(config.tickTimeMs, record, { background: true });
  }

  /**
   * Records the final commit point. Must be called before the term's logged but uncommitted entries are applied to the
   * tree.
   */
  endService(): void {
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.#timer = null;
    this.#recordCommitPoint();
    this.#termCommitZxid = -1;
  }

  #recordCommitPoint(): void {
    const { database, environment, log } = this.#options;
    invariant(database.lastSafe >= this.#termCommitZxid, "the commit point never goes back within a term");
    this.#termCommitZxid = database.lastSafe;
    const mark = recentMark(this.#options.committedLog(), database.lastSafe);
    if (mark === null || mark.zxid === this.#commitPoint?.zxid) return;
    this.#commitPoint = mark;
    this.#isWritingCommitPoint = true;
    this.#write(() => writeCommitPoint(environment.disk, this.#directory, mark))
      .catch((error: Error) => {
        if (isProgrammingError(error)) throw error;
        // A failed write is not fatal, because the older commit point on disk is still valid.
        log.warn("the commit point cannot be written", { zxid: `0x${zxidHex(mark.zxid)}`, problem: error.message });
      })
      .catch((error: Error) => this.#options.fail("the commit point cannot be written", error))
      .finally(() => {
        this.#isWritingCommitPoint = false;
      });
  }
}
