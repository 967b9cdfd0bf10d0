import { readFile } from "node:fs/promises";
import { ShellUsageError } from "./language/shell-usage-error.ts";

/**
 * Reads a text file that the user specified.
 *
 * @throws ShellUsageError if it cannot be read
 */
export async function readText(file: string): Promise<string> {
  try {
    return await readFile(file, "utf8");
  } catch (error) {
    throw new ShellUsageError((error as Error).message);
  }
}
