import { rmSync } from "node:fs";
import process from "node:process";

const directories: string[] = [];

process.once("exit", () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
});

/**
 * Removes a temporary directory when the test file ends. Use it for a directory in which a server runs: `t.after` hooks
 * run in the order of registration, so a hook would remove the directory before the server has stopped writing to it.
 */
export function removeAtExit(directory: string): void {
  directories.push(directory);
}
