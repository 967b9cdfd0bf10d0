/**
 * Moves the files of a member that is being repaired out of `version-2`, and back again. Nothing is ever deleted.
 *
 *   state file (step "quarantine") ─► files move to quarantine/NAME/version-2 ─► state file (step "sync")
 *
 * A quarantine directory has the layout of a data directory, so the file tools can read it. Files stay on their own file
 * system, so that moving them needs no free space: logs go to `dataLogDir/quarantine/NAME`. If `version-2` is itself a
 * mount point or a link to another file system, `quarantine` is inside it, where Apache ignores it because of its name.
 *
 * Every step can be repeated, so after a crash the repair resumes from the step in the repair state file.
 * The caller must hold the locks of the directories and must have no log open.
 */
import { dirname, join } from "node:path";
import { unreachable } from "@vivarium/core/base";
import type { Disk } from "@vivarium/core/runtime";
import { readSmallFile, writeFileAtomically } from "./atomic-file.ts";
import { DataDirectories } from "./data-directories.ts";
import { DIGEST_ALARM_FILE } from "./digest-alarm-file.ts";
import { ACCEPTED_EPOCH_FILE, CURRENT_EPOCH_FILE, resetDamagedEpochFiles } from "./epoch-damage.ts";
import { copyDurably, exists, withFile } from "./file-access.ts";
import { namesIn, VERSION_DIRECTORY } from "./file-names.ts";
import {
  REPAIR_STATE_FILE,
  type RepairState,
  readRepairState,
  removeRepairState,
  writeRepairState,
} from "./repair-state-file.ts";
import { StorageError, storageErrorFrom } from "./storage-error.ts";

export const QUARANTINE_DIRECTORY = "quarantine";

const EPOCH_FILES = [CURRENT_EPOCH_FILE, ACCEPTED_EPOCH_FILE];

/** What led to a quarantine: damaged files, `vivarium repair`, `vivarium repair --undo`, or unused standalone data. */
export type QuarantineKind = "damage" | "operator" | "undo" | "standalone";

export interface Quarantine {
  /** For example `2-20260131T120000Z-damage`. */
  readonly name: string;
  /** Increases from 1, independently of the clock. */
  readonly sequence: number;
  /** When it was created, in milliseconds since 1970, rounded down to a second. */
  readonly wallMs: number;
  readonly kind: QuarantineKind;
}

