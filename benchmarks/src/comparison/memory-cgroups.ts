/** Limits the memory of servers as a container does, with children of this process's own cgroup. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const FILES = {
  1: { limit: "memory.limit_in_bytes", swap: "memory.memsw.limit_in_bytes" },
  2: { limit: "memory.max", swap: "memory.swap.max" },
} as const;
const REMOVE_ATTEMPTS = 100;
const REMOVE_PAUSE_MS = 50;

export interface Cgroup {
  readonly version: 1 | 2;
  readonly directory: string;
}

/** Returns the cgroup that controls a process's memory, given the text of its /proc/PID/cgroup. */
export function parseMemoryCgroup(text: string): Cgroup | undefined {
  const entries = text.split("\n").map((line) => {
    const [, controllers, ...path] = line.split(":");
    return { controllers: controllers?.split(",") ?? [], path: path.join(":") };
  });
  // A machine with both versions has the memory controller in version 1.
  const v1 = entries.find(({ controllers }) => controllers.includes("memory"));
  if (v1 !== undefined) return { version: 1, directory: join("/sys/fs/cgroup/memory", v1.path) };
  const v2 = entries.find(({ controllers }) => controllers[0] === "");
  return v2 && { version: 2, directory: join("/sys/fs/cgroup", v2.path) };
}

export class MemoryCgroups {
  readonly version: Cgroup["version"];
  readonly #parent: string;
  readonly #unused: string[] = [];
  readonly #byDataDir = new Map<string, string>();
  /** The steps that undo each change, in the order of the changes. */
  readonly #undo: (() => void)[] = [];

  private constructor({ version, directory }: Cgroup) {
    this.version = version;
    this.#parent = directory;
    process.once("exit", this.remove);
  }

  /** Creates `count` cgroups with this limit each. Returns undefined if the machine does not allow that. */
  static create(count: number, limitBytes: number): MemoryCgroups | undefined {
    const own = parseMemoryCgroup(readFileSync("/proc/self/cgroup", "utf8"));
    if (own === undefined || !existsSync(join(own.directory, "cgroup.procs"))) return undefined;
    const cgroups = new MemoryCgroups(own);
    try {
      if (own.version === 2) cgroups.#enableController();
      for (let index = 0; index < count; index++) cgroups.#addLimited(String(index), limitBytes);
      return cgroups;
    } catch (error) {
      cgroups.remove();
      if (error instanceof Error && "syscall" in error) return undefined;
      throw error;
    }
  }

  /** In version 2, a cgroup can give its children a controller only while it has no processes of its own. */
  #enableController(): void {
    const control = join(this.#parent, "cgroup.subtree_control");
    if (readFileSync(control, "utf8").includes("memory")) return;
    const moveTo = (directory: string) => writeFileSync(join(directory, "cgroup.procs"), String(process.pid));
    moveTo(this.#addChild("driver"));
    this.#undo.push(() => moveTo(this.#parent));
    writeFileSync(control, "+memory");
    this.#undo.push(() => writeFileSync(control, "-memory"));
  }

  #addChild(name: string): string {
    const directory = join(this.#parent, `vivarium-bench-${process.pid}-${name}`);
    mkdirSync(directory);
    this.#undo.push(() => removeWhenEmpty(directory));
    return directory;
  }

  #addLimited(name: string, limitBytes: number): void {
    const directory = this.#addChild(name);
    const { limit, swap } = FILES[this.version];
    writeFileSync(join(directory, limit), String(limitBytes));
    // Version 1 limits the sum of memory and swap. The file is missing if the kernel does not account for swap.
    if (existsSync(join(directory, swap)))
      writeFileSync(join(directory, swap), String(this.version === 1 ? limitBytes : 0));
    this.#unused.push(directory);
  }

  /** Returns the command prefix that runs a server in its own cgroup. A restarted server gets the same one. */
  enter(dataDir: string): string[] {
    const directory = this.#byDataDir.get(dataDir) ?? this.#unused.pop();
    if (directory === undefined) throw new RangeError(`no cgroup is left for the server in ${dataDir}`);
    this.#byDataDir.set(dataDir, directory);
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', join(directory, "cgroup.procs")];
  }

  /** Removes the cgroups, whose servers must have been killed. It is synchronous, because it also runs at exit. */
  readonly remove = (): void => {
    process.off("exit", this.remove);
    for (const undo of this.#undo.splice(0).reverse()) undo();
  };
}

/** A killed process stays in its cgroup until the kernel has freed its memory. */
function removeWhenEmpty(directory: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      return rmdirSync(directory);
    } catch (error) {
      if (attempt === REMOVE_ATTEMPTS) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, REMOVE_PAUSE_MS);
    }
  }
}
