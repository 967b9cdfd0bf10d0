import { isProgrammingError } from "@vivarium/core/base";
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import { type Clock, createLogger, type Disk } from "@vivarium/core/runtime";
import {
  Archive,
  type Backup,
  BackupFolder,
  endOf,
  type Origin,
  originOf,
  originOfServer,
  takeBackup,
} from "@vivarium/server/internal/backup";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Process } from "../environment/event-loop.ts";
import { offlineDisk } from "../environment/offline-disk.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";

const ARCHIVE = "/archive";
const BACKUPS = "/backups";

export interface BackupsOptions {
  readonly sim: Simulation;
  readonly committedHistory: CommittedHistory;
  readonly servers: readonly ServerNode[];
  readonly chaosMs: number;
}

/** The backups in one folder, newest first. */
export interface BackupSet {
  readonly name: string;
  readonly backups: readonly Backup[];
}

/**
 * Runs the real backup code during the fault phase, in two ways:
 *
 * - One server archives continuously to its own disk, so the archive shares that server's crashes and disk faults.
 * - An operator takes backups from varying members into one folder on another machine, either from the running server
 *   or from its data directory.
 */
export class Backups {
  readonly #options: BackupsOptions;
  readonly #rng: Rng;
  readonly #archiver: ServerNode;
  /** The disk of the operator's machine. */
  readonly #store = offlineDisk(new Map());
  /** The server process that the running backup reads from. */
  #sourceProcess: Process | null = null;
  #isArchiving = true;
  /** The last zxid in the operator's latest backup. `#archived` is the same for the archive. */
  #backedUp: Zxid = -1;
  #archived: Zxid = -1;

  constructor(options: BackupsOptions) {
    this.#options = options;
    this.#rng = options.sim.rng("backup");
    this.#archiver = this.#rng.pick(options.servers);
    this.#archiver.onUp = () => this.#openArchive();
  }

  #openArchive(): void {
    if (!this.#isArchiving) return;
    const { sim, chaosMs } = this.#options;
    const server = this.#archiver;
    const { disk, clock, process: serverProcess } = server.machine;
    const { running, config } = server;
    const archiveClock: Clock = {
      monotonicMs: () => sim.loop.nowMs,
      wallMs: () => clock.wallMs(),
      defer: (callback) => clock.defer(callback),
      setTimer: (delayMs, callback) => sim.loop.after(delayMs, serverProcess, () => this.#isArchiving && callback()),
    };
    let safeAtStart: Zxid = -1;
    new Archive({
      openFolder: async () => folderOn(disk, ARCHIVE),
      origin: () => {
        safeAtStart = running.status().lastSafe;
        return originOfServer(disk, config, () => running.status());
      },
      clock: archiveClock,
      logger: createLogger({ now: () => 0, write: ({ message }) => sim.trace.add(server.name, "backup", message) }),
      intervalMs: chaosMs / this.#rng.between(3, 8),
      renewalMs: this.#rng.pick([chaosMs / 2, 100 * chaosMs]),
      retention: this.#rng.pick([undefined, { count: 1 }, { count: 2 }]),
      onArchived: () => {
        this.#archived = safeAtStart;
      },
    });
  }

  /** Starts a backup from a random member. Returns false if the member is down or a backup is still running. */
  startRandomBackup(): boolean {
    const server = this.#rng.pick(this.#options.servers);
    return this.#startBackup(server, { isLive: this.#rng.chance(0.7), isFull: this.#rng.chance(0.2) });
  }

  /**
   * Called at the end of a run. Starts a backup unless one is running or the latest one is already complete.
   *
   * @returns true once both the operator's backups and the archive report that they contain the entire history.
   */
  catchUp(): boolean {
    const { committedHistory, servers } = this.#options;
    const isBackedUp = this.#backedUp >= committedHistory.lastZxid;
    const source = servers.find(({ isDamaged }) => !isDamaged);
    if (!isBackedUp && source !== undefined) this.#startBackup(source, { isLive: true, isFull: false });
    return (
      (isBackedUp || source === undefined) && (this.#archived >= committedHistory.lastZxid || this.#archiver.isDamaged)
    );
  }

  #startBackup(server: ServerNode, { isLive, isFull }: { isLive: boolean; isFull: boolean }): boolean {
    if (!server.isUp || this.#sourceProcess?.alive === true) return false;
    const { running, config, machine } = server;
    const origin = isLive
      ? originOfServer(machine.disk, config, () => running.status())
      : originOf(machine.disk, config);
    if (origin === null) return false;
    // A backup whose source server died never completes. Treat that as a power failure of the operator's machine.
    if (this.#sourceProcess !== null) this.#store.crash();
    this.#sourceProcess = machine.process;
    const { sim, committedHistory } = this.#options;
    const note = (message: string): void => sim.trace.add(server.name, "backup", message);
    note(`${isFull ? "full" : "incremental"} backup from ${isLive ? "the server" : "its data directory"}`);
    const required = isLive ? committedHistory.last(running.status().lastSafe) : 0;
    this.#run(origin, { isFull, note, nowMs: () => machine.clock.wallMs() })
      .then((end) => {
        note(`backed up to 0x${zxidHex(end)}`);
        if (isLive) this.#backedUp = end;
        if (end >= required) return;
        const message = `a backup from ${server.name} ends at 0x${zxidHex(end)}, but the server had 0x${zxidHex(required)}`;
        committedHistory.report(violation("a successful backup is up to date", message, server.name));
      })
      .catch((error: Error) => {
        note(`failed: ${error.message}`);
        if (isProgrammingError(error))
          committedHistory.report(violation("programs do not throw", `backup: ${error.message}`, server.name));
      })
      .finally(() => {
        this.#sourceProcess = null;
      });
    return true;
  }

  async #run(origin: Origin, options: { isFull: boolean; note: (message: string) => void; nowMs: () => number }) {
    const folder = folderOn(this.#store, BACKUPS);
    const lock = await folder.lock("the simulator");
    try {
      const { backup } = await takeBackup({
        folder,
        origin,
        isFull: options.isFull,
        nowMs: options.nowMs,
        onNotice: options.note,
      });
      return endOf(backup.manifest);
    } finally {
      await lock.release();
    }
  }

  /** Stops continuous archiving once the backup in progress has finished. */
  stop(): void {
    this.#isArchiving = false;
  }

  /**
   * Returns copies of both backup folders, each with the last zxid that was reported as saved in it. The archiving
   * server must be down.
   */
  async read(): Promise<(BackupSet & { readonly reported: Zxid })[]> {
    const { committedHistory } = this.#options;
    const read = async (name: string, disk: Disk, reported: Zxid) => {
      await disk.makeDirectory(name);
      const backups = await folderOn(disk, name).backups((problem) =>
        committedHistory.report(violation("a backup can be restored", problem.message, "backup")),
      );
      return { name, backups, reported: committedHistory.last(reported) };
    };
    return [
      await read(BACKUPS, offlineDisk(this.#store.contents()), this.#backedUp),
      await read(ARCHIVE, offlineDisk(this.#archiver.machine.disk.contents()), this.#archived),
    ];
  }
}

function folderOn(disk: Disk, path: string): BackupFolder {
  return new BackupFolder({ disk, path, key: null });
}
