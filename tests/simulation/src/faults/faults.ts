/** Faults in the environment: machines, disks, clocks and the network. */
export const ENVIRONMENT_FAULTS = [
  /** A server machine loses power. Unsynced data may be lost. */
  "powerFailure",
  /** The power fails at a chosen disk operation. */
  "crashPoint",
  /** A server's process is killed; its files stay as they were. */
  "kill",
  /** A server is asked to stop, and started again. */
  "restart",
  /** A server or client process is paused temporarily. */
  "freeze",
  /** Syncs or snapshot writes are temporarily slow. */
  "slowDisk",
  /** Disk operations temporarily fail with EIO. */
  "failingDisk",
  /** A disk is temporarily full. */
  "fullDisk",
  /** A temporary one-way network partition between two machines. */
  "oneWayPartition",
  /** A temporary network partition between one machine and all others. */
  "isolation",
  /** The connections between two machines are reset, and data in flight is lost. */
  "reset",
  /** Network latency is temporarily high. */
  "slowNetwork",
  /** A server's wall clock jumps. */
  "wallJump",
  /** A client process is killed and restarted. */
  "clientKill",
] as const;

/** Faults in the programs themselves. */
export const PROGRAM_FAULTS = [
  /** A server throws an internal error. */
  "internalError",
  /** A second client uses an existing session on another server, with overlapping xids. */
  "duplicateSession",
] as const;

export type ProgramFault = (typeof PROGRAM_FAULTS)[number];

/** Faults and operations that concern single files. */
export const FILE_FAULTS = [
  /** Single operations on one kind of file stall, while the rest of the disk works. */
  "slowFile",
  /** A server deletes its old snapshots and logs. */
  "purge",
  /** A bit flips, a sector is zeroed or lost, or a file disappears, on a minority of the servers. */
  "damagedFile",
  /** An operator takes a backup. In a run with backups, one server also backs itself up continuously. */
  "backup",
] as const;

/** Faults that are aimed at one phase or hit all members at once, and what operators do while other faults are active. */
const INCIDENTS = [
  /** A server fails right after LEADERINFO, NEWLEADER or TRUNC has been delivered. */
  "aimedFault",
  /** The leader hands over, is killed, or loses its connections to the other servers, which hold those of their clients. */
  "leaderChange",
  /** The leader gets no ACK for a proposal that only one follower has. That follower then rejoins, or both fail. */
  "lostAcks",
  /** A firewall forgets the idle election connections, and silently drops their data from then on. */
  "forgottenConnections",
  /** A minority of the servers is partitioned from the others, together with some of the clients. */
  "zonePartition",
  /** A disk temporarily completes no operation. */
  "hungDisk",
  /** The disks of all servers are temporarily full. */
  "allDisksFull",
  /** All servers restart before their log volume is mounted, or with damage that the operator undoes later. */
  "commonDamage",
  /** A member of a minority restarts with an empty disk and `joinExistingCluster`. */
  "diskReplacement",
  /** A member is emptied, without `joinExistingCluster`, or its last log record is corrupted, while others are down. */
  "lostWrites",
  /** A cron job deletes old snapshots and logs, by count or by age. */
  "cronPurge",
  /** Servers restart from files that look as if Apache ZooKeeper had written them. */
  "apacheFiles",
] as const;

/** Not a fault: an operator changes the membership. */
const MEMBER_CHANGE = "memberChange";

export const FAULTS = [...ENVIRONMENT_FAULTS, ...PROGRAM_FAULTS, ...FILE_FAULTS, MEMBER_CHANGE, ...INCIDENTS] as const;
export type FaultKind = (typeof FAULTS)[number];
