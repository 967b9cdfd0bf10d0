/** Seeds that found something once, one sentence each. The tests run them all. */
import type { MembersChoice, WorldChoice } from "./faults/swarm.ts";

export interface KeptSeed {
  readonly seed: number;
  readonly servers: number;
  readonly worlds: WorldChoice;
  readonly members?: MembersChoice;
  readonly found: string;
}

export const KEPT_SEEDS: readonly KeptSeed[] = [
  {
    seed: 145,
    servers: 1,
    worlds: "long",
    found: "storage built on a record that a failed sync had given up on, and lost it at the next power failure",
  },
  {
    seed: 1091,
    servers: 1,
    worlds: "long",
    found: "the server answered reads and pings of a session that was ending, so its client counted on it",
  },
  {
    seed: 1112,
    servers: 1,
    worlds: "long",
    found: "the same, with a createSession that took longer to log than the session lived",
  },
  {
    seed: 218,
    servers: 1,
    worlds: "long",
    found: "our checker wanted an event for a node that came and went while the session had no connection",
  },
  {
    seed: 1177,
    servers: 1,
    worlds: "long",
    found: "our network kept a view of a Buffer that the client writes on, so requests changed on their way",
  },
  {
    seed: 6,
    servers: 3,
    worlds: "long",
    found: "a server would not start after a synchronisation that ended between its transactions and its epoch",
  },
  {
    seed: 11,
    servers: 3,
    worlds: "long",
    found: "two writes of an epoch file at once, of one term and the next, took away each other's unfinished file",
  },
  {
    seed: 2104,
    servers: 3,
    worlds: "long",
    found: "an empty currentEpoch.tmp, left by a full disk, kept a server from starting",
  },
  {
    seed: 1056,
    servers: 3,
    worlds: "long",
    found: "our checker did not know transactions that a server had only from a snapshot",
  },
  {
    seed: 5013,
    servers: 1,
    worlds: "long",
    found: "our checker did not wait for a sync that had begun before the healing",
  },
  {
    seed: 1018079,
    servers: 5,
    worlds: "short",
    found: "our checker did not allow for a leader whose followers' last words reach it when the next one has begun",
  },
  {
    seed: 1056265,
    servers: 3,
    worlds: "mixed",
    found:
      "a snapshot of a tree that was still ahead of its log, from a snapshot before, gave a digest as if it were not",
  },
  {
    seed: 5030,
    servers: 3,
    worlds: "mixed",
    found: "our checker judged the answers of a double again by the history that began after all data was emptied",
  },
  {
    seed: 3001018,
    servers: 3,
    worlds: "mixed",
    members: "changing",
    found:
      "servers whose disks were full when the members changed came back with those of before, and kept the third out",
  },
  {
    seed: 5003789,
    servers: 5,
    worlds: "short",
    members: "changing",
    found: "a joiner that was proposed at other ports than it had was elected again and again, and reached by nobody",
  },
  {
    seed: 395,
    servers: 5,
    worlds: "mixed",
    found: "an observer switched between the election rounds of partitioned voters, and their notifications multiplied",
  },
  {
    seed: 128,
    servers: 5,
    worlds: "mixed",
    found: "recover started a new history from a fuzzy snapshot that was ahead of the log",
  },
  {
    seed: 157,
    servers: 3,
    worlds: "mixed",
    found: "after a power failure during an election, a lost log file was taken for a truncation by Apache ZooKeeper",
  },
  {
    seed: 227,
    servers: 5,
    worlds: "mixed",
    found:
      "the watermark missed the start of an epoch after a crash, so recovery later replayed across a lost log tail",
  },
];
