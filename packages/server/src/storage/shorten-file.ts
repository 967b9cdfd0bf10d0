import { dirname, join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { fileChunks } from "./file-chunks.ts";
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

async function replaceWithCopy(disk: Disk, path: string, sizeBytes: number): Promise<void> {
  const unfinished = join(dirname(path), UNFINISHED_COPY);
  const source = await disk.open(path, "read");
  try {
    const copy = await disk.open(unfinished, "create");
    try {
      let position = 0;
      for await (const chunk of fileChunks(source)) {
        await copy.write(chunk.subarray(0, sizeBytes - position), position);
        position += chunk.length;
        if (position >= sizeBytes) break;
      }
      await copy.datasync();
    } finally {
      await copy.close();
    }
  } finally {
    await source.close();
  }
  await disk.rename(unfinished, path);
  await disk.syncDirectory(dirname(path));
}
