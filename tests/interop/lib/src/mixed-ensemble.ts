// Runs an ensemble of Apache and Vivarium server processes on loopback. Members can be started, killed, suspended,
// wiped and restarted individually. Their roles are read with `srvr`.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  Ensemble,
  freePort,
  type ServerProcess,
  serverMode,
  type UntilOptions,
  until,
} from "@vivarium/test-support/processes";
import { type ApacheOptions, startApache } from "./apache.ts";
import type { Links } from "./links.ts";
import type { Namespaces } from "./namespaces.ts";
import type { ServerKind, Settings } from "./prepare-server.ts";
import { startVivarium, type VivariumOptions } from "./vivarium.ts";

const launchers = { apache: startApache, vivarium: startVivarium };

export interface EnsembleOptions {
  /** The number of participants, with IDs from 1. Default: 3. */
  servers?: number;
  /** The number of observers, with IDs after the participants. Default: 0. */
  observers?: number;
  /** The number of servers that only their own zoo.cfg lists, with the highest IDs. Default: 0. */
  joiners?: number;
  /** Each server's implementation. Default: Apache. */
  kind?: (sid: number) => ServerKind;
  /** Additional zoo.cfg settings for every server. */
  config?: Settings;
  /** System properties for every server. */
  properties?: Settings;
  /**
   * The number of dedicated loopback addresses per server, for multi-address tests and for ports that are the same on
   * all servers. Default: 0, so all use 127.0.0.1.
   */
  loopbacks?: number;
  /** Proxies for all traffic between servers. Apache only. */
  links?: Links;
  /** Receives each quorum port, and returns the port to which the other members connect instead. */
  quorumProxy?: (port: number) => Promise<number>;
  /** Runs each server in its own network namespace. */
  namespaces?: Pick<Namespaces, "host" | "enter" | "quorumPort" | "electionPort">;
  /** Returns what precedes a member's command line. */
  commandPrefix?: (dataDir: string) => string[];
  /** The parent of the members' directories. */
  dir?: string;
  inheritOutput?: boolean;
  /** The Apache release. Default: APACHE_VERSION. */
  version?: string;
  /** JVM options for Apache servers. */
  jvm?: string[];
  /** Returns additional options for `startVivarium`. */
  vivarium?: (sid: number) => VivariumOptions;
  /** Whether `startEnsemble` starts all members and waits until they serve. Default: true. */
  start?: boolean;
}

export interface MemberStartOptions {
  /** Whether to wait until the member serves. Default: true. */
  readonly wait?: boolean;
  /** Also applies to later restarts. */
  readonly kind?: ServerKind;
  /** Also applies to later restarts. */
  readonly config?: Settings;
  readonly properties?: Settings;
}

type MemberIdentity = Pick<Member, "sid" | "kind" | "dataDir" | "port" | "isObserver">;
type LaunchOptions = ApacheOptions & VivariumOptions & { config: Settings; properties: Settings };

interface PeerPorts {
  readonly quorum: number;
  readonly election: number;
  /** The result of `quorumProxy`. */
  readonly proxy: number | undefined;
}

export class Member {
  readonly sid: number;
  readonly dataDir: string;
  readonly port: number;
  kind: ServerKind;
  isObserver: boolean;
  /** The process of the latest start, which may have exited. */
  process: ServerProcess | undefined;
  /** The zoo.cfg settings specific to this member. */
  config: Settings = {};
  readonly #ensemble: MixedEnsemble;

  constructor(ensemble: MixedEnsemble, { sid, kind, dataDir, port, isObserver }: MemberIdentity) {
    this.#ensemble = ensemble;
    this.sid = sid;
    this.kind = kind;
    this.dataDir = dataDir;
    this.port = port;
    this.isObserver = isObserver;
  }

  get isRunning(): boolean {
    return this.process !== undefined && !this.process.ended;
  }

