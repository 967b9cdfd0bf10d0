/**
 * Readers push what they find as fast as the disk gives it; who shows it can be slow, or go away, as `| head` does. This
 * stands between them: a file is read no further while what was found in it has not been taken, so that one of any size
 * needs the memory of a few chunks.
 */
import type { ReadableFile } from "../storage/index.ts";

export interface Source<T> {
  /** Keeps an item for the next batch. */
  push(item: T): void;
  /** The same file, whose reads wait until there is room for more. */
  paced(file: ReadableFile): ReadableFile;
}

class NobodyReads extends Error {
  override readonly name = "NobodyReads";
}

/** What `read` pushes, in its order, and in the end what it returns. Who stops early ends the reading. */
export async function* inBatches<T, R>(read: (source: Source<T>) => Promise<R>): AsyncGenerator<T[], R, undefined> {
  let batch: T[] = [];
  let isLeft = false;
  let isFull = false;
  let wakeTaker = (): void => {};
  let wakeReader = (): void => {};
  const room = async (): Promise<void> => {
    if (batch.length > 0 && !isLeft) {
      isFull = true;
      wakeTaker();
      await new Promise<void>((resolve) => {
        wakeReader = resolve;
      });
    }
    if (isLeft) throw new NobodyReads();
  };
  const source: Source<T> = {
    push: (item) => void batch.push(item),
    paced: (file) => ({
      size: () => file.size(),
      read: async (target, position) => {
        await room();
        return file.read(target, position);
      },
    }),
  };
  let outcome: { readonly value: R } | { readonly error: unknown } | undefined;
  const reading = read(source)
    .then(
      (value) => {
        outcome = { value };
      },
      (error: unknown) => {
        outcome = { error };
      },
    )
    .then(() => wakeTaker());
  try {
    for (;;) {
      if (!isFull && outcome === undefined) {
        await new Promise<void>((resolve) => {
          wakeTaker = resolve;
        });
      }
      const taken = batch;
      batch = [];
      if (taken.length > 0) yield taken;
      if (outcome !== undefined) {
        if ("error" in outcome) throw outcome.error;
        return outcome.value;
      }
      isFull = false;
      wakeReader();
    }
  } finally {
    isLeft = true;
    wakeReader();
    await reading;
  }
}
