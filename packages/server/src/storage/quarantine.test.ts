/** Tests the quarantine, including `version-2` directories that are mount points. */
import assert from "node:assert/strict";
import { basename, dirname } from "node:path";
import { describe, test } from "node:test";
import { MemoryDisk, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { DataDirectories } from "./data-directories.ts";
import { listQuarantines, quarantineFiles, requestRepair, undoRepair } from "./quarantine.ts";
import { readRepairState } from "./repair-state-file.ts";

/** A disk on which no file can be renamed across one of `mounts`. */
class MountedDisk extends MemoryDisk {
  mounts: readonly string[] = [];

  override rename(from: string, to: string): Promise<void> {
    const mountOf = (path: string) => this.mounts.find((mount) => path.startsWith(`${mount}/`));
    if (mountOf(from) === mountOf(to)) return super.rename(from, to);
    return Promise.reject(Object.assign(new Error("EXDEV: cross-device link not permitted"), { code: "EXDEV" }));
  }
}

const DATA = "/data/version-2";
const LOGS = "/logs/version-2";
const CHANGES = new Set(["write", "datasync", "rename", "unlink", "makeDirectory", "removeDirectory", "syncDirectory"]);
const FILE_BYTES = 10_000;

interface Layout {
  readonly name: string;
  readonly dataLogDir: string;
  readonly mounts: readonly string[];
  /** The mounts at the time of `--undo`, if they have changed. */
  readonly laterMounts?: readonly string[];
  readonly hasOnlyEpochs?: boolean;
}

const layouts: Layout[] = [
  { name: "no mount point", dataLogDir: "/logs", mounts: [] },
  { name: "one directory", dataLogDir: "/data", mounts: [DATA] },
  { name: "dataDir", dataLogDir: "/logs", mounts: [DATA] },
  { name: "dataLogDir", dataLogDir: "/logs", mounts: [LOGS] },
  { name: "both", dataLogDir: "/logs", mounts: [DATA, LOGS] },
  { name: "nothing but the epoch files", dataLogDir: "/logs", mounts: [DATA, LOGS], hasOnlyEpochs: true },
  { name: "a quarantine on another file system", dataLogDir: "/logs", mounts: [], laterMounts: [DATA, LOGS] },
];

function setUp({ dataLogDir, mounts, hasOnlyEpochs }: Layout) {
  const clock = new VirtualClock();
  const disk = new MountedDisk({ clock, random: new SeededRandom(1) });
  const directories = new DataDirectories({ dataDir: "/data", dataLogDir });
  disk.mounts = mounts;
  for (const name of ["currentEpoch", "acceptedEpoch"]) disk.setContent(`${DATA}/${name}`, Buffer.from("1"));
  for (const path of [`${DATA}/snapshot.0`, `${directories.logs}/log.1`, `${directories.logs}/log.5`])
    disk.setContent(path, hasOnlyEpochs ? null : Buffer.alloc(FILE_BYTES, path));
  const active = () => new Map([...disk.contents()].filter(([path]) => [DATA, LOGS].includes(dirname(path))));
  /** Performs the step that the repair state file calls for, if there is one. */
  const resume = async (goal: "repair" | "undo"): Promise<void> => {
    const state = await readRepairState(disk, directories);
    if (state !== null && goal === "undo") await undoRepair(disk, directories, state, 0);
    else if (state?.step === "quarantine") await quarantineFiles(disk, directories, state);
  };
  /** Runs a step with a crash at the Nth change, and then again. @returns whether it crashed */
  const runWithCrash = async (goal: "repair" | "undo", crashAt: number): Promise<boolean> => {
    let changes = 0;
    disk.fault = (operation) => (CHANGES.has(operation) && changes++ >= crashAt ? "EIO" : null);
    await clock.runUntil(resume(goal)).catch((error: Error) => assert.match(error.message, /EIO/));
    disk.fault = () => null;
    await clock.runUntil(resume(goal));
    return changes > crashAt;
  };
  return { clock, disk, directories, active, runWithCrash };
}

describe("a quarantine needs no space for a copy, and is undone, after a crash at any disk operation", () => {
  for (const layout of layouts) {
    test(layout.name, async () => {
      for (let crashAt = 0, hasCrashed = true; hasCrashed; crashAt++) {
        const { clock, disk, directories, active, runWithCrash } = setUp(layout);
        const before = active();
        disk.capacityBytes = disk.usedBytes + FILE_BYTES / 2;
        const request = { cause: "damage", reason: "a test", epochsLost: false, wallMs: 0 } as const;
        await clock.runUntil(requestRepair(disk, directories, request));
        hasCrashed = await runWithCrash("repair", crashAt);
        const remaining = ["acceptedEpoch", "currentEpoch", "repair"].map((name) => `${DATA}/${name}`);
        assert.deepEqual([...active().keys()].sort(), remaining, `crash ${crashAt}`);
        assert.equal((await clock.runUntil(listQuarantines(disk, directories))).length, 1);

        disk.capacityBytes = Number.POSITIVE_INFINITY;
        disk.mounts = layout.laterMounts ?? layout.mounts;
        disk.setContent(`${DATA}/snapshot.9`, Buffer.from("copied from a leader"));
        hasCrashed = (await runWithCrash("undo", crashAt)) || hasCrashed;
        assert.deepEqual(active(), before, `crash ${crashAt}`);
      }
    });
  }
});

test("a quarantine skips a file that is deleted just before its move, and moves the others", async () => {
  const { clock, disk, directories, active } = setUp({ name: "no mount point", dataLogDir: "/logs", mounts: [] });
  const request = { cause: "damage", reason: "a test", epochsLost: false, wallMs: 0 } as const;
  const state = await clock.runUntil(requestRepair(disk, directories, request));
  disk.fault = (operation, path) => {
    if (operation === "rename" && path === `${LOGS}/log.1`) disk.setContent(path, null);
    return null;
  };
  await clock.runUntil(quarantineFiles(disk, directories, state));
  const moved = [...disk.contents().keys()].filter((path) => !active().has(path)).map((path) => basename(path));
  assert.deepEqual(moved.filter((name) => /^(log|snapshot)\./.test(name)).sort(), ["log.5", "snapshot.0"]);
});
