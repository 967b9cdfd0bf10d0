// Runs the Python 2 clients of Apache's REST interface: zkrest.py with its tests, two demos, and zk_dump_tree.py. They
// come from Debian's ZooKeeper source package.

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { aptSource, must, needPrograms, run, which } from "./lib/command.mjs";
import { cached } from "./lib/paths.mjs";

/** Each program's arguments and expected output. */
const programs = [
  { args: ["test.py"], expectedOutput: /^Ran 17 tests .*\s+OK$/m },
  { args: ["demo_queue.py"], expectedOutput: /1\n2\n3\n4\n5\nDone\./ },
  { args: ["demo_master_election.py"], expectedOutput: /(I'm the master.*?){15}/s },
  { args: ["zk_dump_tree.py", "--fullpath"], expectedOutput: /^ {4}\/zookeeper\/quota$/m },
];

/** Patches a program to use the gateway's URL and to run reliably on Python 2.7. */
const patchProgram = (text, base) =>
  text
    .replaceAll("http://localhost:9998", base)
    // Python before 2.6 treated {} as an empty body.
    .replace("Request(uri, {})", "Request(uri, '')")
    // The election demo sends no heartbeat while its 15 threads list each other, which is slow on a busy machine.
    .replace("session(expire=5)", "session(expire=60)");

/** Finds or installs Python 2, which Debian no longer ships. */
async function python2() {
  const condaPrefix = join(cached("rest"), "python2");
  const pyenvPaths = which("pyenv") === undefined ? "" : (await run("pyenv", ["whence", "--path", "python2"])).stdout;
  const installedPython = pyenvPaths.split("\n")[0] || which("python2");
  if (installedPython !== undefined) return installedPython;
  if (which("micromamba") === undefined)
    throw new Error("Apache's REST clients need python2, or micromamba to fetch it");
  if (!existsSync(condaPrefix))
    await must("micromamba", ["create", "-y", "-q", "-p", condaPrefix, "-c", "conda-forge", "python=2.7"]);
  return join(condaPrefix, "bin", "python2");
}

async function sources() {
  const dir = cached("rest", "source");
  if (existsSync(join(dir, "zkrest.py"))) return dir;
  console.log("interop: fetching the clients of Apache's REST interface");
  await needPrograms(["xz"], ["xz-utils"]);
  await aptSource("zookeeper", dir);
  const archive = readdirSync(dir).find((name) => /\.orig\.tar\.\w+$/.test(name));
  await must("tar", ["xf", archive, "--strip-components=5", "--wildcards", "*/zookeeper-contrib-rest/src/python/*"], {
    cwd: dir,
  });
  return dir;
}

/** Runs each program as a subtest against the gateway at `base`, in the directory `cwd`. */
export async function runRestClients(t, { base, cwd }) {
  const [python, dir] = [await python2(), await sources()];
  for (const name of readdirSync(dir).filter((file) => file.endsWith(".py"))) {
    writeFileSync(join(cwd, name), patchProgram(readFileSync(join(dir, name), "utf8"), base));
  }
  // simplejson became the standard `json` module in Python 2.6.
  writeFileSync(join(cwd, "simplejson.py"), "from json import *\n");
  for (const { args, expectedOutput } of programs) {
    await t.test(args[0], async () => {
      const { code, stdout, stderr } = await run(python, args, { cwd, timeoutMs: 120_000 });
      const output = stdout + stderr;
      assert.equal(code, 0, output.slice(-1500));
      assert.match(output, expectedOutput);
    });
  }
}
