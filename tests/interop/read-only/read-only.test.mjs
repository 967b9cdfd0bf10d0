// Tests read-only clients on the last running server of three. Each client must be able to read, must have its writes
// rejected, and must move to a read-write server by itself when the quorum returns.
//
// The client programs print `read <data>`, `refused` and `wrote`, in that order.
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { clients } from "../clients.mjs";
import { javaArgs } from "../lib/apache.mjs";
import { must } from "../lib/command.mjs";
import { startEnsemble } from "../lib/ensemble.mjs";
import { until } from "../lib/net.mjs";
import { cached, interopDir, repoDir } from "../lib/paths.mjs";
import { RawClient } from "../lib/raw-client.mjs";

const programs = {
  "@vivarium/client": async () => [process.execPath, [join(interopDir, "readers", "reader-vivarium.mjs")]],
  "Java client 3.9.6": async () => [
    "java",
    await javaArgs("Reader", [], { logLevel: "off", extraClasspath: [cached("java", "classes")] }),
  ],
  "kazoo (Python)": async () => [
    join(cached("kazoo"), "bin", "python"),
    [join(interopDir, "readers", "reader-kazoo.py")],
  ],
};

const PATIENCE = { timeoutMs: 60_000 };

/** A running client program and its output. */
class Reader {
  lines = [];
  #child;

  constructor(title, [file, args], connectString) {
    this.title = title;
    this.#child = spawn(file, [...args, connectString], { stdio: ["ignore", "pipe", "inherit"] });
    createInterface({ input: this.#child.stdout }).on("line", (line) => this.lines.push(line));
  }

  /** A line of the result: what was expected, and whether it came. */
  async says(line) {
    const what = `${this.title}: ${line}`;
    return until(what, () => this.lines.includes(line), PATIENCE).then(
      () => ({ what, isOk: true }),
      () => ({ what: `${what}; it said ${this.lines.join(", ") || "nothing"}`, isOk: false }),
    );
  }

  stop() {
    this.#child.kill("SIGKILL");
  }
}

async function checksOf(kind) {
  // Without a quorum, Apache can create only local sessions.
  const config = { localSessionsEnabled: true, localSessionsUpgradingEnabled: true };
  const ensemble = await startEnsemble({ kind: () => kind, config, properties: { "readonlymode.enabled": true } });
  const readers = [];
  try {
    const [left, ...others] = ensemble.members;
    const writer = await RawClient.connect({ port: left.port, timeOut: 10_000 });
    await writer.ask("create", { path: "/r", data: Buffer.from("known") });
    await writer.close();
    await Promise.all(others.map((member) => member.kill()));
    await until("read-only mode", async () => (await left.word("isro")) === "ro", PATIENCE);
    for (const [title, program] of Object.entries(programs))
      readers.push(new Reader(title, await program(), ensemble.connectString));
    const all = async (line) => Promise.all(readers.map((reader) => reader.says(line)));
    const alone = [...(await all("read known")), ...(await all("refused"))];
    await Promise.all(others.map((member) => member.start()));
    return [...alone, ...(await all("wrote"))];
  } finally {
    for (const reader of readers) reader.stop();
    await ensemble.kill();
    rmSync(ensemble.dir, { recursive: true, force: true });
  }
}

/** The row of the table that `run.mjs` prints. */
export const readers = {
  name: "readers",
  async run({ against }) {
    await must("npx", ["tsc", "-b", join(repoDir, "packages", "client")], { cwd: repoDir });
    for (const { name, prepare } of clients) if (["java", "kazoo"].includes(name)) await prepare();
    const results = {};
    for (const kind of against) {
      const startedAt = Date.now();
      const checks = await checksOf(kind);
      const named = (isOk) => checks.filter((check) => check.isOk === isOk).map(({ what }) => what);
      results[kind] = { ok: named(true), failures: named(false), seconds: (Date.now() - startedAt) / 1000 };
      console.log(`clients that only read against ${kind}: ${named(true).length} of ${checks.length} checks passed`);
    }
    return [{ title: "clients that only read", results }];
  },
};
