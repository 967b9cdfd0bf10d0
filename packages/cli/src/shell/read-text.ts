/** The text of a file that somebody has named. @throws UsageError when it cannot be read */
import { readFile } from "node:fs/promises";
import { UsageError } from "./language/usage-error.ts";

export async function readText(file: string): Promise<string> {
  try {
    return await readFile(file, "utf8");
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}
