import type { Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { listLogs, listSnapshots } from "./file-names.ts";
import { scanFile } from "./log-file-scanner.ts";
import { tailOf } from "./log-tail.ts";
import type { VersionDirectories } from "./watermark-file.ts";

/**
 * The latest zxid in the name of a snapshot or in an intact log record, even if damage precedes it; 0 if there is none.
 * @throws StorageError on an I/O error
 */
export async function lastStoredZxid(disk: Disk, { snapshots, logs }: VersionDirectories): Promise<Zxid> {
  let last = 0;
  for (const { path } of (await listLogs(disk, logs)).toReversed()) {
    const end = await scanFile(disk, path, (_, zxid) => {
      last = zxid;
      return true;
    });
    last = (await tailOf(disk, path, end))?.intact?.last ?? last;
    if (last > 0) break;
  }
  return Math.max(last, (await listSnapshots(disk, snapshots))[0]?.zxid ?? 0);
}
