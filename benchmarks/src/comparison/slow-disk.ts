/** Builds and controls slow-disk.c, which delays the syncs of a server process. */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { compile } from "./compile.ts";
import type { RunningServer } from "./target.ts";

const delayFile = (dataDir: string) => join(dataDir, "slow-disk");
const usedFile = (dataDir: string) => join(dataDir, "slow-disk-used");

/** Compiles the library into `directory`. Returns the command prefix that loads it into the server of a data directory. */
export async function slowDiskPrefix(directory: string): Promise<(dataDir: string) => string[]> {
  const flags = ["-shared", "-fPIC", "-ldl"];
  const library = await compile(directory, { name: "slow-disk", source: "slow-disk.c", flags });
  return (dataDir) => [
    "env",
    `LD_PRELOAD=${library}`,
    `SLOW_DISK_FILE=${delayFile(dataDir)}`,
    `SLOW_DISK_USED_FILE=${usedFile(dataDir)}`,
    // With io_uring, Node.js would bypass the library.
    "UV_USE_IO_URING=0",
  ];
}

/**
 * Delays each sync of a server by `syncMs`, until `durationMs` have passed.
 *
 * @throws Error if no sync was delayed.
 */
export async function slowDownDisk(
  { dataDir }: RunningServer,
  { syncMs, durationMs }: { syncMs: number; durationMs: number },
): Promise<void> {
  writeFileSync(delayFile(dataDir), String(syncMs));
  await wait(durationMs);
  rmSync(delayFile(dataDir));
  if (!existsSync(usedFile(dataDir))) throw new Error(`slow-disk.c delayed no sync of the server in ${dataDir}`);
}
