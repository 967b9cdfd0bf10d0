/** How far a recovery has come. It loads a snapshot and then replays the log, and each phase has its own total. */
export interface RecoveryProgress {
  readonly phase: "snapshot" | "log";
  /** The file that is being read. */
  readonly path: string;
  /** The znodes loaded, or the transactions replayed. */
  readonly records: number;
  /** The bytes read from disk in this phase. */
  readonly bytes: number;
  /** The size of the phase's files. After a crash, it includes the preallocated space at the end of the log. */
  readonly totalBytes: number;
}

/** Called about once per megabyte that is read. */
export type OnRecoveryProgress = (progress: RecoveryProgress) => void;
