import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";

const directories: string[] = [];

/**
 * Creates an empty directory that is removed when the process exits. An `after` hook would be too early: a server may
 * still be writing there, and Windows cannot remove a directory that is in use.
 */
export function createTempDirectory(): string {
  if (directories.length === 0) process.once("exit", removeDirectories);
  const directory = mkdtempSync(join(tmpdir(), "vivarium-test-"));
  directories.push(directory);
  return directory;
}

function removeDirectories(): void {
  for (const directory of directories) {
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
    } catch (error) {
      // A virus scanner, for example, still has a file open. That says nothing about the code under test.
      console.error(`Cannot remove ${directory}: ${error}`);
    }
  }
}
