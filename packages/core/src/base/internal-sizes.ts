/** Sizes of buffers and slices that affect speed only. The program must behave the same for any positive values. */
export interface InternalSizes {
  /** A pooled chunk of log entries. */
  readonly entryChunkBytes: number;
  /** A chunk of queued client requests. */
  readonly recordChunkBytes: number;
  /** A chunk of requests that a learner forwards to the leader. */
  readonly forwardChunkBytes: number;
  /** One read from a log or snapshot file. */
  readonly fileChunkBytes: number;
  /** The part of a snapshot that one turn of the event loop serializes. */
  readonly snapshotSliceBytes: number;
  /** One write to a snapshot file. Each write wakes a thread, however small it is. */
  readonly snapshotWriteBytes: number;
  /** A learner is synchronized from the log on disk up to at least this size, even if a snapshot would be smaller. */
  readonly minLogWindowBytes: number;
  /** The transactions that one turn of the event loop applies when a term ends. */
  readonly tailSliceCount: number;
}

const PRODUCTION_SIZES: InternalSizes = {
  entryChunkBytes: 64 << 10,
  recordChunkBytes: 16 << 10,
  forwardChunkBytes: 64 << 10,
  fileChunkBytes: 1 << 20,
  snapshotSliceBytes: 64 << 10,
  snapshotWriteBytes: 512 << 10,
  minLogWindowBytes: 1 << 20,
  tailSliceCount: 256,
};

/** The current sizes. Read a size where it is used; a copy made at module load would miss {@link setInternalSizes}. */
export const internalSizes: InternalSizes = { ...PRODUCTION_SIZES };

/**
 * Overrides sizes for the whole process, and resets the others to their production values. Only for tests: the simulator
 * shrinks them so that short runs cross the chunk boundaries that production crosses under load.
 */
export function setInternalSizes(sizes: Partial<InternalSizes>): void {
  Object.assign(internalSizes, PRODUCTION_SIZES, sizes);
}