  get #started(): ServerProcess {
    if (this.process === undefined) throw new Error(`member ${this.sid} has not been started`);
    return this.process;
  }

  async start({
    wait = true,
    kind = this.kind,
    config = this.config,
    properties = {},
  }: MemberStartOptions = {}): Promise<this> {
    if (this.isRunning) throw new Error(`member ${this.sid} is running already`);
    this.kind = kind;
    this.config = config;
    writeFileSync(join(this.dataDir, "myid"), `${this.sid}\n`);
    const options = this.#ensemble.optionsFor(this);
    // With reconfig enabled, the server rewrites its zoo.cfg, so a restart must keep that file.
    const keepsConfig = options.config["reconfigEnabled"] === true && this.process !== undefined;
    this.process = await launchers[kind]({
      ...options,
      keepsConfig,
      config: { ...options.config, ...config },
      properties: { ...options.properties, ...properties },
      wait: false,
    });
    return wait ? this.serving() : this;
  }

  async serving(options?: UntilOptions): Promise<this> {
    await this.#started.waitForMode(options);
    return this;
  }

  kill() {
    return this.process?.kill();
  }

  stop(options?: Parameters<ServerProcess["stop"]>[0]) {
    return this.process?.stop(options);
  }

  async restart(options?: MemberStartOptions): Promise<this> {
    await this.kill();
    return this.start(options);
  }

  /** Lets this member start a new ensemble without waiting for every voter. */
  initialize(): void {
    writeFileSync(join(this.dataDir, "initialize"), "");
  }

  /** Deletes all data except the server ID. The member must not be running. */
  wipe(): void {
    if (this.isRunning) throw new Error(`member ${this.sid} is running: kill it before its directory is wiped`);
    for (const name of ["version-2", "zookeeper_server.pid"])
      rmSync(join(this.dataDir, name), { recursive: true, force: true });
  }

  /**
   * Suspends the process with SIGSTOP, which keeps its connections open. Resolves when every thread has stopped. On a
   * busy machine, threads can run briefly after the signal, and could still log and acknowledge proposals.
   */
  async freeze(): Promise<void> {
    const { pid } = this.#started;
    this.#started.signal("SIGSTOP");
    const tasks = `/proc/${pid}/task`;
    const isStopped = (task: string) => /\) T [^)]*$/.test(readFileSync(join(tasks, task, "stat"), "utf8"));
    await until(`process ${pid} to stop`, () => readdirSync(tasks).every(isStopped), { everyMs: 2 });
  }

  thaw(): void {
    this.#started.signal("SIGCONT");
  }

  fourLetterWord(name: string): Promise<string> {
    return this.#started.fourLetterWord(name);
  }

  /** Returns "leader", "follower" or "observer", or undefined if the member is not serving. */
  async mode(): Promise<string | undefined> {
    return this.isRunning ? serverMode(this.port) : undefined;
  }

  /** Returns the last processed zxid, as reported by `srvr`. */
  async zxid(): Promise<bigint> {
    const text = await this.fourLetterWord("srvr");
    const zxid = /^Zxid: (0x[0-9a-f]+)/m.exec(text)?.[1];
    if (zxid === undefined) throw new Error(`member ${this.sid} reports no zxid: ${text}`);
    return BigInt(zxid);
  }
}

export class MixedEnsemble extends Ensemble<Member> {
  readonly #options: EnsembleOptions;
  readonly #ports = new Map<number, PeerPorts>();

  private constructor(directory: string, options: EnsembleOptions) {
    super(directory);
    this.#options = options;
  }

  static async create(options: EnsembleOptions = {}): Promise<MixedEnsemble> {
    const {
      servers = 3,
      observers = 0,
      joiners = 0,
      kind = () => "apache",
      dir = mkdtempSync(join(tmpdir(), "interop-ensemble-")),
    } = options;
    const ensemble = new MixedEnsemble(dir, options);
    for (let sid = 1; sid <= servers + observers + joiners; sid++) {
      const dataDir = mkdtempSync(join(dir, `member-${sid}-`));
      const [port, quorum, election] = [await freePort(), await freePort(), await freePort()];
      ensemble.#ports.set(sid, { quorum, election, proxy: await options.quorumProxy?.(quorum) });
      ensemble.add(
        sid,
        new Member(ensemble, {
          sid,
          kind: kind(sid),
          dataDir,
          port,
          isObserver: sid > servers && sid <= servers + observers,
        }),
      );
    }
    return ensemble;
  }

