// Runs an ensemble of Apache and Vivarium server processes on loopback. Members can be started, killed, suspended,
// wiped and restarted individually. Their roles are read with `srvr`.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startApache } from "./apache.mjs";
import { freePort, until } from "./net.mjs";
import { startVivarium } from "./vivarium.mjs";

const launchers = { apache: startApache, vivarium: startVivarium };

/**
 * @typedef {object} EnsembleOptions
 * @property {number} [servers] number of participants, with IDs from 1 (default 3)
 * @property {number} [observers] number of observers, with IDs after the participants (default 0)
 * @property {number} [joiners] number of servers that only their own zoo.cfg lists, with the highest IDs (default 0)
 * @property {(sid: number) => "apache" | "vivarium"} [kind] each server's implementation (default apache)
 * @property {Record<string, string | number | boolean>} [config] additional zoo.cfg settings for every server
 * @property {Record<string, string | number | boolean>} [properties] system properties for every server
 * @property {number} [loopbacks] number of dedicated loopback addresses per server, for multi-address tests and for
 *   ports that are the same on all servers (default 0: all use 127.0.0.1)
 * @property {import("./links.mjs").Links} [links] proxies for all traffic between servers (Apache only)
 * @property {(port: number) => Promise<number>} [quorumProxy] receives each quorum port, and returns the port to which
 *   the other members connect instead
 * @property {Pick<import("./namespaces.mjs").Namespaces, "host" | "enter" | "quorumPort" | "electionPort">} [namespaces]
 *   runs each server in its own network namespace
 * @property {(dataDir: string) => string[]} [commandPrefix] returns what precedes a member's command line
 * @property {string} [dir] parent of the members' directories
 * @property {boolean} [inheritOutput]
 * @property {string} [version] the Apache release (default APACHE_VERSION)
 * @property {string[]} [jvm] JVM options for Apache servers
 * @property {(sid: number) => Parameters<typeof startVivarium>[0]} [vivarium] additional options for startVivarium
 * @property {boolean} [start] whether to start all members and wait until they serve (default true)
 */

export class Member {
  /** @type {import("./server-process.mjs").ServerProcess | undefined} */
  process;
  /**
   * The zoo.cfg settings specific to this member.
   * @type {EnsembleOptions["config"]}
   */
  config = {};
  /** @type {Ensemble} */
  #ensemble;

  /** @param {Ensemble} ensemble */
  constructor(ensemble, { sid, kind, dataDir, port, isObserver }) {
    this.#ensemble = ensemble;
    this.sid = sid;
    this.kind = kind;
    this.dataDir = dataDir;
    this.port = port;
    this.isObserver = isObserver;
  }

  get isRunning() {
    return this.process !== undefined && !this.process.hasExited;
  }

  /**
   * Starts the member and, unless `wait` is false, waits until it serves. `kind` and `config` also apply to later
   * restarts.
   */
  async start({ wait = true, kind = this.kind, config = this.config, properties = {} } = {}) {
    if (this.isRunning) throw new Error(`member ${this.sid} is running already`);
    this.kind = kind;
    this.config = config;
    writeFileSync(join(this.dataDir, "myid"), `${this.sid}\n`);
    const options = this.#ensemble.optionsFor(this);
    // With reconfig enabled, the server rewrites its zoo.cfg, so a restart must keep that file.
    options.keepsConfig = options.config.reconfigEnabled === true && this.process !== undefined;
    Object.assign(options.config, config);
    Object.assign(options.properties, properties);
    this.process = await launchers[kind]({ ...options, wait: false });
    return wait ? this.serving() : this;
  }

  async serving(options) {
    await this.process.serving(options);
    return this;
  }

  kill() {
    return this.process?.kill();
  }

  stop() {
    return this.process?.stop();
  }

  async restart(options) {
    await this.kill();
    return this.start(options);
  }

  /** Deletes all data except the server ID. The member must not be running. */
  wipe() {
    if (this.isRunning) throw new Error(`member ${this.sid} is running: kill it before its directory is wiped`);
    for (const name of ["version-2", "zookeeper_server.pid"])
      rmSync(join(this.dataDir, name), { recursive: true, force: true });
  }

