/**
 * A server machine, and whoever starts its server again when it has ended: the real server of @vivarium/server on
 * simulated ports.
 *
 *   down ─start─► starting ─► up ─(fatal disk error: ends by itself; stop; kill; power failure)─► down
 *
 * What it logs goes into the trace; an error line that no injected fault explains is a violation.
 */

import { errorMessage } from "@vivarium/core/base";
import { makeZxid, type Txn, type Zxid } from "@vivarium/core/protocol";
import { boundlessMemory, createLogger, type LogRecord } from "@vivarium/core/runtime";
import { parseConfig, type ServerConfig } from "@vivarium/server/internal/config";
import {
  loadConfig,
  loadMembership,
  type QuorumPeer,
  type Rules,
  startServerWithRules,
} from "@vivarium/server/internal/ensemble";

import type { RunningServer } from "@vivarium/server/internal/service";
import { StorageError, writeFileAtomically } from "@vivarium/server/internal/storage";
import type { DataTree } from "@vivarium/server/internal/tree";
import type { Leaders } from "../checkers/leaders.ts";
import { ServerView } from "../checkers/server-view.ts";
import type { Truth } from "../checkers/truth.ts";
import { violation } from "../checkers/violation.ts";
import type { Process } from "../world/event-loop.ts";
import { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";

const FOLDER = "/data/version-2";
const ZOO_CFG = "/conf/zoo.cfg";

// Loading takes real time, which a virtual clock does not wait for.
await loadMembership();

export interface ServerNodeOptions {
  world: World;
  truth: Truth;
  leaders: Leaders;
  id: number;
  address: string;
  clockRate: number;
  /** Lines of zoo.cfg. */
  configText: string;
  /** Overrides `commitLogCount`, which zoo.cfg cannot set below 500. */
  commitLogCount?: number | undefined;
  /** Rules of agreement that are switched off. */
  rules?: Partial<Rules>;
  /** True when nothing can be committed without this server. */
  isAlone: boolean;
  /** It has ended a session that no other server knew, because its client was silent. */
  onLocalExpiry?: (sessionId: bigint) => void;
  /** It goes by the membership of this text from now on. */
  onMembership?: (text: string) => void;
  /** How long after an end by itself somebody starts it again. */
  restartMs: () => number;
}

/** What is in a data directory: content by name. */
export type DataFiles = ReadonlyMap<string, Uint8Array>;

export class ServerNode {
  readonly machine: Machine;
  readonly id: number;
  #options: ServerNodeOptions;
  #configText: string;
  /** Parsing takes as long as the rest of a start, so its result is kept. */
  #parsed: { readonly text: string; readonly config: ServerConfig } | null = null;
  #config: ServerConfig | null = null;
  #view: ServerView;
  #running: RunningServer | null = null;
  #state: "down" | "starting" | "up" = "down";
  /** An injected disk fault explains what goes wrong in this life. */
  #hasExcuse = false;
  /** It was stopped for good: the supervisor does not restart it. */
  #staysDown = false;
  #serving = false;
  #role: string | null = null;
  #reached: Zxid = 0;
  starts = 0;
  /** A storage fault was injected into its files. It may log errors from then on. */
  isDamaged = false;
  /** Called when a start has succeeded. */
  onUp: () => void = () => {};
  /** Called when it does not start because of its files. Returns whether that is the expected outcome. */
  onRefusal: (error: StorageError) => boolean = () => false;

  constructor(options: ServerNodeOptions) {
    const { world, id, address, clockRate, configText } = options;
    this.#options = options;
    this.id = id;
    this.machine = new Machine(world, { name: `s${id}`, address, clockRate });
    this.#configText = configText;
    this.#view = this.#newView();
  }

  /** The zoo.cfg of its next lives. */
  get configText(): string {
    return this.#configText;
  }

  set configText(text: string) {
    this.#configText = text;
  }

  get name(): string {
    return this.machine.name;
  }

  get isUp(): boolean {
    return this.#state === "up";
  }

  /** Clients can work with it. */
  get isServing(): boolean {
    return this.#serving;
  }

  /** "leader", "follower" or "observer"; null while clients cannot work with it. */
  get role(): string | null {
    return this.#serving ? this.#role : null;
  }

  get isDown(): boolean {
    return this.#state === "down";
  }

  /** @throws Error while it is not up */
  get running(): RunningServer {
    if (this.#running === null) throw new Error(`${this.name} is not up`);
    return this.#running;
  }

  /** The configuration of its latest start. @throws Error if it has never read one */
  get config(): ServerConfig {
    if (this.#config === null) throw new Error(`${this.name} has never started`);
    return this.#config;
  }

  /** As in /zookeeper/config. @throws Error while it is not up */
  get membership(): string {
    return this.running.facts().ensemble?.membership.text ?? "";
  }

  /** The last transaction that a member has had on its disk or in its tree, in any of its lives. */
  get reached(): Zxid {
    if (this.#running === null || this.#options.isAlone) return this.#reached;
    const { storage, tree } = (this.#running as QuorumPeer).database;
    return Math.max(this.#reached, storage.lastFlushed, tree.lastProcessedZxid);
  }

  /** A disk fault was injected: from now on this life may end in any way but a lie. */
  excuse(): void {
    this.#hasExcuse = true;
  }

  /**
   * Its program makes a mistake, which shows when it has looked at its clock so many times. Then it must end: whatever it
   * was about to do, it is never up without a part in the ensemble.
   */
  plantFault(looks: number, endsWithinMs: number): void {
    const { world, truth } = this.#options;
    const life = this.machine.process;
    this.excuse();
    this.machine.clock.plantFault(looks, () => {
      world.trace.add(this.name, "fault", "its program throws");
      const look = (): void => {
        if (!life.alive) return;
        if (life.frozen) return void world.loop.after(endsWithinMs, null, look);
        truth.report(violation("a server that throws ends", `${this.name} is still up`, this.name));
      };
      world.loop.after(endsWithinMs, null, look);
    });
  }

  #newView(): ServerView {
    const { world, truth } = this.#options;
    return new ServerView({ name: this.machine.name, truth, nowMs: () => world.loop.elapsedMs });
  }

  /** What its next lives must keep. */
  set promises(promises: Pick<ServerNodeOptions, "truth" | "leaders" | "onMembership">) {
    this.#options = { ...this.#options, ...promises };
  }

  /** An operator empties its data directory. It must be down. */
  async wipe(): Promise<void> {
    await this.putFiles(new Map());
  }

  /** A copy of its data directory, by name; it may be up or down. */
  async files(): Promise<DataFiles> {
    const { disk } = this.machine;
    return this.atDisk(async () => {
      const files = new Map<string, Uint8Array>();
      for (const name of await disk.readDirectory(FOLDER)) {
        const file = await disk.open(`${FOLDER}/${name}`, "read");
        const content = new Uint8Array(await file.size());
        await file.read(content, 0);
        files.set(name, content);
      }
      return files;
    });
  }

  /** An operator puts these files in the place of all that is in its data directory. It must be down. */
  async putFiles(files: DataFiles): Promise<void> {
    const { disk } = this.machine;
    await this.atDisk(async () => {
      await disk.makeDirectory(FOLDER);
      for (const name of await disk.readDirectory(FOLDER)) await disk.unlink(`${FOLDER}/${name}`);
      for (const [name, content] of files) {
        const file = await disk.open(`${FOLDER}/${name}`, "create");
        await file.write(content, 0);
        await file.datasync();
      }
      await disk.syncDirectory(FOLDER);
    });
  }

  /** Runs an operator's work on this machine. A disk answers only a running process, so one is started if needed. */
  async atDisk<T>(act: () => Promise<T>): Promise<T> {
    if (this.machine.runs) return act();
    this.machine.boot();
    const result = await act();
    this.machine.kill();
    return result;
  }

  start(): void {
    if (this.#state !== "down") return;
    const { world, rules = {} } = this.#options;
    const life = this.machine.boot();
    this.#view = this.#newView();
    this.#state = "starting";
    this.#staysDown = false;
    this.#hasExcuse = this.machine.disk.capacityBytes !== Number.POSITIVE_INFINITY;
    this.starts++;
    world.trace.add(this.name, "server", `starts, life ${this.starts}`);
    const view = this.#view;
    const options = {
      logger: createLogger({ now: () => this.machine.clock.wallMs(), write: (record) => this.#logged(record, life) }),
      ports: {
        clock: this.machine.clock,
        network: this.machine.network,
        disk: this.machine.disk,
        memory: boundlessMemory,
        random: world.stream("programs").fork(life.name),
        onApplied: (txn: Txn, tree: DataTree) => view.applied(txn, tree),
      },
    };
    this.#startWith((parsed) => {
      const { commitLogCount } = this.#options;
      this.#config = commitLogCount === undefined ? parsed : { ...parsed, commitLogCount };
      return startServerWithRules({ ...options, config: this.#config }, rules);
    }).then(
      (running) => this.#started(running, life),
      (error: unknown) => this.#notStarted(error, life),
    );
  }

  #startWith(start: (config: ServerConfig) => Promise<RunningServer>): Promise<RunningServer> {
    const text = this.#configText;
    if (text.includes("reconfigEnabled=true")) return this.#configOnDisk(text).then(start);
    if (this.#parsed?.text !== text) this.#parsed = { text, config: configOf(this.id, text) };
    return start(this.#parsed.config);
  }

  /** The configuration that the next start would use. */
  async readConfig(): Promise<ServerConfig> {
    const text = this.#configText;
    return text.includes("reconfigEnabled=true") ? this.#configOnDisk(text) : configOf(this.id, text);
  }

  /** Where members change, the servers write into their zoo.cfg themselves. */
  async #configOnDisk(text: string): Promise<ServerConfig> {
    const { disk } = this.machine;
    if ((await disk.stat(ZOO_CFG)) === null) {
      for (const folder of ["/conf", "/data"]) await disk.makeDirectory(folder);
      await writeFileAtomically(disk, "/data/myid", `${this.id}`);
      await writeFileAtomically(disk, ZOO_CFG, text);
    }
    return (await loadConfig({ file: ZOO_CFG, disk })).config;
  }

  #started(running: RunningServer, life: Process): void {
    this.#running = running;
    this.#state = "up";
    running.stopped.then(
      () => this.#ended("stopped", life),
      (error: Error) => this.#ended(error.message, life),
    );
    this.onUp();
  }

  #notStarted(error: unknown, life: Process): void {
    const message = errorMessage(error);
    const isExpected = error instanceof StorageError && this.onRefusal(error);
    if (!this.#hasExcuse && !isExpected) {
      this.#options.truth.report(
        violation("a server starts from its own files", `${this.name}: ${message}`, this.name),
      );
    }
    this.#ended(message, life);
  }

  /** The process ends. Whoever wanted that starts it again; otherwise a supervisor does. */
  #ended(why: string, life: Process): void {
    if (this.machine.process !== life || !life.alive) return;
    const { world, restartMs } = this.#options;
    world.trace.add(this.name, "server", `ends: ${why}`);
    this.#down();
    this.machine.kill();
    if (!this.#staysDown) world.loop.after(restartMs(), null, () => this.start());
  }

  #down(): void {
    this.#reached = this.reached;
    this.#state = "down";
    this.#serving = false;
    this.#running = null;
  }

  #logged({ level, message, fields }: LogRecord, life: Process): void {
    const { world, truth } = this.#options;
    const text = `${level} ${message}${fieldsText(fields)}`;
    world.trace.add(this.name, "log", text);
    if (level === "error" && !this.#hasExcuse && !this.isDamaged) {
      truth.report(violation("a server that nothing ails logs no error", `${this.name}: ${text}`, this.name));
    }
    if (message === "local session expired") this.#options.onLocalExpiry?.(BigInt(String(fields["session"])));
    if (message === "a new membership is active") this.#options.onMembership?.(this.membership);
    if (message === "serving clients") world.loop.after(0, null, () => this.#serves(fields, life));
    if (message === "looking for a leader again") {
      this.#serving = false;
      this.#view.pauses();
    }
  }

  #serves(fields: LogRecord["fields"], life: Process): void {
    // What it said may be over by now.
    if (this.machine.process !== life || !life.alive || !this.#isInService) return;
    const { leaders, isAlone } = this.#options;
    const { role, epoch = 0 } = fields as { role?: string; epoch?: number };
    if (role === "leader") leaders.established(this.name, epoch);
    // Of later epochs a leader need not have heard: the followers' last words may reach it when they have left it.
    const knowsUpTo = isAlone ? Number.POSITIVE_INFINITY : role === "leader" ? makeZxid(epoch + 1, 0) : 0;
    this.#serving = true;
    this.#role = role ?? null;
    this.#view.serves(this.running.server.tree, { knowsUpTo });
  }

  get #isInService(): boolean {
    try {
      return this.#running !== null && this.#running.server !== null;
    } catch {
      return false;
    }
  }

  /** Deletes old snapshots and logs, as the autopurge timer does. False: it is not a running ensemble member. */
  purge(): boolean {
    if (!this.isUp || this.#options.isAlone) return false;
    const { trace } = this.#options.world;
    const { storage } = (this.running as QuorumPeer).database;
    storage.purge().then(
      (deleted) => trace.add(this.name, "fault", `has purged ${deleted.length} files`),
      (error: Error) => trace.add(this.name, "fault", `could not purge: ${error.message}`),
    );
    return true;
  }

  // --- its ends

  /** Asks the server to stop, as an operator does. */
  stop(): void {
    if (this.isUp) this.running.stop().catch(() => {});
  }

  /** Stops the server cleanly, and keeps it down until the next `start`. */
  shutDown(): void {
    this.#staysDown = true;
    this.stop();
  }

  kill(): void {
    this.#down();
    this.machine.kill();
  }

  powerOff(): void {
    this.#down();
    this.machine.powerOff();
  }
}

function configOf(id: number, text: string): ServerConfig {
  return parseConfig({ text, myid: { file: "/data/myid", text: String(id) } }).config;
}

function fieldsText(fields: LogRecord["fields"]): string {
  return Object.entries(fields)
    .map(([name, value]) => ` ${name}=${errorMessage(value)}`)
    .join("");
}
