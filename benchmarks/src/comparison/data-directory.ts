/** Inspects and copies the data directory of a server that is stopped or suspended. */
import { closeSync, copyFileSync, mkdirSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";

const VERSION_DIRECTORY = "version-2";
/** The last bytes of a complete snapshot: the string "/". Apache ZooKeeper writes snapshots under their final name. */
const SNAPSHOT_END = Buffer.from([0, 0, 0, 1, 0x2f]);

export interface DataFile {
  readonly path: string;
  /** The zxid in the file's name. */
  readonly zxid: number;
}

/** Returns the snapshots or the transaction logs, newest first. */
function filesOf(dataDir: string, kind: "snapshot" | "log"): DataFile[] {
  const directory = join(dataDir, VERSION_DIRECTORY);
  return readdirSync(directory)
    .filter((name) => new RegExp(`^${kind}\\.[0-9a-f]+$`).test(name))
    .map((name) => ({ path: join(directory, name), zxid: Number.parseInt(name.slice(kind.length + 1), 16) }))
    .sort((a, b) => b.zxid - a.zxid);
}

function isComplete({ path }: DataFile): boolean {
  const end = Buffer.alloc(SNAPSHOT_END.length);
  const file = openSync(path, "r");
  try {
    readSync(file, end, 0, end.length, Math.max(0, statSync(path).size - end.length));
    return end.equals(SNAPSHOT_END);
  } finally {
    closeSync(file);
  }
}

/** Returns the newest complete snapshot, which is the one that a restart loads. */
export function newestSnapshot(dataDir: string): DataFile {
  const snapshot = filesOf(dataDir, "snapshot").find(isComplete);
  if (snapshot === undefined) throw new Error(`${dataDir} contains no complete snapshot`);
  return snapshot;
}

/** Copies the newest complete snapshot and the transaction logs that a restart replays after it. */
export function copyData({ from, to }: { from: string; to: string }): void {
  const snapshot = newestSnapshot(from);
  const logs = filesOf(from, "log");
  const firstZxid = logs.find(({ zxid }) => zxid <= snapshot.zxid)?.zxid ?? 0;
  mkdirSync(join(to, VERSION_DIRECTORY), { recursive: true });
  for (const { path } of [snapshot, ...logs.filter(({ zxid }) => zxid >= firstZxid)]) {
    copyFileSync(path, join(to, path.slice(from.length)));
  }
}
