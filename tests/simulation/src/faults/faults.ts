/** The kinds of faults, in ZooKeeper operators' words: what befalls machines and their programs. */
export const OUTER_FAULTS = [
  /** A server machine loses its power, and what was not synced perhaps with it. */
  "powerFailure",
  /** The power fails at a certain operation of the disk. */
  "crashPoint",
  /** A server's process is killed; its files stay as they were. */
  "kill",
  /** A server is asked to stop, and started again. */
  "restart",
  /** A process stands still for a while: server or client. */
  "freeze",
  /** Syncs take long for a while, or whole files do. */
  "slowDisk",
  /** Operations of a disk fail with EIO for a while. */
  "failingDisk",
  /** A disk is full for a while. */
  "fullDisk",
  /** Nothing goes from one machine to another for a while. */
  "oneWayCut",
  /** Nothing goes between a machine and all others for a while. */
  "isolation",
  /** Connections between two machines break, with what was on its way. */
  "reset",
  /** Everything travels slowly for a while. */
  "slowNetwork",
  /** The time on a server's wall jumps. */
  "wallJump",
  /** A client's process dies and another begins. */
  "clientKill",
] as const;

/** What programs do wrong themselves. */
export const INNER_FAULTS = [
  /** A server's program comes upon a mistake of its own, and throws. */
  "ownFault",
  /** Somebody else speaks for a client's session on another server, and counts from 1. */
  "doubledSession",
] as const;

export type InnerFault = (typeof INNER_FAULTS)[number];

/** Faults and operations that concern single files. */
export const FILE_FAULTS = [
  /** Single operations on one kind of file stall, while the rest of the disk works. */
  "slowFile",
  /** A server deletes its old snapshots and logs. */
  "purge",
  /** A bit flips, a sector is zeroed or lost, or a file disappears, on a minority of the servers. */
  "damagedFile",
  /** An operator takes a backup. In a world with backups, one server also archives continuously. */
  "backup",
] as const;

/** Not a fault: an operator changes the membership. */
const MEMBER_CHANGE = "memberChange";

export const FAULTS = [...OUTER_FAULTS, ...INNER_FAULTS, ...FILE_FAULTS, MEMBER_CHANGE] as const;
export type FaultKind = (typeof FAULTS)[number];
