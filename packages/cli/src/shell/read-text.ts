/**
 * Reads a text file that the user specified.
 *
 * @throws UsageError if it cannot be read
 */
import { readFile } from "node:fs/promises";
import { UsageError } from "./language/usage-error.ts";

export async function readText(file: string): Promise<string> {
  try {
    return await readFile(file, "utf8");
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}
