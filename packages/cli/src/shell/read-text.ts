import { readFile } from "node:fs/promises";
import { ShellUsageError } from "./language/shell-usage-error.ts";

/**
 * Reads a text file that the user specified.
 *
 * @throws ShellUsageError if it cannot be read
 */
export async function readText(file: string, encoding: "utf8" | "latin1" = "utf8"): Promise<string> {
  try {
    return await readFile(file, encoding);
  } catch (error) {
    throw new ShellUsageError((error as Error).message);
  }
}
