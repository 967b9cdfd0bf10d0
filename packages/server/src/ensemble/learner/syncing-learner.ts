import { type Refusal, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { DamagedDataError } from "../../storage/index.ts";
import type { LearnerInput, LearnerOutput, Vote } from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import type { HistoryMarks } from "../integrity/history-marks.ts";
import { SEPARATE_HISTORIES_ADVICE } from "../integrity/member-identity.ts";
import type { MemberRepair } from "../integrity/member-repair.ts";
import { IncomingSync, type IncomingSyncOptions } from "../sync/incoming-sync.ts";
import type { TermOptions } from "../term/term.ts";
import type { TermWork } from "../term/term-work.ts";
import { withCheckedPaths } from "./leader-content.ts";

export type Repair = Pick<MemberRepair, "isWaiting" | "minLeaderEpoch" | "mayHaveForgottenEpoch" | "verifyCluster">;

export interface SyncingLearnerOptions
  extends Omit<IncomingSyncOptions, "onReceived">,
    Pick<TermOptions, "alarms" | "termination" | "memberLog" | "identity" | "endTerm"> {
  readonly repair: Repair | null;
  readonly vote: Vote;
  readonly election: Pick<ElectionDriver, "decline">;
  readonly work: TermWork;
  /** Passes an input to the state machine's driver. */
  input(input: LearnerInput): void;
}

type SyncOutput = LearnerOutput & {
  type: "verifyLeader" | "declined" | "refused" | "truncate" | "receiveSnapshot" | "storeSnapshot";
};

/**
 * The phase of a learner's term from the connection to UPTODATE. It introduces this server, compares its history with
 * the leader's, and truncates or replaces the data if the leader says so.
 */
export class SyncingLearner {
  readonly name = "syncing";
  readonly progress: IncomingSync;
  readonly #options: SyncingLearnerOptions;
  readonly #marks: HistoryMarks;
  /** Whether this server reports a history. One that is empty or under repair has no files that a sync could destroy. */
  readonly #hasData: boolean;
  #hasSentInfo = false;
  #hasUnstoredSnapshot = false;

  constructor(options: SyncingLearnerOptions) {
    const { memberLog, input } = options;
    this.#options = options;
    this.#marks = memberLog.newMarks();
    this.#hasData = memberLog.committed.last > 0;
    this.progress = new IncomingSync({ ...options, onReceived: (bytes) => input({ type: "syncProgress", bytes }) });
  }

  get hasSentInfo(): boolean {
    return this.#hasSentInfo;
  }

  /** True while the tree holds the leader's snapshot but the files on disk still hold the old history. */
  get hasUnstoredSnapshot(): boolean {
    return this.#hasUnstoredSnapshot;
  }

  perform(output: SyncOutput): void {
    switch (output.type) {
      case "verifyLeader":
        return this.#verifyLeader();
      case "declined":
        return this.#options.election.decline(this.#options.vote);
      case "refused":
        return this.#onRefused(output.refusal, { isAlarm: true });
      case "truncate":
        return this.#overwrite(() => this.#truncate(output.zxid));
      case "receiveSnapshot":
        return this.#receiveSnapshot(output.zxid);
      case "storeSnapshot":
        return this.#overwrite(() => this.#storeSnapshot(output.zxid));
    }
  }

  /** Runs a step that discards this server's data. If the master's data is in doubt, the files are preserved first. */
  #overwrite(step: () => void): void {
    const { machine, database, work } = this.#options;
    const { masterAlarmZxid } = machine;
    if (masterAlarmZxid === undefined || !this.#hasData) return step();
    const problem =
      "the leader or observer master has an open digest alarm, and this server's files cannot be preserved";
    work.trackWrite(database.digestAlarm.inherit(masterAlarmZxid), problem, step);
  }

  #truncate(zxid: Zxid): void {
    const { database, machine, work, input, endTerm, vote, termination } = this.#options;
    work.track(database.truncate(zxid), {
      done: (isTruncated) => {
        if (isTruncated) return input({ type: "truncated", zxid: database.tree.lastProcessedZxid });
        const reason = `this server cannot go back to 0x${zxidHex(zxid)} from its own files, so it asks for a snapshot`;
        // Reconnect without an election, which would find no leader if the leader needs this server for its quorum.
        endTerm({ reason, reload: false, snapshotEpoch: machine.epoch, successor: vote.leader });
      },
      failed: (error) => {
        if (!(error instanceof DamagedDataError)) return termination.fail("the log cannot be truncated", error);
        endTerm({ reason: "this server's files are damaged", reload: true, damage: error });
      },
    });
  }

  #receiveSnapshot(zxid: Zxid): void {
    const { database, stream, work, input } = this.#options;
    database.discardTree();
    const loader = database.loader(zxid);
    const received = stream.receiveSnapshot(withCheckedPaths(loader)).then(() => loader.finish());
    work.track(received, {
      done: (tree) => {
        database.tree = tree;
        this.#hasUnstoredSnapshot = true;
        input({ type: "snapshotReceived" });
      },
      failed: (error) => stream.close(`the leader's snapshot is invalid: ${error.message}`),
    });
  }

  #storeSnapshot(zxid: Zxid): void {
    const { work, database, input } = this.#options;
    work.trackWrite(database.replaceFiles(), "the leader's snapshot cannot be written", () => {
      this.#hasUnstoredSnapshot = false;
      input({ type: "snapshotStored", zxid });
    });
  }

  sendLearnerInfo(): void {
    const { identity, repair, input, vote, work } = this.#options;
    // A member that only checks the leader must not lend it an epoch or a cluster ID with which it passes the check.
    if (repair?.isWaiting) return input({ type: "start", fields: {}, maxReportedEpoch: 0 });
    const maxReportedEpoch = identity.exclusion === undefined ? Number.POSITIVE_INFINITY : vote.peerEpoch;
    work.track(identity.learnerInfoFields(this.#marks), {
      done: (fields) => {
        this.#hasSentInfo = true;
        input({ type: "start", fields, maxReportedEpoch });
      },
    });
  }

  /**
   * Checks the leader's history against this server's. A conflict is recorded as a permanent refusal only if a quorum
   * already follows the leader. Until then, the leader may be the server whose history has diverged.
   */
  #verifyLeader(): void {
    const { identity, repair, machine, endTerm, work, input, termination } = this.#options;
    if (repair?.isWaiting) return this.#checkLeaderForRepair(repair);
    const leader = machine.leaderExtension;
    const conflict = repair?.verifyCluster(leader?.clusterId) ?? null;
    if (conflict !== null) return endTerm({ reason: `this server ${conflict}`, reload: false });
    work.track(identity.verifyLeader(leader, this.#marks), {
      done: (reason) => {
        if (reason === null) return input({ type: "leaderVerified" });
        this.#onRefused(
          { reason, isFinal: leader?.isEstablished ?? false },
          { isAlarm: leader?.isEstablished ?? false },
        );
        endTerm({ reason: `this server ${reason}`, reload: false });
      },
      failed: (error) => termination.fail("the cluster ID cannot be written", error),
    });
  }

  /**
   * Ends the term of a damaged member at LEADERINFO, before anything is stored, and reports whether the repair may start.
   *
   * An Apache leader does not say whether it is established. But servers put a new epoch into their election
   * notifications only after a quorum has acknowledged its NEWLEADER (see Apache's `QuorumPeer.updateElectionVote`).
   */
  #checkLeaderForRepair(repair: Repair): void {
    const { machine, endTerm, vote } = this.#options;
    const { leaderExtension: leader, epoch } = machine;
    const conflict = repair.verifyCluster(leader?.clusterId);
    if (conflict !== null) return endTerm({ reason: `this server ${conflict}`, reload: false });
    const isEstablished = leader?.isEstablished ?? vote.peerEpoch === epoch;
    const reason = isEstablished ? "the repair can start" : "the leader is not established yet";
    endTerm({ reason, reload: false, startsRepair: isEstablished });
  }

  /**
   * Handles a conflict between this server's history and the leader's. Records a final refusal, or ignores this leader
   * for a limited time if the refusal is not final. Logs an error if `isAlarm` is set.
   *
   * @param refusal undefined if the leader gave no reason, which is the case for Apache servers
   */
  #onRefused(refusal: Refusal | undefined, { isAlarm }: { isAlarm: boolean }): void {
    const { identity, alarms, database, memberLog, vote, election } = this.#options;
    const { leader, peerEpoch, zxid } = vote;
    if (refusal?.isFinal) identity.refuse(refusal.reason);
    else if (refusal !== undefined) election.decline(vote);
    if (!isAlarm) {
      const fields = { reason: `this server ${refusal?.reason}`, leader };
      return alarms.warn(`did not follow a new leader whose history differs. ${SEPARATE_HISTORIES_ADVICE}`, fields);
    }
    alarms.error(
      "this server's history differs from the ensemble's, so it does not serve clients. If the ensemble's data is correct, run `vivarium repair` on this server, which keeps a copy of its files. If this server's data is correct, stop the other servers and run `vivarium recover` on this one. See docs/operations/repair.md#diverged-histories",
      {
        ...(refusal && { reason: `this server ${refusal.reason}` }),
        epoch: database.storage.epochs.currentEpoch,
        zxid: `0x${zxidHex(Math.max(0, memberLog.committed.last))}`,
        leader,
        leaderEpoch: peerEpoch,
        leaderZxid: `0x${zxidHex(Math.max(0, zxid))}`,
      },
    );
  }
}