  /**
   * Suspends the process with SIGSTOP, which keeps its connections open. Resolves when every thread has stopped. On a
   * busy machine, threads can run briefly after the signal, and could still log and acknowledge proposals.
   */
  async freeze() {
    const { pid } = this.process;
    process.kill(pid, "SIGSTOP");
    const tasks = `/proc/${pid}/task`;
    const isStopped = (task) => /\) T [^)]*$/.test(readFileSync(join(tasks, task, "stat"), "utf8"));
    await until(`process ${pid} to stop`, () => readdirSync(tasks).every(isStopped), { everyMs: 2 });
  }

  thaw() {
    process.kill(this.process.pid, "SIGCONT");
  }

  fourLetterWord(name) {
    return this.process.fourLetterWord(name);
  }

  /** Returns "leader", "follower" or "observer", or undefined if the member is not serving. */
  async mode() {
    if (!this.isRunning) return undefined;
    const text = await this.fourLetterWord("srvr").catch(() => "");
    return /^Mode: (\w+)/m.exec(text)?.[1];
  }

  /** Returns the last processed zxid, as reported by `srvr`. */
  async zxid() {
    return BigInt(/^Zxid: (0x[0-9a-f]+)/m.exec(await this.fourLetterWord("srvr"))[1]);
  }
}

export class Ensemble {
  /** @type {Member[]} */
  members = [];
  /** @type {string} the parent of the members' directories */
  dir;
  /** @type {EnsembleOptions} */
  #options;
  #ports = new Map();

  /** @param {EnsembleOptions} options */
  static async create(options = {}) {
    const {
      servers = 3,
      observers = 0,
      joiners = 0,
      kind = () => "apache",
      dir = mkdtempSync(join(tmpdir(), "interop-ensemble-")),
    } = options;
    const ensemble = new Ensemble();
    ensemble.#options = options;
    ensemble.dir = dir;
    for (let sid = 1; sid <= servers + observers + joiners; sid++) {
      const dataDir = mkdtempSync(join(dir, `member-${sid}-`));
      const [port, quorum, election] = [await freePort(), await freePort(), await freePort()];
      ensemble.#ports.set(sid, { quorum, election, proxy: await options.quorumProxy?.(quorum) });
      ensemble.members.push(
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

  member(sid) {
    return this.members[sid - 1];
  }

  get running() {
    return this.members.filter((member) => member.isRunning);
  }

  /** `host:port,host:port` of the members, for clients. */
  get connectString() {
    return this.members.map(({ port }) => `127.0.0.1:${port}`).join(",");
  }

  /** Returns the quorum and election addresses of `sid` as `ownSid` sees them, without links or namespaces. */
  #addressOf(sid, ownSid = sid) {
    const { loopbacks = 0 } = this.#options;
    const { quorum, election, proxy = quorum } = this.#ports.get(sid);
    const ports = `${sid === ownSid ? quorum : proxy}:${election}`;
    const hosts = Array.from({ length: loopbacks }, (_, index) => `127.0.${index + 1}.${sid}`);
    return (loopbacks === 0 ? ["127.0.0.1"] : hosts).map((host) => `${host}:${ports}`).join("|");
  }

  /** Returns a server's line for a reconfig request. */
  lineOf({ sid, port }, role = "participant") {
    return `server.${sid}=${this.#addressOf(sid)}:${role};127.0.0.1:${port}`;
  }

  /**
   * Returns the `server.N` lines. They are the same for all members, except that a joiner also lists itself, and that
   * a member does not use its own `quorumProxy`.
   */
  serverLines(ownSid) {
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

  /** @returns {import("./server-process.mjs").ServerOptions & {jvm?: string[], version?: string}} */
  optionsFor({ sid, dataDir, port, isObserver }) {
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
  async start() {
    const started = this.members.filter((member) => !member.isRunning);
    for (const member of started) await member.start({ wait: false });
    await Promise.all(started.map((member) => member.serving()));
    return this;
  }

  /**
   * Waits until exactly one member is the leader, and returns it.
   * @returns {Promise<Member>}
   */
  leader(options) {
    return until(
      "one leader",
      async () => {
        const modes = await Promise.all(this.running.map((member) => member.mode()));
        const leaders = this.running.filter((_, at) => modes[at] === "leader");
        return leaders.length === 1 && leaders[0];
      },
      options,
    );
  }

  /** Returns the running followers, excluding observers. */
  async followers() {
    const modes = await Promise.all(this.running.map((member) => member.mode()));
    return this.running.filter((_, at) => modes[at] === "follower");
  }

  /** Kills all members and keeps their directories. */
  async kill() {
    await Promise.all(this.members.map((member) => member.kill()));
  }

  async stop() {
    await Promise.all(this.members.map((member) => member.stop()));
  }
}

/** @param {EnsembleOptions} [options] */
export async function startEnsemble(options = {}) {
  const ensemble = await Ensemble.create(options);
  if (options.start !== false) await ensemble.start();
  return ensemble;
}

/**
 * Starts an ensemble of Apache servers only, for example `startApacheEnsemble({servers: 3, observers: 1})`.
 * @param {EnsembleOptions} [options]
 */
export const startApacheEnsemble = (options = {}) => startEnsemble({ ...options, kind: () => "apache" });
