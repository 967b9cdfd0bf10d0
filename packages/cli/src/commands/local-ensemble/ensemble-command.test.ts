// `vivarium ensemble` while servers are added and removed from another process, and its next start.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { ensembleCommand } from "./ensemble-command.ts";

const bin = fileURLToPath(new URL("../../../bin/vivarium.js", import.meta.url));

/** In this process: what changes an ensemble that runs, or is refused. */
async function ask(...words: string[]): Promise<{ code: number; out: string; err: string }> {
  const terminal = new FakeTerminal();
  const code = await ensembleCommand({ words, terminal, version: "", program: bin });
  return { code, out: terminal.printed, err: terminal.complaints };
}

/** Resolves when all servers serve. */
async function run(t: TestContext, ...words: string[]): Promise<{ ready: string; stop(): Promise<void> }> {
  const child = spawn(process.execPath, [bin, "ensemble", ...words], { stdio: ["ignore", "pipe", "pipe"] });
  t.after(() => child.kill("SIGKILL"));
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  const ready = await new Promise<string>((resolve, reject) => {
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      said += text;
      const line = /^ready: (.*)$/m.exec(said)?.[1];
      if (line !== undefined) resolve(line);
    });
    child.once("close", () => reject(new Error(said)));
  });
  return {
    ready,
    async stop() {
      child.kill("SIGTERM");
      await once(child, "close");
    },
  };
}

test("servers come and go while the ensemble runs, and its next start has those that are left", {
  timeout: 300_000,
}, async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "vivarium-ensemble-"));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const here = ["--data-dir", directory];
  // Below what the system gives to those that ask for any port.
  const port = 20_000 + Math.floor(Math.random() * 9_000);
  const silent = await ask("add", ...here);
  assert.match(silent.err, /no ensemble runs with the data in .* Start it first: vivarium ensemble --data-dir/);

  const first = await run(t, ...here, "--servers", "1", "--port", `${port}`);
  assert.equal(first.ready, "1 leader");
  const added = await ask("add", ...here);
  assert.match(added.out, /^Done\. Voters: 1, 2;/, added.err);
  const risky = await ask("remove", "7", ...here);
  assert.match(risky.err, /There is no server 7\. The members are 1, 2\./);
  assert.match((await ask("remove", "1", "--yes", ...here)).out, /^Done\. Voters: 2;/);
  await first.stop();

  const other = await ask(...here, "--servers", "3");
  assert.equal(other.code, 2);
  assert.match(other.err, new RegExp(`holds an ensemble with 1 voters and 0 observers, on ports from ${port}\\.`));
  const second = await run(t, ...here);
  assert.equal(second.ready, "2 leader");
  await second.stop();
});

test("words that make no sense are answered with what to write", async () => {
  const cases: readonly [string[], RegExp][] = [
    [["3"], /what is 3\? Write --servers N/],
    [["remove"], /which server\? Write its id: vivarium ensemble remove 3/],
    [["add", "4"], /what is 4\?/],
    [["--servers", "0"], /--servers 0 is not a whole number from 1 to 9/],
    [["--set", "x"], /--set x: write --set name=value/],
  ];
  for (const [words, expected] of cases) {
    const { code, err } = await ask(...words);
    assert.equal(code, 2, words.join(" "));
    assert.match(err, expected);
  }
});
