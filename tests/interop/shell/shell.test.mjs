// Compares `vivarium shell` with zkCli and zk-shell. The same commands are typed into both shells, and their output is
// compared. Timestamps, zxids and session IDs are replaced by placeholders.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { javaArgs, startApache } from "../lib/apache.mjs";
import { run } from "../lib/command.mjs";
import { repoDir } from "../lib/paths.mjs";
import { startVivarium } from "../lib/vivarium.mjs";
import { everythingProperties } from "../lib/write-everything.mjs";
import { besideZkShell } from "./zk-shell.mjs";
import { lines } from "./zkcli-lines.mjs";

const servers = { apache: startApache, vivarium: startVivarium };

/** Commands typed after each line. Their output separates the results on stdout and stderr. */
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

const ours = (address) => ({
  file: process.execPath,
  args: [join(repoDir, "packages", "cli", "bin", "vivarium.js"), "shell", address],
});

/** Types all lines into a shell on a fresh server. Returns the output of each line, by stream. */
async function type(shellOf, serverName) {
  const server = await servers[serverName]({ config: { tickTime: 500 }, properties: everythingProperties });
  try {
    const { file, args } = await shellOf(server.hostPort);
    const input = lines.map(([line]) => `${line}\n${MARK.typed}`).join("");
    const { stdout, stderr } = await run(file, args, { input, timeoutMs: 120_000 });
    const out = cut(stdout, MARK.out);
    const err = cut(stderr, MARK.err);
    return {
      answers: lines.map((_, at) => ({ out: out[at], err: err[at] })),
      events: stdout.match(EVENT)?.map(withoutIds),
    };
  } finally {
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

function cut(text, mark) {
  const parts = text.split(new RegExp(`^${mark}.*\\n`, "m"));
  return parts.map((part) => alike(part.replace(/^(Connecting to|Welcome to|JLine support).*\n/gm, "")));
}

/** Matches watch events. zkCli prints them asynchronously, so they are compared separately. */
const EVENT = /^WatchedEvent state:\w+ type:(?!None).*$/gm;

/** Removes watch events, blank lines and run-specific values from a command's output. */
function alike(text) {
  const answer = text.replace(/^(WATCHER::|WatchedEvent .*)$/gm, "");
  return withoutIds(answer)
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

async function compare(serverName, verbose) {
  const startedAt = Date.now();
  const theirs = await type(zkCli, serverName);
  const own = await type(ours, serverName);
  const ok = [];
  const failures = [];
  for (const [at, [line, reason]] of lines.entries()) {
    const [wanted, got] = [JSON.stringify(theirs.answers[at]), JSON.stringify(own.answers[at])];
    const isSame = wanted === got;
    if (isSame === (reason === undefined)) ok.push(line);
    else if (isSame) failures.push(`${line}: the same, though it is said to differ: ${reason}`);
    else failures.push(`${line}: zkCli ${wanted}, ours ${got}`);
    if (verbose)
      console.log(`${isSame ? "same  " : "differ"} ${line}\n       ${wanted}${isSame ? "" : `\n       ${got}`}`);
  }
  const [wanted, got] = [JSON.stringify(theirs.events), JSON.stringify(own.events)];
  if (wanted === got) ok.push("events");
  else failures.push(`events: zkCli ${wanted}, ours ${got}`);
  return { ok, failures, seconds: (Date.now() - startedAt) / 1000 };
}

async function compareWithZkShell(serverName, verbose) {
  const startedAt = Date.now();
  const server = await servers[serverName]({ config: { tickTime: 500 }, properties: everythingProperties });
  const ok = [];
  const failures = [];
  try {
    for (const { line, reason, theirs, own } of await besideZkShell(server)) {
      const isSame = theirs === own;
      if (isSame === (reason === undefined)) ok.push(line);
      else if (isSame) failures.push(`${line}: the same, though it is said to differ: ${reason}`);
      else failures.push(`${line}: zk-shell ${JSON.stringify(theirs)}, ours ${JSON.stringify(own)}`);
      if (verbose) console.log(`${isSame ? "same  " : "differ"} ${line}`);
    }
  } finally {
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
  return { ok, failures, seconds: (Date.now() - startedAt) / 1000 };
}

export const shell = {
  name: "shell",
  async run({ against, verbose }) {
    const [zkCliResults, zkShellResults] = [{}, {}];
    for (const name of against) {
      zkCliResults[name] = await compare(name, verbose);
      zkShellResults[name] = await compareWithZkShell(name, verbose);
    }
    return [
      { title: "vivarium shell beside zkCli", results: zkCliResults },
      { title: "vivarium shell beside zk-shell", results: zkShellResults },
    ];
  },
};
