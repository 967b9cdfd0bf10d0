/** Tests that a crash during the first start of an ensemble needs no operator. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertServes, dataFiles, ensembleWithData, PATHS, putBack } from "../testing/damaged-files.ts";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const CHANGES = new Set(["write", "datasync", "rename", "unlink", "makeDirectory", "syncDirectory"]);
const INITIALIZE = "/logs/initialize";
const OPTIONS = { servers: 2, settings: { "db.autocreate": false, dataLogDir: "/logs" } };

/** Starts the member, and crashes it at that change to its disk. Returns whether the start had so many changes. */
async function crashAt(member: Member, change: number, crash: "kill" | "crash"): Promise<boolean> {
  let remaining = change;
  member.disk.fault = (operation) => (CHANGES.has(operation) && remaining-- <= 0 ? "EIO" : null);
  await member.start().catch((error: Error) => assert.equal(error.name, "StorageError"));
  await member.kill();
  member.disk[crash]();
  member.disk.fault = () => null;
  return remaining < 0;
}

async function copiedFiles(name: RegExp): Promise<Map<string, Uint8Array>> {
  const ensemble = await ensembleWithData({ settings: { dataLogDir: "/logs" } });
  const member = ensemble.member(1);
  await ensemble.clock.runUntil(member.peer.database.takeSnapshot());
  await ensemble.end();
  return new Map([...dataFiles(member)].filter(([path]) => name.test(path)));
}

const beginnings = [
  { name: "an initialize file", files: async () => new Map([[INITIALIZE, new Uint8Array(0)]]), served: [] },
  { name: "copied snapshots", files: () => copiedFiles(/\/snapshot\./), served: PATHS },
  { name: "copied snapshots and logs", files: () => copiedFiles(/\/(snapshot|log)\./), served: PATHS },
];

for (const { name, files, served } of beginnings) {
  for (const crashes of [["kill"], ["crash"], ["kill", "crash"]] as const) {
    test(`the first start with ${name} survives ${crashes.join(" and ")} at any disk operation`, async () => {
      const initial = await files();
      for (let change = 0, hasCrashed = true; hasCrashed; change++) {
        const ensemble = new Ensemble(OPTIONS);
        for (const member of ensemble.members) {
          putBack(member, initial);
          hasCrashed = await crashAt(member, change, crashes[0]);
          if (crashes[1] !== undefined) await crashAt(member, change >> member.id, crashes[1]);
        }
        for (const member of ensemble.members) await member.start();
        await ensemble.waitUntilServing();
        for (const member of ensemble.members) {
          await assertServes(ensemble, member, served);
          const leftovers = [...member.disk.contents().keys()].filter((path) => /initialize|creating/.test(path));
          assert.deepEqual(leftovers, [], `after change ${change}`);
        }
        await ensemble.end();
      }
    });
  }
}