const QUARANTINE_NAME = /^(\d+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-(damage|operator|undo|standalone)$/;

/** The quarantine directories of a member, oldest first. @throws StorageError */
export async function listQuarantines(disk: Disk, { dataDir, snapshots }: DataDirectories): Promise<Quarantine[]> {
  const names: string[] = [];
  for (const root of [dataDir, snapshots].map((parent) => join(parent, QUARANTINE_DIRECTORY))) {
    if (await exists(disk, root)) names.push(...(await namesIn(disk, root)));
  }
  const quarantines: Quarantine[] = [];
  for (const name of new Set(names)) {
    const [, sequence, year, month, day, hour, minute, second, kind] = QUARANTINE_NAME.exec(name) ?? [];
    if (kind === undefined) continue;
    const wallMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    quarantines.push({ name, sequence: Number(sequence), wallMs, kind: kind as QuarantineKind });
  }
  return quarantines.sort((a, b) => a.sequence - b.sequence);
}

/** Returns the directories of the named quarantine if it is beside `version-2`. See also {@link locateQuarantine}. */
export function quarantineDirectories({ dataDir, dataLogDir }: DataDirectories, name: string): DataDirectories {
  return new DataDirectories({
    dataDir: join(dataDir, QUARANTINE_DIRECTORY, name),
    dataLogDir: join(dataLogDir, QUARANTINE_DIRECTORY, name),
  });
}

/** Returns the directories of an existing quarantine, each either beside or inside `version-2`. @throws StorageError */
export async function locateQuarantine(
  disk: Disk,
  directories: DataDirectories,
  name: string,
): Promise<DataDirectories> {
  const beside = quarantineDirectories(directories, name);
  const locate = async (directory: string): Promise<string | null> => {
    const { inside } = placesOf(directory, name);
    return (await exists(disk, inside)) ? dirname(inside) : null;
  };
  return new DataDirectories({
    dataDir: (await locate(directories.snapshots)) ?? beside.dataDir,
    dataLogDir: (await locate(directories.logs)) ?? beside.dataLogDir,
  });
}

/** The two directories in which a quarantine can keep the files of one `version-2` directory. */
function placesOf(directory: string, name: string): { beside: string; inside: string } {
  const under = (parent: string): string => join(parent, QUARANTINE_DIRECTORY, name, VERSION_DIRECTORY);
  return { beside: under(dirname(directory)), inside: under(directory) };
}

export interface RepairRequest {
  readonly cause: "damage" | "operator";
  readonly reason: string;
  /** The epoch files are missing or damaged. */
  readonly epochsLost: boolean;
  /** The confirmed cluster ID of the damaged files, if any. */
  readonly clusterId?: string | undefined;
  readonly wallMs: number;
}

/**
 * Writes the repair state file to start a repair, or to restart an unfinished one. It moves no file: see
 * {@link quarantineFiles}.
 * @throws StorageError
 */
export async function requestRepair(
  disk: Disk,
  directories: DataDirectories,
  request: RepairRequest,
): Promise<RepairState> {
  const before = await readRepairState(disk, directories);
  // Files that belong together must not end up in two quarantine directories.
  const unfinished = before?.step === "quarantine" ? before.quarantine : null;
  const quarantine = unfinished ?? (await nextName(disk, directories, request.cause, request.wallMs));
  const clusterId = before === null ? request.clusterId : before.clusterId;
  const state: RepairState = {
    cause: request.cause === "operator" ? "operator" : (before?.cause ?? "damage"),
    reason: request.reason,
    step: "quarantine",
    quarantine,
    original: before === null ? quarantine : before.original,
    epochsLost: request.epochsLost || (before?.epochsLost ?? false),
    ...(request.cause === "damage" && clusterId !== undefined && { clusterId }),
  };
  await writeRepairState(disk, directories, state);
  return state;
}

/**
 * Carries out the step "quarantine": moves logs, snapshots and the files that describe them, such as the watermark and the
 * cluster ID. The epoch files stay, and the quarantine gets a copy of them.
 * @returns the state for the next step, "sync"
 * @throws StorageError
 */
export async function quarantineFiles(
  disk: Disk,
  directories: DataDirectories,
  state: RepairState,
): Promise<RepairState> {
  const target = await moveToQuarantine(
    disk,
    directories,
    state.quarantine ?? unreachable("a quarantine is named first"),
    state,
  );
  for (const name of EPOCH_FILES) {
    const original = join(directories.snapshots, name);
    const copy = join(target.snapshots, name);
    const bytes = await readSmallFile(disk, original);
    if (bytes !== null && !(await exists(disk, copy))) await writeFileAtomically(disk, copy, bytes, { like: original });
  }
  if (state.epochsLost) await resetDamagedEpochFiles(disk, directories.snapshots);
  const next: RepairState = { ...state, step: "sync" };
  await writeRepairState(disk, directories, next);
  return next;
}

/**
 * Cancels an unfinished repair: moves the original files back to `version-2` and removes the state file. Files copied
 * from a leader in the meantime move to a separate quarantine. Running it again finishes an interrupted run.
 * @param state must name an `original`
 * @throws StorageError
 */
export async function undoRepair(
  disk: Disk,
  directories: DataDirectories,
  state: RepairState,
  wallMs: number,
): Promise<void> {
  const name = state.original ?? unreachable("there are files to move back");
  if (state.step === "quarantine") await quarantineFiles(disk, directories, state);
  const original = await locateQuarantine(disk, directories, name);
  for (const directory of [original.snapshots, original.logs]) {
    if (await exists(disk, directory)) continue;
    const advice = "Put that directory back, or let the member finish its repair. Nothing was changed.";
    throw new StorageError(directory, "the quarantine with the files from before the repair is missing", advice);
  }
  if (state.step !== "undo") {
    // The epoch files stay until their copies replace them: a crash must not leave the directory without them.
    await moveToQuarantine(disk, directories, await nextName(disk, directories, "undo", wallMs), state);
    await writeRepairState(disk, directories, { ...state, step: "undo" });
  }
  for (const directory of new Set([directories.snapshots, directories.logs])) {
    for (const place of Object.values(placesOf(directory, name))) {
      if (await exists(disk, place)) await moveDirectoryContent(disk, place, directory, { mayCopy: true });
    }
  }
  await removeRepairState(disk, directories);
}

/** Returns the name of the next quarantine directory. @throws StorageError */
export async function nextName(
  disk: Disk,
  directories: DataDirectories,
  kind: QuarantineKind,
  wallMs: number,
): Promise<string> {
  const sequence = ((await listQuarantines(disk, directories)).at(-1)?.sequence ?? 0) + 1;
  const time = new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, "");
  return `${sequence}-${time}-${kind}`;
}

