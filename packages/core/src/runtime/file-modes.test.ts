import assert from "node:assert/strict";
import fs from "node:fs";
import { chmod, chown, readdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createTempDirectory, needsPosix, needsRoot } from "@vivarium/test-support";
import { replaceFile } from "./file-modes.ts";
import { NodeDisk } from "./node-disk.ts";

const posix = needsPosix("file modes");
const modeOf = async (path: string): Promise<number> => (await stat(path)).mode & 0o777;

async function directoryFor(t: TestContext, umask: number): Promise<string> {
  const directory = createTempDirectory();
  const previousUmask = process.umask(umask);
  t.after(() => process.umask(previousUmask));
  return directory;
}

for (const [mode, umask] of [
  [0o600, 0],
  [0o644, 0o077],
  [0o755, 0o022],
] as const) {
  test(`a replaced file keeps mode ${mode.toString(8)} under umask ${umask.toString(8)}`, posix, async (t) => {
    const directory = await directoryFor(t, umask);
    const file = join(directory, "out");
    await writeFile(file, "old");
    await chmod(file, mode);
    await replaceFile(file, "new");
    assert.deepEqual(
      [await readFile(file, "utf8"), await modeOf(file), await readdir(directory)],
      ["new", mode, ["out"]],
    );
  });
}

test("the new content is synced before it replaces the old", async (t) => {
  const file = join(createTempDirectory(), "out");
  await writeFile(file, "old");
  const { fsync } = fs;
  const contentsAtSync: string[] = [];
  t.mock.method(fs, "fsync", (fd: number, callback: fs.NoParamCallback) => {
    contentsAtSync.push(fs.readFileSync(file, "utf8"));
    fsync(fd, callback);
  });
  await replaceFile(file, "new");
  assert.equal(contentsAtSync[0], "old");
});

test("a file that root replaces keeps its owner and group", needsRoot(), async (t) => {
  const file = join(await directoryFor(t, 0), "out");
  await writeFile(file, "old");
  await chown(file, 1234, 2345);
  await replaceFile(file, "new");
  const { uid, gid } = await stat(file);
  assert.deepEqual([uid, gid], [1234, 2345]);
});

test(
  "a link planted at a temporary name is not followed, and a secret never inherits a wider mode",
  posix,
  async (t) => {
    const directory = await directoryFor(t, 0);
    const [victim, tempPath] = [join(directory, "victim"), join(directory, "secret.tmp")];
    await writeFile(victim, "untouched");
    await symlink(victim, tempPath);
    const file = await new NodeDisk().open(tempPath, "create", { like: victim, isSecret: true });
    await file.write(Buffer.from("secret"), 0);
    await file.close();
    assert.deepEqual([await readFile(victim, "utf8"), await modeOf(tempPath)], ["untouched", 0o600]);
  },
);
