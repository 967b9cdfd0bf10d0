import assert from "node:assert/strict";
import type { Txn } from "@vivarium/core/protocol";
import {
  type CollectedLogs,
  type Connection,
  collectLogs,
  KillableClock,
  MemoryDisk,
  type MemoryNetwork,
  type Network,
  plainHandshakes,
  SeededRandom,
  type VirtualClock,
} from "@vivarium/core/runtime";
import { type Override, parseConfig, type ServerConfig } from "../../config/index.ts";
import type { StopOptions } from "../../service/index.ts";
import { loadConfig } from "../../startup/load-config.ts";
import { loadEnsembleModule, startServer } from "../../startup/start-server.ts";
import { readSmallFile, writeFileAtomically } from "../../storage/index.ts";
import type { DataTree } from "../../tree/index.ts";
import { QuorumPeer } from "../quorum-peer.ts";
import { KillableNetwork } from "./killable-network.ts";

// Load the ensemble code in advance, because the import takes real time, which a virtual clock does not wait for.
await loadEnsembleModule();

/** zoo.cfg settings by name. */
export type Settings = Readonly<Record<string, string | number | boolean>>;

export const ZOO_CFG = "/conf/zoo.cfg";
export const CLIENT_PORT = 2181;
export const QUORUM_PORT = 2888;
export const ELECTION_PORT = 3888;

export interface MemberOptions {
  readonly id: number;
  readonly clock: VirtualClock;
  readonly network: MemoryNetwork;
  /** The settings shared by all members. */
  readonly settings: Settings;
  /** Whether every leader takes this member for an Apache server, and so announces no capabilities to it. */
  readonly hidesExtension?: boolean | undefined;
  /** The content of the JAAS file. */
  readonly jaas?: string | undefined;
}

interface ServerProcess {
  readonly peer: QuorumPeer;
  readonly clock: KillableClock;
  readonly network: KillableNetwork;
}

export function hostOf(id: number): string {
  return `10.0.0.${id}`;
}

/** Returns a server's address in the second network, which is only used if the `server.N` lines list it. */
export function secondHostOf(id: number): string {
  return `10.1.0.${id}`;
}

/** Overwrites the magic number of Vivarium's extension in everything that is sent to a leader, and optionally in votes. */
function withoutExtension(
  network: Network,
  { inVotes, edit = (text) => text.replaceAll("VIVA", "NONE") }: { inVotes: boolean; edit?: (text: string) => string },
): Network {
  const hide = (connection: Connection): Connection => {
    const write = connection.write.bind(connection);
    connection.write = (bytes) => write(Buffer.from(edit(Buffer.from(bytes).toString("latin1")), "latin1"));
    return connection;
  };
  const carriesVotes = (port: number): boolean => inVotes && port === ELECTION_PORT;
  return {
    listen: (options, onConnection) =>
      network.listen(options, (connection) => onConnection(carriesVotes(options.port) ? hide(connection) : connection)),
    connect(options) {
      const connection = network.connect(options);
      return options.port === QUORUM_PORT || carriesVotes(options.port) ? hide(connection) : connection;
    },
  };
}

/** Clears `Capability.tenants`, which is the highest bit of the third byte after the extension's mark. */
function withoutTenants(text: string): string {
  return text.replace(/(?<=VIVA..)./gs, (byte) => String.fromCharCode(byte.charCodeAt(0) & 0x7f));
}

/** Runs the clock for as long as a promise needs that also waits for real I/O, such as the import of a module. */
async function untilSettledInRealTime(clock: VirtualClock, promise: Promise<unknown>): Promise<void> {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => {
    isSettled = true;
  });
  while (!isSettled) {
    await new Promise(setImmediate);
    await clock.run(0);
  }
}

/**
 * One server of a test ensemble. Its disk, address and collected logs persist while its process is started, stopped and
 * killed.
 */
export class Member {
  readonly id: number;
  readonly logs: CollectedLogs = collectLogs();
  /** Additional settings for this member only. They take effect at its next start. */
  settings: Settings = {};
  /** Whether the others take this member for an Apache server, also in elections. It takes effect at the next start. */
  posesAsApache = false;
  /** Whether this member announces no support for tenants, as Vivarium 1.0 does. It takes effect at the next start. */
  hidesTenants = false;
  /** Why this member cannot replace its zoo.cfg, as its next start finds out. */
  configObstacle: string | undefined;
  disk: MemoryDisk;
  /** The IP address. A change takes effect at the next start. */
  host: string;
  /** This member's DNS cache: the IP address of each host name. */
  readonly dns = new Map<string, string>();
  /** If set, the member reaches this host whichever leader it dials. */
  leaderHost: string | null = null;
  /** Called for every transaction that this member applies to its tree. */
  onApplied: (txn: Txn) => void = () => {};
  readonly #options: MemberOptions;
  #process: ServerProcess | null = null;
  #startCount = 0;

  constructor(options: MemberOptions) {
    this.id = options.id;
    this.host = hostOf(options.id);
    this.#options = options;
    this.disk = this.#newDisk();
  }

