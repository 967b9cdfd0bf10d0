import { dirname, join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { copyDurably, withFile } from "./file-access.ts";
import { openUnlessReadOnly } from "./make-durable.ts";

/** The name of the copy until it is complete. Apache would take a name that begins with "log." for a log. */
const UNFINISHED_COPY = "vivarium.shortened.tmp";

/** Durably cuts a file off at `sizeBytes`. A read-only file is replaced by a copy of the bytes that remain. */
export async function shortenFile(disk: Disk, path: string, sizeBytes: number): Promise<void> {
  const file = await openUnlessReadOnly(disk, path);
  if (file === null) return replaceWithCopy(disk, path, sizeBytes);
  try {
    await file.truncate(sizeBytes);
    await file.datasync();
  } finally {
    await file.close();
  }
}

/** Like `shortenFile`, but other hard links to the file keep its whole content. */
export async function replaceWithCopy(disk: Disk, path: string, sizeBytes: number): Promise<void> {
  const unfinished = join(dirname(path), UNFINISHED_COPY);
  await withFile(disk.open(path, "read"), (source) =>
    withFile(disk.open(unfinished, "create"), (copy) => copyDurably(source, copy, { sizeBytes })),
  );
  await disk.rename(unfinished, path);
  await disk.syncDirectory(dirname(path));
}
