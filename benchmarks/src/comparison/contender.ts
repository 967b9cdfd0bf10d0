/** Who is measured. Each run gets a fresh process on an empty directory, and never two servers run at a time. */

/** What the event loop of a server made others wait for, in milliseconds. */
export interface Stall {
  /** The longest time for which it did not come round. */
  readonly stallMs: number;
  /** The most processor time that its thread used between coming round and coming round again. */
  readonly turnMs: number;
}

export interface RunningServer {
  readonly pid: number;
  readonly port: number;
  readonly dataDir: string;
  /** The longest stall of its event loop since this was last asked; undefined for a server of which it is not measured. */
  longestStall(): Promise<Stall | undefined>;
  /** Ends the process cleanly. */
  stop(): Promise<unknown>;
}

export interface RunningEnsemble {
  /** Three that vote, and then those that observe. */
  readonly servers: readonly RunningServer[];
  /** The one that leads. */
  leader(): Promise<RunningServer>;
  /** Ends the processes and takes away what they wrote. */
  end(): Promise<unknown>;
}

/**
 * `ours` is judged, `theirs` is what it is compared with, and `bare` is a server with the same framing and nothing behind
 * it: what Node.js can do at best.
 */
export type Role = "ours" | "theirs" | "bare";

/** What recipes are measured at: see parts/recipes.ts. */
export type RecipeTask = "lock" | "passedLock" | "queue" | "count" | "countAtOnce" | "cache";

export interface RecipeLoad {
  /** Of measuring, after some that do not count. */
  readonly seconds: number;
  /** How many wait, consume or count at once. */
  readonly crowd: number;
  /** Items that are put at once. */
  readonly batch: number;
}

/** Lines of zoo.cfg. */
export type Settings = Readonly<Record<string, string | number | boolean>>;

export type Program = readonly [file: string, ...args: string[]];

/** What is typed to have one side's shells do something. */
export interface ShellPrograms {
  /** One command of zkCli's; without words, the prompt. */
  command(...words: string[]): Program;
  /** One after the other they copy a subtree; they may use the file. */
  copy(task: { from: string; to: string; file: string }): Program[];
}

export interface Contender {
  readonly name: string;
  readonly role: Role;
  /** Starts a process, without waiting for it; on an empty directory of its own unless one is given. */
  start(dataDir?: string, settings?: Settings): Promise<RunningServer>;
  /** Starts three servers that are one ensemble, with these lines more in each zoo.cfg, and waits until they serve. */
  startEnsemble(settings?: Settings, more?: { readonly observers?: number }): Promise<RunningEnsemble>;
  /** Runs this side's recipes at one task, in a process of their own on a server that is given. @returns figures by name */
  runRecipe(
    task: RecipeTask,
    server: Pick<RunningServer, "port">,
    load: RecipeLoad,
  ): Promise<Readonly<Record<string, number>>>;
  /** Lists a transaction log with this side's tool, for nobody to read. */
  listLog(file: string): Promise<void>;
  /** Runs `vivarium backup` on a live server, by the address of its admin server; ours only. */
  backUp?(url: string, folder: string): Promise<void>;
  /** Fetches the shells of this side, if need be. */
  shell(hosts: string): Promise<ShellPrograms>;
  /** Takes away a directory that is no longer needed. */
  remove(dataDir: string): void;
}
