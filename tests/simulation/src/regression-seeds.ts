/** A seed that once found a bug, with a description of the bug. The tests run all of these seeds. */
import type { MembersChoice, RunSizeChoice } from "./faults/swarm.ts";

export interface RegressionSeed {
  readonly seed: number;
  readonly servers: number;
  readonly runSize: RunSizeChoice;
  readonly members?: MembersChoice;
  readonly workload?: "recipes";
  readonly bug: string;
}

export const REGRESSION_SEEDS: readonly RegressionSeed[] = [
  {
    seed: 145,
    servers: 1,
    runSize: "long",
    bug: "storage relied on a record that a failed sync had discarded, and lost it at the next power failure",
  },
  {
    seed: 1091,
    servers: 1,
    runSize: "long",
    bug: "the server replied to reads and pings of a closing session, so its client kept relying on it",
  },
  {
    seed: 1112,
    servers: 1,
    runSize: "long",
    bug: "the server replied to a closing session whose createSession took longer to log than the session timeout",
  },
  {
    seed: 218,
    servers: 1,
    runSize: "long",
    bug: "the checker expected an event for a node that was created and deleted while the session was disconnected",
  },
  {
    seed: 1177,
    servers: 1,
    runSize: "long",
    bug: "the simulated network did not copy a Buffer that the client reuses, so requests changed in flight",
  },
  {
    seed: 6,
    servers: 3,
    runSize: "long",
    bug: "a server would not start after a sync was interrupted between writing its transactions and its epoch",
  },
  {
    seed: 11,
    servers: 3,
    runSize: "long",
    bug: "concurrent writes of an epoch file from two terms removed each other's temporary file",
  },
  {
    seed: 2104,
    servers: 3,
    runSize: "long",
    bug: "an empty currentEpoch.tmp, left by a full disk, kept a server from starting",
  },
  {
    seed: 1056,
    servers: 3,
    runSize: "long",
    bug: "the checker did not know transactions that a server had received only in a snapshot",
  },
  {
    seed: 5013,
    servers: 1,
    runSize: "long",
    bug: "the checker did not wait for a slow sync that had started before the faults ended",
  },
  {
    seed: 1018079,
    servers: 5,
    runSize: "short",
    bug: "the checker did not allow for a leader that receives its followers' last messages after the next epoch has started",
  },
  {
    seed: 1056265,
    servers: 3,
    runSize: "mixed",
    bug: "a snapshot included a digest although its tree, loaded from a fuzzy snapshot, was still ahead of the log",
  },
  {
    seed: 5030,
    servers: 3,
    runSize: "mixed",
    bug: "the checker compared a duplicate session's replies with the new history after the data directories were emptied",
  },
  {
    seed: 3001018,
    servers: 3,
    runSize: "mixed",
    members: "changing",
    bug: "servers whose disks were full during a reconfiguration restarted with the old membership, and excluded the third server",
  },
  {
    seed: 5003789,
    servers: 5,
    runSize: "short",
    members: "changing",
    bug: "a joining server that was proposed with different ports was elected repeatedly, but no server could reach it",
  },
  {
    seed: 395,
    servers: 5,
    runSize: "mixed",
    bug: "an observer switched between the election rounds of partitioned voters, and their notifications multiplied",
  },
  {
    seed: 128,
    servers: 5,
    runSize: "mixed",
    bug: "recover started a new history from a fuzzy snapshot that was ahead of the log",
  },
  {
    seed: 157,
    servers: 3,
    runSize: "mixed",
    bug: "after a power failure during an election, a lost log file was mistaken for a truncation by Apache ZooKeeper",
  },
  {
    seed: 227,
    servers: 5,
    runSize: "mixed",
    bug: "the watermark missed the start of an epoch after a crash, so recovery later replayed across a lost log tail",
  },
  {
    seed: 14_400,
    servers: 3,
    runSize: "mixed",
    workload: "recipes",
    bug: "a repair failed if a file was deleted while the files were moved to the quarantine",
  },
  {
    seed: 19_012,
    servers: 3,
    runSize: "mixed",
    workload: "recipes",
    bug: "an internal error while a failed commit point write was logged became an unhandled rejection",
  },
  {
    seed: 4706,
    servers: 5,
    runSize: "mixed",
    bug: "TRUNC kept a fuzzy snapshot that held later transactions, and an observer served them",
  },
  {
    seed: 11_269,
    servers: 3,
    runSize: "mixed",
    bug: "a follower skipped a commit after an internal error, and applied the next one",
  },
  {
    seed: 11_765,
    servers: 5,
    runSize: "mixed",
    bug: "a member stopped abstaining when it had joined a leader that never served",
  },
  {
    seed: 13_642,
    servers: 3,
    runSize: "mixed",
    bug: "a member stayed unconfirmed for good after it had copied the leader's tree",
  },
  {
    seed: 19_490,
    servers: 5,
    runSize: "mixed",
    bug: "three members that could confirm each other resigned in turn",
  },
  {
    seed: 15_001,
    servers: 3,
    runSize: "mixed",
    bug: "a joining member waited for initLimit, because it did not learn that a restarted voter followed the leader",
  },
  {
    seed: 7436,
    servers: 3,
    runSize: "mixed",
    bug: "a leader that could not commit kept starting logs, so a cleanup job deleted one that was needed",
  },
];
