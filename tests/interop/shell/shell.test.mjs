// Compares `vivarium shell` with zkCli and zk-shell. The same commands are typed into both shells, and their output is
// compared. Timestamps, zxids and session IDs are replaced by placeholders.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { javaArgs } from "../lib/src/apache.ts";
import { run } from "../lib/src/command.ts";
import { repoDir } from "../lib/src/paths.ts";
import { against, servers } from "../lib/src/suite.ts";
import { everythingProperties } from "../lib/src/write-everything.ts";
import { runBothShells } from "./zk-shell.mjs";
import { lines } from "./zkcli-lines.mjs";

/**
 * Sentinel commands that are typed after each line. Their output shows where each line's result ends on stdout and
 * stderr.
 */
const MARK = {
  typed: "printwatches\nstat /no-such-mark\n",
  out: "printwatches is ",
  err: "Node does not exist: /no-such-mark",
};

async function zkCli(address) {
  const args = await javaArgs("org.apache.zookeeper.ZooKeeperMain", ["-server", address], { logLevel: "off" });
  // Without JLine, zkCli prints no prompt and does not echo its input.
  return { file: "java", args: args.map((arg) => arg.replace(/[^:]*jline[^:]*:?/g, "")) };
}

const vivariumShell = (address) => ({
  file: process.execPath,
  args: [join(repoDir, "packages", "cli", "bin", "vivarium.js"), "shell", address],
});

/** Types all lines into a shell on a fresh server. Returns the output of each line, by stream. */
async function type(shellOf, serverName) {
  // Without enforceQuota, only our shell warns about a hard limit.
  const properties = { ...everythingProperties, "zookeeper.enforceQuota": true };
  await using server = await servers[serverName]({ config: { tickTime: 500 }, properties });
  const { file, args } = await shellOf(server.hostPort);
  const input = lines.map(([line]) => `${line}\n${MARK.typed}`).join("");
  const { stdout, stderr } = await run(file, args, { input, timeoutMs: 120_000 });
  const out = splitAtMarks(stdout, MARK.out);
  const err = splitAtMarks(stderr, MARK.err);
  return {
    outputs: lines.map((_, at) => ({ out: out[at], err: err[at] })),
    events: stdout.match(EVENT)?.map(withoutIds),
  };
}

function splitAtMarks(text, mark) {
  const parts = text.split(new RegExp(`^${mark}.*\\n`, "m"));
  return parts.map((part) => normalize(part.replace(/^(Connecting to|Welcome to|JLine support).*\n/gm, "")));
}

/** Matches watch events. zkCli prints them asynchronously, so they are compared separately. */
const EVENT = /^WatchedEvent state:\w+ type:(?!None).*$/gm;

/** Removes watch events, blank lines and run-specific values from a command's output. */
function normalize(text) {
  const output = text.replace(/^(WATCHER::|WatchedEvent .*)$/gm, "");
  return withoutIds(output)
    .split("\n")
    .filter((line) => line !== "")
    .join("\n");
}

function withoutIds(text) {
  return text
    .replace(/\b(0x)?[0-9a-f]{9,}\b/g, "<id>")
    .replace(/(zxid: |[cmp]Zxid = 0x)[0-9a-f]+/gi, "$1<zxid>")
    .replace(/(time = )\w{3} \w{3} \d\d [\d:]{8} \w+ \d{4}/g, "$1<time>");
}

/** The outputs must be equal, unless the list of commands gives a reason why they differ. */
function assertAsListed(vivariumOutput, referenceOutput, reason) {
  if (reason === undefined) assert.deepEqual(vivariumOutput, referenceOutput);
  else
    assert.notDeepEqual(vivariumOutput, referenceOutput, `the output is equal, but is listed as different: ${reason}`);
}

for (const kind of against) {
  test(`vivarium shell prints the same as zkCli against ${kind}`, async (t) => {
    const theirs = await type(zkCli, kind);
    const own = await type(vivariumShell, kind);
    for (const [at, [line, reason]] of lines.entries()) {
      await t.test(line, () => assertAsListed(own.outputs[at], theirs.outputs[at], reason));
    }
    await t.test("watch events", () => assert.deepEqual(own.events, theirs.events));
  });

  test(`vivarium shell prints the same as zk-shell against ${kind}`, async (t) => {
    await using server = await servers[kind]({ config: { tickTime: 500 }, properties: everythingProperties });
    for (const { line, reason, theirs, own } of await runBothShells(server)) {
      await t.test(line, () => assertAsListed(own, theirs, reason));
    }
  });
}
