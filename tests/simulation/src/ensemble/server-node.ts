import { errorMessage } from "@vivarium/core/base";
import { makeZxid, type Txn, type Zxid } from "@vivarium/core/protocol";
import {
  COMMAND_EXCEPTION_MESSAGE,
  createLogger,
  HANDSHAKE_EXCEPTION_MESSAGE,
  type LogRecord,
} from "@vivarium/core/runtime";
import { parseConfig, type ServerConfig } from "@vivarium/server/internal/config";
import { unlimitedMemory } from "@vivarium/server/internal/memory";
import type { ServerStats } from "@vivarium/server/internal/metrics";
import type { RunningServer, ServerEvent } from "@vivarium/server/internal/service";
import { loadConfig, loadEnsembleModule, type QuorumPeer, startServer } from "@vivarium/server/internal/startup";
import {
  readVoteRestriction,
  StorageError,
  type StoredRestriction,
  writeFileAtomically,
} from "@vivarium/server/internal/storage";
import type { DataTree } from "@vivarium/server/internal/tree";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { LeaderChecker } from "../checkers/leaders.ts";
import { describeDamage, isCorruptLogError, isDigestError } from "../checkers/server-errors.ts";
import { ServerView } from "../checkers/server-view.ts";
import { violation } from "../checkers/violation.ts";
import type { Process } from "../environment/event-loop.ts";
import { Machine } from "../environment/machine.ts";
import { offlineDisk } from "../environment/offline-disk.ts";
import type { Simulation } from "../environment/simulation.ts";
import { BOTH_VOLUMES, LOG_VOLUME } from "./zoo-cfg.ts";

const FOLDER = "/data/version-2";
export const RESTRICTION_PATH = `${FOLDER}/voteRestriction`;
const JOIN_SETTING = "joinExistingCluster=true";
const ZOO_CFG = "/conf/zoo.cfg";

// Load this module up front: an import takes real time, which the virtual clock does not wait for.
await loadEnsembleModule();

export interface ServerNodeOptions {
  sim: Simulation;
  committedHistory: CommittedHistory;
  leaders: LeaderChecker;
  id: number;
  address: string;
  clockRate: number;
  /** Lines of zoo.cfg. */
  configText: string;
  /** Overrides `commitLogCount`, which zoo.cfg cannot set below 500. */
  commitLogCount?: number | undefined;
  /** Called when the server expires a local session. */
  onLocalExpiry?: (sessionId: bigint) => void;
  /** Called when the server activates a membership. */
  onMembership?: (text: string) => void;
  /** How long the supervisor waits before it restarts a server that has exited. */
  restartMs: () => number;
}

/**
 * - `damage`: a file is corrupt or missing.
 * - `corrupt tail`: a log record beyond the watermark is corrupt.
 * - `wrong digest`: a log has a wrong digest for a correct transaction.
 * - `other history`: a member with a different history is running.
 * - `standalone files`: the files are those of a standalone server that never had a znode.
 */
export type AlarmCause = "damage" | "corrupt tail" | "wrong digest" | "other history" | "standalone files";

/** The contents of a data directory, by file name. */
export type DataFiles = ReadonlyMap<string, Uint8Array>;

/**
 * A simulated machine that runs the real server, and a supervisor that restarts the server when it exits.
 *
 * The state goes from down to starting to up, and back to down after a fatal disk error, a stop, a kill or a power
 * failure. The server's log goes to the trace. An error log entry that no injected fault explains is a violation.
 */
export class ServerNode {
  readonly machine: Machine;
  readonly id: number;
  #options: ServerNodeOptions;
  #configText: string;
  /** The parsed zoo.cfg. It is cached because parsing takes as long as the rest of a server start. */
  #parsed: { readonly text: string; readonly config: ServerConfig } | null = null;
  #config: ServerConfig | null = null;
  #view: ServerView;
  #running: RunningServer | null = null;
  #state: "down" | "starting" | "up" = "down";
  /** True if an injected fault explains errors of the current process. */
  #errorsAllowed = false;
  /** True if the supervisor must not restart the server. */
  #staysDown = false;
  /** True while the server cannot be started at all. */
  #isKeptDown = false;
  #serving = false;
  #role: string | null = null;
  #highestZxid: Zxid = 0;
  #ledUntilMs = Number.NEGATIVE_INFINITY;
  starts = 0;
  /** The events of all of this server's processes, oldest first. */
  readonly events: ServerEvent[] = [];
  /** The statistics of each of this server's processes that has served. */
  readonly allStats = new Set<ServerStats>();
  /** The simulated time of the latest start. */
  startedMs = 0;
  /** What the simulator has done to this server or its files, and what may therefore raise an alarm. */
  readonly alarmCauses = new Set<AlarmCause>();
  /** True while the operator runs `vivarium repair --accept-data --yes` on this server's files. */
  isAcceptingData = false;
  /** The paths of the logs whose last record a fault has corrupted. */
  readonly corruptedLogs = new Set<string>();
  /** Called when the server has logged a warning or an error, or has failed to start with `error`. */
  onProblem: (error?: unknown) => void = () => {};
  /** Called for each entry of the server's log. */
  onLog: (record: LogRecord) => void = () => {};
  /** Called when a start has succeeded. */
  onUp: () => void = () => {};
  /** Called when the server fails to start because of its files. Returns whether the failure is expected. */
  onStartRefused: (error: StorageError) => boolean = () => false;