/** Moves every file except the epoch files and the state file. @returns the directories that now hold the files */
async function moveToQuarantine(
  disk: Disk,
  directories: DataDirectories,
  name: string,
  { cause }: RepairState,
): Promise<DataDirectories> {
  const except = [...EPOCH_FILES, REPAIR_STATE_FILE, `${REPAIR_STATE_FILE}.tmp`];
  // An automatic repair copies the leader's tree, which does not show that this member's tree was the wrong one.
  if (cause === "damage") except.push(DIGEST_ALARM_FILE);
  for (const directory of new Set([directories.snapshots, directories.logs])) {
    const { beside, inside } = placesOf(directory, name);
    const moveTo = async (place: string): Promise<void> => {
      await createQuarantine(disk, place);
      await moveDirectoryContent(disk, directory, place, { except: directory === directories.snapshots ? except : [] });
    };
    if (!(await exists(disk, inside))) {
      // Only a rename reveals a mount point: a bind mount has the device number of its source.
      const failure = await moveTo(beside).then(
        () => null,
        (error: Error) => error,
      );
      if (failure === null) continue;
      if (!isCrossDevice(failure.cause)) throw failure;
    }
    await moveTo(inside);
    await removeIfEmpty(disk, [beside, dirname(beside), dirname(dirname(beside))]);
  }
  return locateQuarantine(disk, directories, name);
}

const isCrossDevice = (error: unknown): boolean => (error as { code?: string } | undefined)?.code === "EXDEV";

async function createQuarantine(disk: Disk, directory: string): Promise<void> {
  try {
    await disk.makeDirectory(directory);
    // Up to three names are new (quarantine, NAME and version-2), and each must be durable in its parent.
    for (const parent of ["..", "../..", "../../.."]) await disk.syncDirectory(join(directory, parent));
  } catch (error) {
    throw storageErrorFrom(error, directory, "creating the quarantine directory");
  }
}

async function removeIfEmpty(disk: Disk, directories: readonly string[]): Promise<void> {
  for (const directory of directories) {
    if (!(await exists(disk, directory)) || (await namesIn(disk, directory)).length > 0) continue;
    await disk.removeDirectory(directory).catch((error) => {
      throw storageErrorFrom(error, directory, "removing the unused quarantine directory");
    });
  }
}

/** @param options.mayCopy whether a file is copied and then deleted if `to` is on another file system */
async function moveDirectoryContent(
  disk: Disk,
  from: string,
  to: string,
  { except = [], mayCopy = false }: { except?: readonly string[]; mayCopy?: boolean },
): Promise<void> {
  try {
    for (const name of (await disk.readDirectory(from)).sort()) {
      if (except.includes(name) || (await disk.stat(join(from, name)))?.kind !== "file") continue;
      await disk.rename(join(from, name), join(to, name)).catch(async (error) => {
        if (mayCopy && isCrossDevice(error)) return moveByCopying(disk, join(from, name), join(to, name));
        // A file that was deleted in the meantime needs no move.
        if (error?.code !== "ENOENT" || (await disk.stat(join(from, name))) !== null) throw error;
      });
    }
    await disk.syncDirectory(to);
    await disk.syncDirectory(from);
  } catch (error) {
    throw storageErrorFrom(error, from, `moving its files to ${to}`);
  }
}

/** The source is deleted only after the copy is durable under its final name. */
async function moveByCopying(disk: Disk, from: string, to: string): Promise<void> {
  // Apache would take a name such as `log.1.tmp` for a log.
  const unfinished = join(dirname(to), "undo.tmp");
  await withFile(disk.open(from, "read"), (source) =>
    withFile(disk.open(unfinished, "create", { like: from }), (copy) => copyDurably(source, copy)),
  );
  await disk.rename(unfinished, to);
  await disk.syncDirectory(dirname(to));
  await disk.unlink(from);
}