  get running(): Member[] {
    return this.members.filter((member) => member.isRunning);
  }

  /** Returns the quorum and election addresses of `sid` as `ownSid` sees them, without links or namespaces. */
  #addressOf(sid: number, ownSid = sid): string {
    const { loopbacks = 0 } = this.#options;
    const { quorum, election, proxy = quorum } = this.#ports.get(sid) as PeerPorts;
    const ports = `${sid === ownSid ? quorum : proxy}:${election}`;
    const hosts = Array.from({ length: loopbacks }, (_, index) => `127.0.${index + 1}.${sid}`);
    return (loopbacks === 0 ? ["127.0.0.1"] : hosts).map((host) => `${host}:${ports}`).join("|");
  }

  /** Returns a server's line for a reconfig request. */
  lineOf({ sid, port }: Pick<Member, "sid" | "port">, role = "participant"): string {
    return `server.${sid}=${this.#addressOf(sid)}:${role};127.0.0.1:${port}`;
  }

  /**
   * Returns the `server.N` lines. They are the same for all members, except that a joiner also lists itself, and that
   * a member does not use its own `quorumProxy`.
   */
  serverLines(ownSid?: number): Record<string, string> {
    const { links, namespaces, joiners = 0 } = this.#options;
    const network = links ?? namespaces;
    const initialMemberCount = this.members.length - joiners;
    return Object.fromEntries(
      this.members
        .filter(({ sid }) => sid <= initialMemberCount || sid === ownSid)
        .map(({ sid, isObserver }) => {
          const address =
            network === undefined
              ? this.#addressOf(sid, ownSid)
              : `${network.host(sid)}:${network.quorumPort}:${network.electionPort}`;
          return [`server.${sid}`, `${address}:${isObserver ? "observer" : "participant"}`];
        }),
    );
  }

  optionsFor({ sid, dataDir, port, isObserver }: Omit<MemberIdentity, "kind">): LaunchOptions {
    const { links, namespaces, config, properties, inheritOutput, jvm, version, vivarium = () => ({}) } = this.#options;
    const hostsProperty = links === undefined ? {} : { "jdk.net.hosts.file": links.hostsFile(sid) };
    const role = isObserver ? { peerType: "observer" } : {};
    return {
      dataDir,
      port,
      inheritOutput,
      enter: [...(namespaces?.enter(sid) ?? []), ...(this.#options.commandPrefix?.(dataDir) ?? [])],
      version,
      ...(jvm === undefined ? {} : { jvm }),
      ...vivarium(sid),
      config: { tickTime: 500, initLimit: 20, syncLimit: 10, ...role, ...this.serverLines(sid), ...config },
      properties: { ...hostsProperty, ...properties },
    };
  }

  /** Starts the members that are not running, and waits until they serve. */
  async start(): Promise<this> {
    const started = this.members.filter((member) => !member.isRunning);
    for (const member of started) await member.start({ wait: false });
    await Promise.all(started.map((member) => member.serving()));
    return this;
  }

  /** Kills all members and keeps their directories. */
  async kill(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop()));
  }

  /** Kills the members and removes their data. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export async function startEnsemble(options: EnsembleOptions = {}): Promise<MixedEnsemble> {
  const ensemble = await MixedEnsemble.create(options);
  if (options.start !== false) await ensemble.start();
  return ensemble;
}

/** Starts an ensemble of Apache servers only, for example `startApacheEnsemble({servers: 3, observers: 1})`. */
export const startApacheEnsemble = (options: EnsembleOptions = {}) =>
  startEnsemble({ ...options, kind: () => "apache" });
