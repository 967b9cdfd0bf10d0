// Members of an ensemble as processes, each with a zoo.cfg and a data directory of its own, as operators have them.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";

const bin = fileURLToPath(new URL("../../bin/vivarium.js", import.meta.url));

interface MemberProcess {
  readonly id: number;
  /** "host:quorumPort:electionPort" */
  readonly address: string;
  readonly clientPort: number;
  readonly directory: string;
  child: ChildProcess | undefined;
}

export class MemberProcesses {
  readonly directory: string;
  readonly #members = new Map<number, MemberProcess>();
  readonly #settings: readonly string[];

  /** Nothing runs yet. All end with the test, and their files go. */
  static async prepare(
    t: TestContext,
    ids: readonly number[],
    settings: readonly string[] = [],
  ): Promise<MemberProcesses> {
    const all = new MemberProcesses(await mkdtemp(join(tmpdir(), "vivarium-members-")), settings);
    t.after(async () => {
      await Promise.all(ids.map((id) => all.kill(id)));
      await rm(all.directory, { recursive: true, force: true });
    });
    const ports = await freePorts(3 * ids.length);
    for (const [index, id] of ids.entries()) {
      const [clientPort = 0, quorumPort, electionPort] = ports.slice(3 * index);
      const directory = join(all.directory, String(id));
      const address = `127.0.0.1:${quorumPort}:${electionPort}`;
      all.#members.set(id, { id, address, clientPort, directory, child: undefined });
    }
    return all;
  }

  private constructor(directory: string, settings: readonly string[]) {
    this.directory = directory;
    this.#settings = settings;
  }

  /** As after `server.N=`. */
  line(id: number, role = "participant"): string {
    const { address, clientPort } = this.#of(id);
    return `${address}:${role};127.0.0.1:${clientPort}`;
  }

  /** Where clients reach them. */
  hosts(...ids: number[]): string {
    return ids.map((id) => `127.0.0.1:${this.#of(id).clientPort}`).join();
  }

  /** Its zoo.cfg is there once it was configured. */
  configFile(id: number): string {
    return join(this.#of(id).directory, "zoo.cfg");
  }

  dataDirectory(id: number): string {
    return join(this.#of(id).directory, "data");
  }

  /**
   * Writes the files of a server that knows these members, with their roles.
   * @param saysPorts whether their lines say where clients are served; otherwise only its own file does
   */
  async configure(id: number, members: Readonly<Record<number, string>>, saysPorts = true): Promise<void> {
    const lines = [
      "tickTime=200",
      "initLimit=50",
      "syncLimit=25",
      "preAllocSize=0",
      `dataDir=${this.dataDirectory(id)}`,
      ...this.#settings,
      ...(saysPorts ? [] : ["clientPortAddress=127.0.0.1", `clientPort=${this.#of(id).clientPort}`]),
      ...Object.entries(members).map(([member, role]) => {
        const line = this.line(Number(member), role);
        return `server.${member}=${saysPorts ? line : line.replace(/;.*/, "")}`;
      }),
    ];
    await mkdir(this.dataDirectory(id), { recursive: true });
    await writeFile(this.configFile(id), `${lines.join("\n")}\n`);
    await writeFile(join(this.dataDirectory(id), "myid"), `${id}\n`);
  }

  /** Resolves when it serves clients, with its role. */
  async start(id: number): Promise<string> {
    const member = this.#of(id);
    const child = spawn(process.execPath, [bin, "server", this.configFile(id)], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    member.child = child;
    let said = "";
    return new Promise((resolve, reject) => {
      child.stderr.setEncoding("utf8").on("data", (text: string) => {
        said += text;
        const role = / serving clients {2}role=(\w+)/.exec(said)?.[1];
        if (role !== undefined) resolve(role);
      });
      child.once("close", () => reject(new Error(`server ${id} ended before it served:\n${said}`)));
    });
  }

  /** SIGKILL. Resolves when it is gone. */
  async kill(id: number): Promise<void> {
    const { child } = this.#of(id);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "close");
  }

  #of(id: number): MemberProcess {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`the test has prepared no server ${id}`);
    return member;
  }
}

/** Runs `vivarium` with these words to its end. */
export async function vivarium(
  ...words: readonly string[]
): Promise<{ code: number | null; out: string; err: string }> {
  const child = spawn(process.execPath, [bin, ...words], { stdio: ["ignore", "pipe", "pipe"] });
  let out = "";
  let err = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (out += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (err += text));
  const [code] = (await once(child, "close")) as [number | null];
  return { code, out, err };
}

/** Ports of 127.0.0.1 that were free a moment ago, each another one. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as { port: number }).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}
