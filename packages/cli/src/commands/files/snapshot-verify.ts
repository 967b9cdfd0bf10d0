import { dirname, resolve } from "node:path";
import { NodeDisk } from "@vivarium/core/runtime";
import { type Verification, verifySnapshot, versionDirectory } from "@vivarium/server/internal/data-files";
import { listSnapshots, StorageError } from "@vivarium/server/internal/storage";
import type { Invocation } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { jsonLine } from "./output.ts";

type FileVerification = Verification & { readonly file: string };

/** `vivarium snapshot verify`. Exit codes: 0 healthy, 1 damaged, 5 could not check. */
export async function verifySnapshotCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const outcomes = new Set<Verification["outcome"]>();
  for (const target of line.operands) {
    for (const result of await verifyTarget(target, line.value("log-dir"))) {
      outcomes.add(result.outcome);
      terminal.print(line.has("json") ? jsonLine(result) : `${result.file}: ${result.outcome}: ${result.detail}\n`);
    }
  }
  if (outcomes.has("damaged")) return ExitCode.unexpected;
  return outcomes.has("could not check") ? ExitCode.couldNotCheck : ExitCode.ok;
}

/** Verifies one snapshot, or all in a data directory, oldest first. */
async function verifyTarget(target: string, logDir: string | undefined): Promise<FileVerification[]> {
  const disk = new NodeDisk();
  const unchecked = (detail: string): FileVerification[] => [{ file: target, outcome: "could not check", detail }];
  try {
    const directory = await versionDirectory(disk, target);
    const snapshots = directory ?? dirname(target);
    const logs = logDir === undefined ? snapshots : ((await versionDirectory(disk, logDir)) ?? dirname(logDir));
    const all = (await listSnapshots(disk, snapshots)).toReversed();
    const selectedSnapshots =
      directory === undefined ? all.filter(({ path }) => resolve(path) === resolve(target)) : all;
    if (selectedSnapshots.length === 0)
      return unchecked("no file is named snapshot.ZXID; the zxid in the name is needed to find where the log resumes");
    const results: FileVerification[] = [];
    for (const snapshot of selectedSnapshots) {
      results.push({ file: snapshot.path, ...(await verifySnapshot({ disk, snapshots, logs }, snapshot)) });
    }
    return results;
  } catch (error) {
    if (!(error instanceof StorageError || "syscall" in Object(error))) throw error;
    return unchecked((error as Error).message);
  }
}
