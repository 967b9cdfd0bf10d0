import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { test } from "node:test";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";

const options = needsPosix("sh, for the scripts that replace cmd.exe and taskkill");

test("on Windows, a program runs through cmd.exe and is killed with its descendants", options, () => {
  const cwd = createTempDirectory();
  for (const name of ["cmd.exe", "taskkill"])
    writeFileSync(join(cwd, name), `#!/bin/sh\necho "$@" >${name}.args\n`, { mode: 0o755 });
  // cross-spawn reads the platform when it is loaded, so this needs its own process.
  const program = `
    await import("node:child_process");
    Object.defineProperty(process, "platform", { value: "win32" });
    const { startProgram } = await import(${JSON.stringify(new URL("./start-program.js", import.meta.url).href)});
    startProgram("npm", ["run", "a&b"], process.env).kill("SIGTERM");`;
  const env = { PATH: `${cwd}${delimiter}${process.env["PATH"]}`, comspec: join(cwd, "cmd.exe") };
  const { stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
    cwd,
    env,
    encoding: "utf8",
  });
  assert.equal(stderr, "");
  assert.match(readFileSync(join(cwd, "cmd.exe.args"), "utf8"), /\/c .*npm.*run.*a\^&b/);
  assert.match(readFileSync(join(cwd, "taskkill.args"), "utf8"), /^\/pid \d+ \/T \/F$/m);
});
