// Runs a server as a child process. Apache and Vivarium are driven by the same code, so any observed difference comes
// from the servers.

import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkServerOutput } from "../../support/dist/confined-exceptions.js";
import { fourLetterWord, freePort, until } from "./net.mjs";

/**
 * @typedef {object} ServerOptions
 * @property {string} [dataDir] defaults to a new temporary directory
 * @property {string} [dataLogDir]
 * @property {number} [port] defaults to a free port
 * @property {Record<string, string | number | boolean>} [config] additional zoo.cfg settings
 * @property {Record<string, string | number | boolean>} [properties] Java system properties (`zookeeper.*`,
 *   `jute.maxbuffer`)
 * @property {boolean} [keepsConfig] use the existing zoo.cfg
 * @property {string} [configFile] a zoo.cfg that the caller has written. No file or directory is created then.
 * @property {boolean} [inheritOutput] show the server's output
 * @property {string[]} [enter] a command prefix, for example to enter a network namespace
 * @property {boolean} [wait] whether to wait until the server serves (default true)
 */

/**
 * Fills in the defaults and writes zoo.cfg into the data directory.
 * @param {ServerOptions} options
 */
export async function prepareServer(options) {
  if (options.configFile !== undefined) return options;
  const dataDir = options.dataDir ?? mkdtempSync(join(tmpdir(), "interop-"));
  mkdirSync(dataDir, { recursive: true });
  const port = options.port ?? (await freePort());
  const keys = {
    dataDir,
    ...(options.dataLogDir ? { dataLogDir: options.dataLogDir } : {}),
    clientPort: port,
    clientPortAddress: "127.0.0.1",
    "admin.enableServer": false,
    "4lw.commands.whitelist": "*",
    ...options.config,
  };
  const configFile = join(dataDir, "zoo.cfg");
  if (options.keepsConfig && existsSync(configFile)) return { dataDir, port, configFile };
  writeFileSync(
    configFile,
    Object.entries(keys)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(""),
  );
  return { dataDir, port, configFile };
}

/** Running servers. They are killed when this process exits. */
const running = new Set();
process.once("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class ServerProcess {
  #child;
  #exited;
  #output = "";
  /** The `startupLine`, until the server has printed it. */
  #awaitedLine;

  /**
   * @param {{name: string, port?: number, dataDir?: string, command: string, args: string[], env?: NodeJS.ProcessEnv,
   *   inheritOutput?: boolean, enter?: string[], startupLine?: string}} options
   *   `startupLine` is text that the server must print before it counts as serving
   */
  constructor({ name, port, dataDir, command, args, env, inheritOutput = false, enter = [], startupLine }) {
    this.#awaitedLine = startupLine;
    this.name = name;
    this.port = port;
    this.dataDir = dataDir;
    this.hostPort = `127.0.0.1:${port}`;
    const [file, ...fileArgs] = [...enter, command, ...args];
    this.#child = spawn(file, fileArgs, { env: env ?? process.env, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream.setEncoding("utf8").on("data", (text) => {
        this.#output = (this.#output + text).slice(-200_000);
        if (this.#awaitedLine !== undefined && this.#output.includes(this.#awaitedLine)) this.#awaitedLine = undefined;
        checkServerOutput(text);
        if (inheritOutput) process.stderr.write(text);
      });
    }
    this.#exited = new Promise((resolve) => {
      this.#child.on("error", (error) => {
        this.#output += `\n${error.message}`;
        resolve({ code: -1, signal: null });
      });
      this.#child.on("close", (code, signal) => resolve({ code, signal }));
    });
    running.add(this.#child);
    this.hasExited = false;
    this.#exited.then(() => {
      this.hasExited = true;
      running.delete(this.#child);
    });
  }

  get pid() {
    return this.#child.pid;
  }

  /** The last 200,000 characters of the server's output. */
  get output() {
    return this.#output;
  }

  /** Resolves with the exit code and signal. */
  get exited() {
    return this.#exited;
  }

  async serving({ timeoutMs = 90_000 } = {}) {
    try {
      await until(
        `${this.name} on port ${this.port}`,
        async () => {
          if (this.hasExited) return true;
          if (this.#awaitedLine !== undefined) return false;
          return (await fourLetterWord(this.port, "srvr")).includes("Mode: ");
        },
        { timeoutMs },
      );
    } catch (error) {
      await this.kill();
      throw new Error(`${error.message}\n${this.#output.slice(-4000)}`);
    }
    if (this.hasExited) throw new Error(`${this.name} exited during startup:\n${this.#output.slice(-4000)}`);
    return this;
  }

  fourLetterWord(name) {
    return fourLetterWord(this.port, name);
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. */
  async stop({ graceMs = 10_000 } = {}) {
    if (this.hasExited) return this.#exited;
    this.#child.kill("SIGTERM");
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), graceMs);
    const result = await this.#exited;
    clearTimeout(timer);
    return result;
  }

  /** Simulates a crash with SIGKILL. */
  async kill() {
    if (!this.hasExited) this.#child.kill("SIGKILL");
    return this.#exited;
  }
}