  constructor(options: ServerNodeOptions) {
    const { sim, id, address, clockRate, configText } = options;
    this.#options = options;
    this.id = id;
    this.machine = new Machine(sim, { name: `s${id}`, address, clockRate });
    this.#configText = configText;
    this.#view = this.#newView();
  }

  /** The zoo.cfg for future starts. */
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

  /** True while the server's files may be damaged. It may log errors then. */
  get isDamaged(): boolean {
    return this.alarmCauses.has("damage");
  }

  get #isStandalone(): boolean {
    return !this.config.isDistributed;
  }

  /** Whether the server accepts clients. */
  get isServing(): boolean {
    return this.#serving;
  }

  /** "leader", "follower" or "observer". Null while the server is not serving. */
  get role(): string | null {
    return this.#serving ? this.#role : null;
  }

  /** The last simulated time at which the server was an established leader; -Infinity if it never was. */
  get ledUntilMs(): number {
    return this.role === "leader" ? this.#options.sim.loop.nowMs : this.#ledUntilMs;
  }

  /** Whether the server is up, but is kept out of the cluster because of its history, its cluster ID or its epochs. */
  get isRefused(): boolean {
    return this.isUp && !this.#isStandalone && (this.running as QuorumPeer).isRefused;
  }

  /** Reads the restriction of the server's vote from its disk, in no simulated time. Returns null if there is none. */
  readRestriction(): Promise<StoredRestriction | null> {
    return readVoteRestriction(offlineDisk(this.machine.disk.contents()), FOLDER);
  }

  /** Whether the disk has neither an accepted epoch nor a log, which restricts the vote without a file. */
  get isEmpty(): boolean {
    const files = this.machine.disk.contents();
    const acceptedEpoch = Number(Buffer.from(files.get(`${FOLDER}/acceptedEpoch`) ?? []).toString());
    return acceptedEpoch === 0 && !files.keys().some((path) => path.includes("/version-2/log."));
  }

  get isDown(): boolean {
    return this.#state === "down";
  }

  /**
   * The running server.
   *
   * @throws Error if the server is not up.
   */
  get running(): RunningServer {
    if (this.#running === null) throw new Error(`${this.name} is not up`);
    return this.#running;
  }

  /**
   * The configuration used by the latest start.
   *
   * @throws Error if the server has never started.
   */
  get config(): ServerConfig {
    if (this.#config === null) throw new Error(`${this.name} has never started`);
    return this.#config;
  }

  /**
   * The membership, in the format of /zookeeper/config.
   *
   * @throws Error if the server is not up.
   */
  get membership(): string {
    return this.running.status().ensemble?.membership.text ?? "";
  }

  /** The highest zxid that this member has had on disk or in its tree, across restarts. */
  get highestZxid(): Zxid {
    if (this.#running === null || this.#isStandalone) return this.#highestZxid;
    const { storage, tree } = (this.#running as QuorumPeer).database;
    return Math.max(this.#highestZxid, storage.lastFlushed, tree.lastProcessedZxid);
  }

  /**
   * Allows the current process to log errors or exit because a fault was injected. It must still return correct
   * results.
   */
  allowErrors(): void {
    this.#errorsAllowed = true;
  }

  /**
   * Makes the server throw an internal error on its `clockReads`-th clock read. The process must then exit within
   * `exitsWithinMs`: it must never stay up without taking part in the ensemble.
   */
  injectError(clockReads: number, exitsWithinMs: number): void {
    const { sim, committedHistory } = this.#options;
    const serverProcess = this.machine.process;
    this.allowErrors();
    this.machine.clock.injectError(clockReads, () => {
      sim.trace.add(this.name, "fault", "throws an injected error");
      const checkExited = (): void => {
        if (!serverProcess.alive) return;
        if (serverProcess.frozen) return void sim.loop.after(exitsWithinMs, null, checkExited);
        committedHistory.report(
          violation("a server exits after an internal error", `${this.name} is still up`, this.name),
        );
      };
      sim.loop.after(exitsWithinMs, null, checkExited);
    });
  }

  #newView(): ServerView {
    const { sim, committedHistory } = this.#options;
    return new ServerView({ name: this.machine.name, committedHistory, nowMs: () => sim.loop.elapsedMs });
  }

  /** Replaces the checkers for future starts. */
  set checkers(checkers: Pick<ServerNodeOptions, "committedHistory" | "leaders" | "onMembership">) {
    this.#options = { ...this.#options, ...checkers };
  }

  /** Empties the data directory, and the log directory if there is one. The server must be down. */
  async wipe(): Promise<void> {
    this.machine.disk.replaceFiles(LOG_VOLUME, new Map());
    await this.putFiles(new Map());
  }

  /** Copies the data directory. The server may be up or down. */
  async files(): Promise<DataFiles> {
    const { disk } = this.machine;
    return this.withDisk(async () => {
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

  /** Replaces the contents of the data directory. The server must be down. */
  async putFiles(files: DataFiles): Promise<void> {
    const { disk } = this.machine;
    await this.withDisk(async () => {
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

  /**
   * Runs `act` with access to this machine's disk. The disk responds only to a running process, so one is started if
   * needed.
   */
  async withDisk<T>(act: () => Promise<T>): Promise<T> {
    if (this.machine.isRunning) return act();
    this.machine.boot();
    const result = await act();
    this.machine.kill();
    return result;
  }

  start(): void {
    if (this.#state !== "down" || this.#isKeptDown) return;
    const { sim } = this.#options;
    const serverProcess = this.machine.boot();
    this.#view = this.#newView();
    this.#state = "starting";
    this.#staysDown = false;
    this.#errorsAllowed = this.machine.disk.capacityBytes !== Number.POSITIVE_INFINITY;
    this.starts++;
    this.startedMs = sim.loop.nowMs;
    sim.trace.add(this.name, "server", `starts (start number ${this.starts})`);
    const view = this.#view;
    const options = {
      logger: createLogger({
        now: () => this.machine.clock.wallMs(),
        write: (record) => this.#onLog(record),
      }),
      environment: {
        clock: this.machine.clock,
        network: this.machine.network,
        disk: this.machine.disk,
        memory: unlimitedMemory,
        random: sim.stream("programs").fork(serverProcess.name),
        onApplied: (txn: Txn, tree: DataTree) => view.recordApplied(txn, tree),
        onEvent: (event: ServerEvent) => this.#onEvent(event, serverProcess),
      },
    };
    this.#startWith((parsed) => {
      const { commitLogCount } = this.#options;
      this.#config = commitLogCount === undefined ? parsed : { ...parsed, commitLogCount };
      return startServer({ ...options, config: this.#config });
    }).then(
      (running) => this.#onStarted(running, serverProcess),
      (error: unknown) => this.#onStartFailed(error, serverProcess),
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

  /**
   * Loads the configuration from the simulated disk, writing it there first if needed. This is required when
   * reconfiguration is enabled, because servers then rewrite their zoo.cfg.
   */
  async #configOnDisk(text: string): Promise<ServerConfig> {
    const { disk } = this.machine;
    if ((await disk.stat(ZOO_CFG)) === null) {
      for (const folder of ["/conf", "/data"]) await disk.makeDirectory(folder);
      await writeFileAtomically(disk, "/data/myid", `${this.id}`);
      await writeFileAtomically(disk, ZOO_CFG, text);
    }
    return (await loadConfig({ file: ZOO_CFG, disk })).config;
  }

  #onStarted(running: RunningServer, serverProcess: Process): void {
    this.#running = running;
    this.#state = "up";
    running.stopped.then(
      () => this.#onExit("stopped", serverProcess),
      (error: Error) => this.#onExit(error.message, serverProcess),
    );
    this.onUp();
  }

  #onStartFailed(error: unknown, serverProcess: Process): void {
    const message = errorMessage(error);
    this.onProblem(error);
    const isExpected = error instanceof StorageError && this.onStartRefused(error);
    if (!this.#errorsAllowed && !isExpected) {
      this.#options.committedHistory.report(
        violation("a server starts from its own files", `${this.name}: ${message}`, this.name),
      );
    }
    this.#onExit(message, serverProcess);
  }

  /** Handles the exit of the process. The supervisor restarts it unless it was shut down on purpose. */
  #onExit(reason: string, serverProcess: Process): void {
    if (this.machine.process !== serverProcess || !serverProcess.alive) return;
    const { sim, restartMs } = this.#options;
    sim.trace.add(this.name, "server", `exits: ${reason}`);
    this.#markDown();
    this.machine.kill();
    if (!this.#staysDown) sim.loop.after(restartMs(), null, () => this.start());
  }

  #markDown(): void {
    this.#highestZxid = this.highestZxid;
    this.#ledUntilMs = this.ledUntilMs;
    this.#state = "down";
    this.#serving = false;
    this.#running = null;
  }

  #onLog(record: LogRecord): void {
    const { level, message, fields } = record;
    const { sim, committedHistory } = this.#options;
    const text = `${level} ${message}${fieldsText(fields)}`;
    sim.trace.add(this.name, "log", text);
    this.onLog(record);
    if (level === "error" || level === "warn") this.onProblem();
    if (level === "error" && !this.#explains(record)) {
      committedHistory.report(violation("a healthy server logs no error", `${this.name}: ${text}`, this.name));
    }
  }

  get #expectsErrors(): boolean {
    return this.#errorsAllowed || this.isDamaged || this.alarmCauses.has("other history");
  }

  #explains(error: LogRecord): boolean {
    if (error.message === HANDSHAKE_EXCEPTION_MESSAGE || error.message === COMMAND_EXCEPTION_MESSAGE) return false;
    if (this.#expectsErrors || isCorruptLogError(error, this.corruptedLogs)) return true;
    return this.alarmCauses.has("wrong digest") && isDigestError(error);
  }

  #onEvent(event: ServerEvent, serverProcess: Process): void {
    const { sim, committedHistory, onLocalExpiry, onMembership } = this.#options;
    this.events.push(event);
    switch (event.type) {
      case "serving":
        sim.loop.after(0, null, () => this.#onServing(event, serverProcess));
        break;
      case "termEnded":
        this.#ledUntilMs = this.ledUntilMs;
        this.#serving = false;
        this.#view.recordServingStop();
        break;
      case "membershipActivated":
        onMembership?.(this.membership);
        break;
      case "sessionExpired":
        if (event.isLocal) onLocalExpiry?.(event.sessionId);
        break;
      case "damageFound": {
        const description = `${this.name} finds ${describeDamage(event.error)}: ${event.error.problem}`;
        if (!this.#expectsErrors)
          committedHistory.report(violation("a server starts from its own files", description, this.name));
        break;
      }
    }
  }

  /** Counts the events of one type, across restarts. */
  countEvents(type: ServerEvent["type"]): number {
    return this.events.filter((event) => event.type === type).length;
  }

  #onServing({ role, epoch = 0 }: ServerEvent & { type: "serving" }, serverProcess: Process): void {
    // The server may have stopped serving since the event.
    if (this.machine.process !== serverProcess || !serverProcess.alive || !this.isSynced) return;
    const { leaders } = this.#options;
    if (role === "leader") leaders.recordLeader(this.name, epoch);
    // A leader may lack transactions of later epochs: it can start serving on delayed acknowledgements from followers
    // that have already moved to a newer leader.
    const requiredUpTo = this.#isStandalone ? Number.POSITIVE_INFINITY : role === "leader" ? makeZxid(epoch + 1, 0) : 0;
    this.#serving = true;
    this.#role = role ?? null;
    this.allStats.add(this.running.server.stats);
    this.#view.recordServingStart(this.running.server.tree, { requiredUpTo });
  }

  /** Whether the server has finished its sync, even if it does not accept clients yet. */
  get isSynced(): boolean {
    try {
      return this.#running !== null && this.#running.server !== null;
    } catch {
      return false;
    }
  }

  /**
   * Deletes old snapshots and logs, as the autopurge timer does. Returns false if the server is not a running ensemble
   * member.
   */
  purge(): boolean {
    if (!this.isUp || this.#isStandalone) return false;
    const { trace } = this.#options.sim;
    const { storage } = (this.running as QuorumPeer).database;
    storage.purge().then(
      (deleted) => trace.add(this.name, "fault", `has purged ${deleted.length} files`),
      (error: Error) => trace.add(this.name, "fault", `could not purge: ${error.message}`),
    );
    return true;
  }

  // --- Stopping

  /** Asks the server to stop. The supervisor then restarts it. */
  stop(): void {
    if (this.isUp) this.running.stop({ transferLeadership: true }).catch(() => {});
  }

  /** Stops the server cleanly, and keeps it down until the next `start`. */
  shutDown(): void {
    this.#staysDown = true;
    this.stop();
  }

  /** Makes every `start` do nothing, including those that are already scheduled. The returned function starts the server. */
  keepDown(): () => void {
    this.#isKeptDown = true;
    return () => {
      this.#isKeptDown = false;
      this.start();
    };
  }

  kill(): void {
    this.#markDown();
    this.machine.kill();
  }

  powerOff(): void {
    this.#markDown();
    this.machine.powerOff();
  }

  /** Turns the machine off and gives it an empty disk, with the setting that an operator adds for a replacement. */
  replaceDisk(): void {
    this.powerOff();
    this.machine.disk.replaceFiles(BOTH_VOLUMES, new Map());
    if (!this.configText.includes(JOIN_SETTING)) this.configText += `\n${JOIN_SETTING}`;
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
