import fs from "node:fs/promises";
import { setTimeout } from "node:timers/promises";

/** The errors that Windows reports while another process, such as a virus scanner, has either file open. */
const TRANSIENT_CODES = new Set(["EPERM", "EACCES", "EBUSY"]);
const RETRY_DELAYS_MS = [10, 20, 40, 80, 160, 320, 640, 1280];

interface RenameOptions {
  readonly platform?: NodeJS.Platform;
  readonly rename?: (from: string, to: string) => Promise<void>;
  readonly wait?: (delayMs: number) => Promise<void>;
}

/** Renames a file or directory. On Windows, it retries for about 2.5 seconds while another process has it open. */
export async function renameWithRetry(
  from: string,
  to: string,
  { platform = process.platform, rename = fs.rename, wait = setTimeout }: RenameOptions = {},
): Promise<void> {
  for (const delayMs of platform === "win32" ? RETRY_DELAYS_MS : []) {
    try {
      return await rename(from, to);
    } catch (error) {
      if (!TRANSIENT_CODES.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
      await wait(delayMs);
    }
  }
  return rename(from, to);
}
