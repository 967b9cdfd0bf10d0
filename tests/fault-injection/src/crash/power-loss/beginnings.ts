/** The states from which servers start for the first time. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { EnsembleMember } from "@vivarium/test-support/processes";
import { dataLogDirOf, volumesOf } from "./volumes.ts";

export interface Beginning {
  readonly name: string;
  readonly settings?: Readonly<Record<string, string>>;
  /** Whether the znodes of the previous beginning remain. */
  readonly keepsData?: boolean;
  /** Changes the files that the previous beginning has left. */
  prepare(member: EnsembleMember): void;
}

export const BEGINNINGS: readonly Beginning[] = [
  { name: "empty directories", prepare: wipe },
  {
    name: "initialize files",
    settings: { "db.autocreate": "false" },
    prepare(member) {
      wipe(member);
      mkdirSync(dataLogDirOf(member), { recursive: true });
      writeFileSync(join(dataLogDirOf(member), "initialize"), "");
    },
  },
  {
    name: "copied snapshots and logs",
    keepsData: true,
    prepare(member) {
      for (const volume of volumesOf(member)) {
        for (const entry of readdirSync(volume, { recursive: true, withFileTypes: true })) {
          if (entry.isFile() && !/^(log|snapshot)\./.test(entry.name)) rmSync(join(entry.parentPath, entry.name));
        }
      }
    },
  },
];

function wipe(member: EnsembleMember): void {
  for (const volume of volumesOf(member)) {
    for (const name of readdirSync(volume)) rmSync(join(volume, name), { recursive: true });
  }
}
