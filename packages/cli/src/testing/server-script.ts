// The command under a shell's limits, on a data directory of its own.

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, type ZooKeeper } from "@vivarium/client";

const bin = fileURLToPath(new URL("../../bin/vivarium.js", import.meta.url));

/** A shell script in which `serve` runs the server in the foreground and prints its exit code. */
export class ServerScript {
  readonly child: ChildProcess;
  readonly ended: Promise<number | null>;
  /** Of the server that `client` was connected to last. */
  port = 0;
  out = "";
  err = "";

  constructor(lines: readonly string[], options: { dataDir: string; isolated: boolean; settings: readonly string[] }) {
    const settings = ["preAllocSize=0", ...options.settings].map((setting) => `--set ${setting}`).join(" ");
    const server = `"${process.execPath}" "${bin}" server --port 0 ${settings} --data-dir "${options.dataDir}"`;
    const serve = `serve() { ${server} & echo "pid $!"; wait $!; echo "exit $?"; }`;
    const script = ["sh", "-c", [serve, ...lines].join("\n")];
    const [command = "sh", ...words] = options.isolated ? ["unshare", "--mount", ...script] : script;
    this.child = spawn(command, words, { stdio: ["ignore", "pipe", "pipe"], detached: true });
    this.child.stdout?.on("data", (chunk: Buffer) => (this.out += chunk.toString()));
    this.child.stderr?.on("data", (chunk: Buffer) => (this.err += chunk.toString()));
    this.ended = new Promise((resolve) => this.child.on("close", (code) => resolve(code)));
  }

  /** Ends the script and the server in it. */
  kill(): void {
    if (this.child.pid === undefined || this.child.exitCode !== null) return;
    process.kill(-this.child.pid, "SIGKILL");
  }

  /** The next match in what it prints; fails when it ends without one. */
  async printed(pattern: RegExp): Promise<string> {
    let over = false;
    void this.ended.then(() => (over = true));
    for (;;) {
      const match = pattern.exec(this.out);
      if (match !== null) {
        this.out = this.out.slice(match.index + match[0].length);
        return match[1] ?? "";
      }
      if (over) throw new Error(`ended without printing ${pattern}: ${this.err}`);
      await Promise.race([this.ended, new Promise((resolve) => this.child.stdout?.once("data", resolve))]);
    }
  }

  /** Connects to the server whose greeting comes next. */
  async client(): Promise<ZooKeeper> {
    this.port = Number(await this.printed(/serves +127\.0\.0\.1:([0-9]+)\n/));
    return connect(`127.0.0.1:${this.port}`);
  }
}

/**
 * Runs these lines in a shell until the test is over. With `isolated` they have a mount namespace of their own.
 * @param settings of the server, as `name=value`
 */
export async function startScript(
  t: TestContext,
  lines: (dataDir: string) => string[],
  { isolated = false, settings = [] as readonly string[] } = {},
) {
  const dataDir = await mkdtemp(join(tmpdir(), "vivarium-disk-"));
  const script = new ServerScript(lines(dataDir), { dataDir, isolated, settings });
  t.after(async () => {
    script.kill();
    await script.ended;
    await rm(dataDir, { recursive: true, force: true });
  });
  return { script, dataDir };
}
