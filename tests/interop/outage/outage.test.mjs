// Tests whether sessions survive an outage. Each client opens 60 sessions with timeouts of 4, 8 and 10 s, and loses its
// connection for 60% of the timeout. The server keeps running and counting, so the test measures how quickly a client
// reconnects.
//
// Each client program prints "ready" and waits for a line on stdin. It then prints `kept <timeoutMs> <sessions out of
// 20>`.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { clients } from "../clients.mjs";
import { javaArgs, startApache } from "../lib/apache.mjs";
import { must } from "../lib/command.mjs";
import { sleep } from "../lib/net.mjs";
import { cached, interopDir, repoDir } from "../lib/paths.mjs";
import { startProxy } from "../lib/proxy.mjs";
import { startVivarium } from "../lib/vivarium.mjs";

const TIMEOUTS_MS = [4000, 8000, 10_000];
const AWAY = 0.6;
const SESSIONS = 20;
const servers = { apache: startApache, vivarium: startVivarium };

const programs = {
  "@vivarium/client": async () => [process.execPath, [join(interopDir, "outage", "sessions-vivarium.mjs")]],
  "Java client 3.9.6": async () => [
    "java",
    await javaArgs("Outage", [], { logLevel: "off", extraClasspath: [cached("java", "classes")] }),
  ],
  "kazoo (Python)": async () => [
    join(cached("kazoo"), "bin", "python"),
    [join(interopDir, "outage", "sessions-kazoo.py")],
  ],
};

/** A running client program, with one proxy per session timeout. */
class Sufferer {
  kept = {};
  #child;
  #proxies;
  #lines = [];
  #heard = () => {};

  static async start(program, server) {
    const sufferer = new Sufferer();
    sufferer.#proxies = await Promise.all(TIMEOUTS_MS.map(() => startProxy(server)));
    const [file, args] = await program();
    const groups = TIMEOUTS_MS.map((timeoutMs, at) => `127.0.0.1:${sufferer.#proxies[at].port}=${timeoutMs}`);
    sufferer.#child = spawn(file, [...args, ...groups], { stdio: ["pipe", "pipe", "ignore"] });
    createInterface({ input: sufferer.#child.stdout }).on("line", (line) => {
      sufferer.#lines.push(line);
      sufferer.#heard();
    });
    await sufferer.#ready();
    return sufferer;
  }

  #ready() {
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`the program did not become ready; it printed: ${this.#lines}`));
      const timer = setTimeout(fail, 60_000);
      this.#child.once("exit", fail);
      this.#heard = () => {
        if (!this.#lines.includes("ready")) return;
        clearTimeout(timer);
        resolve();
      };
    });
  }

  async loseServers() {
    await Promise.all(
      this.#proxies.map(async (proxy, at) => {
        proxy.down();
        await sleep(TIMEOUTS_MS[at] * AWAY);
        proxy.up();
      }),
    );
  }

  async ask() {
    const exited = once(this.#child, "exit");
    this.#child.stdin.end("over\n");
    await exited;
    const kept = this.#lines.flatMap((line) => /^kept (\d+) (\d+)$/.exec(line)?.slice(1).map(Number) ?? []);
    return TIMEOUTS_MS.map((timeoutMs) => ({ timeoutMs, kept: kept[kept.indexOf(timeoutMs) + 1] ?? 0 }));
  }

  stop() {
    this.#child.kill("SIGKILL");
    for (const proxy of this.#proxies) proxy.stop();
  }
}

async function runAgainst(kind) {
  const server = await servers[kind]({ config: { tickTime: 500, maxClientCnxns: 0 } });
  const sufferers = [];
  try {
    for (const program of Object.values(programs)) sufferers.push(await Sufferer.start(program, server));
    await Promise.all(sufferers.map((each) => each.loseServers()));
    // Wait until every session that has not reconnected has expired.
    await sleep(Math.max(...TIMEOUTS_MS) * (1 - AWAY) + 1000);
    return await Promise.all(sufferers.map((each) => each.ask()));
  } finally {
    for (const each of sufferers) each.stop();
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

const isWhole = ({ kept }) => kept === SESSIONS;
const text = ({ timeoutMs, kept }) => `${kept} of ${SESSIONS} sessions of ${timeoutMs} ms kept`;

/** The row of the table that `run.mjs` prints. Only our own client is judged; what the others keep is told beside it. */
export const outage = {
  name: "outage",
  async run({ against }) {
    await must("npx", ["tsc", "-b", join(repoDir, "packages", "client")], { cwd: repoDir });
    for (const { name, prepare } of clients) if (["java", "kazoo"].includes(name)) await prepare();
    const results = {};
    for (const kind of against) {
      const startedAt = Date.now();
      const answers = await runAgainst(kind);
      for (const [at, title] of Object.keys(programs).entries()) {
        console.log(`all servers away, ${title} against ${kind}: ${answers[at].map(text).join(", ")}`);
      }
      const [ours] = answers;
      const seconds = (Date.now() - startedAt) / 1000;
      results[kind] = {
        ok: ours.filter(isWhole).map(text),
        failures: ours.filter((each) => !isWhole(each)).map(text),
        seconds,
      };
    }
    return [{ title: "@vivarium/client (all servers away)", results }];
  },
};
