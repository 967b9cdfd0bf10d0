import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";

/** The path of a sample data directory written by Apache ZooKeeper. */
export const apacheSampleDirectory = (name: string): string =>
  fileURLToPath(new URL(`../../../src/storage/testdata/apache-3.9.5/${name}/version-2`, import.meta.url));

export async function temporaryDirectory(t: TestContext): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "vivarium-files-"));
  t.after(() => rm(folder, { recursive: true }));
  return folder;
}

/** Copies a sample directory, so that a test can modify it. */
export async function copyOf(t: TestContext, name: string): Promise<string> {
  const folder = await temporaryDirectory(t);
  await cp(apacheSampleDirectory(name), folder, { recursive: true });
  return folder;
}
