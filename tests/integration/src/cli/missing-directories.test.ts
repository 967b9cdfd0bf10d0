// The programs need neither a home directory, nor an entry in the user database, nor a working directory.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { COMMAND, fourLetterWord, freePorts } from "@vivarium/test-support/processes";

const posix = { skip: process.platform === "win32" };

/** Only root can switch to a user ID without an entry, so this makes Node.js throw as it does for such a user. */
const WITHOUT_USER = `
  const os = require("node:os");
  os.homedir = os.userInfo = () => { throw new Error("uv_os_get_passwd returned ENOENT"); };
  require("node:module").syncBuiltinESMExports();`;

const directory = createTempDirectory();
writeFileSync(join(directory, "preload.cjs"), WITHOUT_USER);

function vivarium(...args: string[]) {
  const cwd = join(directory, "deleted");
  mkdirSync(cwd);
  const env = { PATH: process.env["PATH"], ZOOCFGDIR: directory, NODE_OPTIONS: `--require "${directory}/preload.cjs"` };
  const command = ["-c", 'rmdir "$0" && exec "$@"', cwd, process.execPath, COMMAND, ...args];
  const { status, stdout, stderr } = spawnSync("sh", command, { cwd, env, encoding: "utf8" });
  return { status, output: `${stdout}${stderr}` };
}

test("the server and the tools work without a user, a home directory and a working directory", posix, async (t) => {
  const [port = 0] = await freePorts(1);
  const file = join(directory, "zoo.cfg");
  const settings = "admin.enableServer=false\n4lw.commands.whitelist=*\naudit.enable=true\nioThreads=1\n";
  writeFileSync(file, `dataDir=${directory}/data\nclientPort=${port}\nclientPortAddress=127.0.0.1\n${settings}`);
  t.after(() => vivarium("stop", file));
  for (const args of [
    ["start", file],
    ["shell", "-server", `127.0.0.1:${port}`, "ls", "/"],
    ["status", file],
  ]) {
    const { status, output } = vivarium(...args);
    assert.equal(status, 0, output);
  }
  assert.match(await fourLetterWord(port, "envi"), /^user\.name=\?\nuser\.home=\?\nuser\.dir=\?$/m);
  assert.doesNotMatch(vivarium("doctor", `127.0.0.1:${port}`).output, /ENOENT|could not run/);
});

test("a relative path is refused if the working directory has been deleted", posix, () => {
  for (const args of [
    ["server", "zoo.cfg"],
    ["ensemble", "--data-dir", "data"],
  ]) {
    const { status, output } = vivarium(...args);
    assert.equal(status, 1);
    assert.match(output, /^vivarium \w+: the working directory has been deleted.*\n$/);
  }
});
