import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { EnsembleDirectory } from "./ensemble-directory.ts";

/** Returns an ensemble whose server 3 is no longer a member, but still has its files. */
async function duringRemoval() {
  const directory = new EnsembleDirectory(createTempDirectory());
  const members = await directory.create({ voters: 3, observers: 0, port: 2181 });
  writeFileSync(join(directory.path, "left-3"), "");
  return { directory, members: members.slice(0, 2), names: () => readdirSync(directory.path).sort() };
}

test("a new server does not get the ID of one that is being removed", async () => {
  const { directory, members, names } = await duringRemoval();
  assert.equal((await directory.join(members)).id, 4);
  await directory.leave(3);
  assert.deepEqual(names(), ["server-1", "server-2", "server-4", "super-user"]);
});

test("the files of an interrupted removal are deleted, and no others", async () => {
  const { directory, names } = await duringRemoval();
  await directory.finishRemovals();
  assert.deepEqual(names(), ["server-1", "server-2", "super-user"]);
});

test("an interrupted removal does not affect a new ensemble", async () => {
  const { directory } = await duringRemoval();
  await directory.create({ voters: 3, observers: 0, port: 2181 });
  assert.deepEqual([...(await directory.files()).keys()], [1, 2, 3]);
});