  #newDisk(): MemoryDisk {
    return new MemoryDisk({ clock: this.#options.clock, random: new SeededRandom(100 + this.id) });
  }

  get isUp(): boolean {
    return this.#process !== null;
  }

  get peer(): QuorumPeer {
    if (this.#process === null) throw new Error(`server ${this.id} is not running`);
    return this.#process.peer;
  }

  /** "leader", "follower" or "observer"; null while the member is down or not serving. */
  get role(): string | null {
    return this.#process?.peer.role ?? null;
  }

  /** Makes each clock read take time, so that the server can apply only a few transactions per event-loop turn. */
  slowDown(msPerClockRead = 3): void {
    if (this.#process !== null) this.#process.clock.advancePerReadMs = msPerClockRead;
  }

  /** Makes the server throw after it has read its clock this many times. */
  injectFault(clockReads: number): void {
    if (this.#process !== null) this.#process.clock.readsUntilFault = clockReads;
  }

  get tree(): DataTree {
    return this.peer.database.tree;
  }

  /** Returns the messages that this member has logged at this level. */
  logged(level: "error" | "warn" | "info" | "debug"): string[] {
    return this.logs.records.filter((record) => record.level === level).map(({ message }) => message);
  }

  get #effectiveSettings(): Settings {
    return {
      tickTime: 200,
      initLimit: 10,
      syncLimit: 5,
      dataDir: "/data",
      clientPort: CLIENT_PORT,
      clientPortAddress: this.host,
      preAllocSize: 0,
      "4lw.commands.whitelist": "*",
      ...this.#options.settings,
      ...this.settings,
    };
  }

  /** The options for a tool that runs on this member's host while the server is stopped. */
  async toolOptions() {
    const { clock, network } = this.#options;
    const environment = { clock, network: network.host(this.host), disk: this.disk };
    return { config: await this.#configFrom(this.#effectiveSettings), logger: this.logs.logger, environment };
  }

  async start(): Promise<void> {
    assert.ok(this.#process === null, `server ${this.id} is already running`);
    const { clock, network, hidesExtension } = this.#options;
    const config = await this.#configFrom(this.#effectiveSettings);
    const own = network.host(this.host, secondHostOf(this.id));
    const host = this.hidesTenants ? withoutExtension(own, { inVotes: true, edit: withoutTenants }) : own;
    const serverProcess = {
      clock: new KillableClock(clock),
      network: new KillableNetwork(
        hidesExtension || this.posesAsApache ? withoutExtension(host, { inVotes: this.posesAsApache }) : host,
        (host, port) => (port === QUORUM_PORT ? this.leaderHost : null) ?? this.dns.get(host) ?? host,
      ),
    };
    const random = new SeededRandom(1000 * this.id + this.#startCount++);
    const onApplied = (txn: Txn): void => this.onApplied(txn);
    const files = { disk: this.disk, obstacleToReplacing: async () => this.configObstacle };
    // The in-memory network has no TLS.
    const environment = { ...serverProcess, ...files, random, onApplied, handshakes: plainHandshakes };
    const starting = startServer({ config, logger: this.logs.logger, environment });
    const importsModules =
      config.authProviders.length > 0 || config.rateRules.length > 0 || config.namespaceMetricsEnabled;
    if (importsModules) await untilSettledInRealTime(clock, starting);
    const peer = await clock.runUntil(starting);
    assert.ok(peer instanceof QuorumPeer);
    this.#process = { ...serverProcess, peer };
  }

  /**
   * Builds the configuration. With reconfigEnabled, zoo.cfg is written to the member's disk once, and the server
   * maintains it from then on.
   */
  async #configFrom(effectiveSettings: Settings): Promise<ServerConfig> {
    const overrides = Object.entries(effectiveSettings).map(([name, value]) => ({ name, value: String(value) }));
    const myid = `${effectiveSettings["myid"] ?? this.id}`;
    if (String(effectiveSettings["reconfigEnabled"]) !== "true") {
      const { jaas: text } = this.#options;
      const jaas = text === undefined ? undefined : { file: "/jaas.conf", text };
      return parseConfig({ overrides, jaas, myid: { file: "/data/myid", text: myid } }).config;
    }
    return this.#options.clock.runUntil(this.#configOnDisk(overrides, myid));
  }

  async #configOnDisk(settings: readonly Override[], myid: string): Promise<ServerConfig> {
    const { disk } = this;
    if ((await disk.stat(ZOO_CFG)) === null) {
      for (const folder of ["/conf", "/data"]) await disk.makeDirectory(folder);
      await writeFileAtomically(disk, "/data/myid", myid);
      await writeFileAtomically(disk, ZOO_CFG, settings.map(({ name, value }) => `${name}=${value}\n`).join(""));
    }
    return (await loadConfig({ file: ZOO_CFG, disk })).config;
  }

  /** Reads a file from the member's disk. Resolves to null if the file does not exist. */
  read(path: string): Promise<string | null> {
    return this.#options.clock.runUntil(readSmallFile(this.disk, path));
  }

  write(path: string, text: string): Promise<void> {
    return this.#options.clock.runUntil(writeFileAtomically(this.disk, path, text));
  }

  /** Lists the files in the configuration directory. */
  configFiles(): Promise<string[]> {
    return this.#options.clock.runUntil(this.disk.readDirectory("/conf").then((names) => names.sort()));
  }

  async stop(options?: StopOptions): Promise<void> {
    await this.#options.clock.runUntil(this.peer.stop(options));
    this.#process = null;
  }

  /** Simulates SIGKILL: nothing is flushed, closed cleanly or logged. */
  async kill(): Promise<void> {
    const serverProcess = this.#process;
    if (serverProcess === null) return;
    this.#process = null;
    serverProcess.clock.kill();
    this.disk.kill();
    await serverProcess.network.end();
  }

  /** Like `kill`, but data that was not fsynced may be lost. */
  async powerFailure(): Promise<void> {
    await this.kill();
    this.disk.crash();
  }

  /** Replaces the disk with an empty one. The member keeps its server ID. */
  wipe(): void {
    assert.ok(this.#process === null, "kill the member before wiping its disk");
    this.disk = this.#newDisk();
  }
}
