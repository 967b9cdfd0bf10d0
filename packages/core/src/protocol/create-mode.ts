/** The `flags` of a create request. @see CreateMode */
export const CreateMode = {
  PERSISTENT: 0,
  EPHEMERAL: 1,
  PERSISTENT_SEQUENTIAL: 2,
  EPHEMERAL_SEQUENTIAL: 3,
  CONTAINER: 4,
  PERSISTENT_WITH_TTL: 5,
  PERSISTENT_SEQUENTIAL_WITH_TTL: 6,
} as const;
export type CreateMode = (typeof CreateMode)[keyof typeof CreateMode];

export function isCreateMode(flags: number): flags is CreateMode {
  return flags >= 0 && flags <= 6;
}

export function isEphemeral(mode: number): boolean {
  return mode === CreateMode.EPHEMERAL || mode === CreateMode.EPHEMERAL_SEQUENTIAL;
}

export function isSequential(mode: number): boolean {
  return (
    mode === CreateMode.PERSISTENT_SEQUENTIAL ||
    mode === CreateMode.EPHEMERAL_SEQUENTIAL ||
    mode === CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL
  );
}

export function isTtl(mode: number): boolean {
  return mode === CreateMode.PERSISTENT_WITH_TTL || mode === CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL;
}

/**
 * Returns the suffix that a sequential create appends to its path: the parent's counter, padded to ten characters. The
 * counter is a 32-bit int that wraps from 2147483647 to -2147483648.
 */
export function sequenceSuffix(parentCversion: number): string {
  const digits = String(Math.abs(parentCversion));
  return parentCversion < 0 ? `-${digits.padStart(9, "0")}` : digits.padStart(10, "0");
}

/** The largest value of a parent's sequence counter. */
export const MAX_SEQUENCE = 0x7fff_ffff;

const RAISE_SEQUENCE_SUFFIX = ".vivarium-raise-sequence";

/**
 * The reserved child name that raises its parent's sequence counter to at least `sequence` when it is created. This is a
 * Vivarium extension for restoring subtrees, and needs ADMIN permission on the parent. The result is an ordinary create
 * transaction, whose `parentCVersion` Apache followers apply too. An Apache leader treats the name like any other.
 */
export function raiseSequenceName(sequence: number): string {
  return `${sequence}${RAISE_SEQUENCE_SUFFIX}`;
}

/** Returns the counter requested by a path that ends in a {@link raiseSequenceName}, or 0 for any other path. */
export function requestedSequence(path: string): number {
  if (!path.endsWith(RAISE_SEQUENCE_SUFFIX)) return 0;
  const digits = path.slice(path.lastIndexOf("/") + 1, -RAISE_SEQUENCE_SUFFIX.length);
  return /^\d{1,10}$/.test(digits) && Number(digits) <= MAX_SEQUENCE ? Number(digits) : 0;
}
