import { once } from "node:events";
import process from "node:process";
import { CreateRequest, ErrorCode, OPEN_ACL_UNSAFE, OpCode } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { CheckingClient, type EnsembleMember, ProcessEnsemble } from "@vivarium/test-support/processes";
import { type BaseReport, type CrashOptions, type CrashTest, pickOne, runInTempDirectory } from "../harness.ts";
import { InvariantViolation, LostWrite } from "../reconcile.ts";
import { BEGINNINGS, type Beginning } from "./beginnings.ts";
import { Cluster, hasServed, until } from "./cluster.ts";
import { Disk } from "./disk.ts";
import { ENSEMBLE_SITUATIONS, type Situation, STANDALONE_SITUATIONS } from "./situations.ts";
import { dataLogDirOf, logVolumeOf, syncFileSystem } from "./volumes.ts";

export interface PowerLossOptions extends CrashOptions<PowerLossReport> {
  readonly fileSystem: "ext4" | "xfs";
  readonly isEnsemble: boolean;
  /** Whether `dataLogDir` is on a second disk, which loses its unflushed sectors independently. */
  readonly hasLogDisk: boolean;
  /** Runs with `forceSync=no`, and passes only if an acknowledged write is lost. */
  readonly isControl: boolean;
}

/** Whether all servers lose power, or one member of three. */
type Scope = "all" | "one";

export interface PowerLossReport extends BaseReport {
  /** Number of cuts by the situation that was observed at the cut. */
  readonly cuts: Record<Scope, Record<string, number>>;
  /** Number of cuts during a first start, by the state of the directories. */
  readonly firstStarts: Record<string, number>;
  /** How often two members served all acknowledged writes while the third stayed off after a cut of all. */
  withOneOff: number;
  /** How often a disk lost all of its unflushed sectors, and how often only some. */
  readonly caches: { dropped: number; torn: number };
  /** The loss that the negative control found. */
  lostWrite?: string;
}

const SETTINGS = [
  "tickTime=1000",
  "initLimit=60",
  "syncLimit=30",
  "4lw.commands.whitelist=*",
  "maxClientCnxns=0",
  "reconfigEnabled=true",
  "skipACL=yes",
  "autopurge.purgeInterval=1",
  // A follower gets a snapshot if it is more than this many writes behind.
  "commitLogCount=1500",
  "snapshotSizeFactor=-1",
  // A paused writer sends no pings.
  "minSessionTimeout=3600000",
  "maxSessionTimeout=3600000",
];
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"];
/** The scope of each pass through the situations of an ensemble. */
const SCOPES: readonly Scope[] = ["all", "one", "all", "all"];
const SITUATION_DEADLINE_MS = 60_000;
const RECONNECT_MS = 100;
/** Each beginning is tried once for this many rounds. */
const ROUNDS_PER_FIRST_START = 12;
/** About the number of flushes of a disk until a new server has joined its first leader. */
const FIRST_START_FLUSHES = 24;
/** A starting member that has not flushed for this many polls is waiting for a member whose flush is held. */
const IDLE_POLLS = 10;
const ATTEMPTS_PER_SITUATION = 5;

/**
 * The power-loss crash test. Each server has its own disk. A round causes a situation on one server, the target, and
 * cuts the power during one of its disk's flushes. The servers must then restart with all acknowledged writes.
 * Before these rounds, the power of all servers is cut during their first start.
 *
 * @throws InvariantViolation with the seed, the round and the directory of the disk images, which is kept.
 */
export function runPowerLossTest(options: PowerLossOptions): Promise<PowerLossReport> {
  const settings = options.isControl ? [...SETTINGS, "forceSync=no"] : SETTINGS;
  const ids = options.isEnsemble ? [1, 2, 3] : [1];
  return runInTempDirectory(
    { name: "power-loss", seed: options.seed },
    async (directory) => new PowerLossTest(options, await ProcessEnsemble.create(directory, ids, settings)),
  );
}

class PowerLossTest implements CrashTest<PowerLossReport> {
  readonly #options: PowerLossOptions;
  readonly #ensemble: ProcessEnsemble;
  readonly #random: SeededRandom;
  readonly #cluster: Cluster;
  /** The disks of each member. The last one has its log. */
  readonly #disks: readonly (readonly Disk[])[];
  readonly #failure = new AbortController();
  readonly #onSignal = (signal: string) => this.#failure.abort(new Error(`interrupted by ${signal}`));
  #description = "startup";
  #hasCutPower = false;
  readonly report: PowerLossReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    applied: 0,
    cuts: { all: {}, one: {} },
    firstStarts: {},
    withOneOff: 0,
    caches: { dropped: 0, torn: 0 },
  };

  constructor(options: PowerLossOptions, ensemble: ProcessEnsemble) {
    const { fileSystem, seed, hasLogDisk } = options;
    this.#options = options;
    this.#ensemble = ensemble;
    this.#random = new SeededRandom(seed);
    this.#cluster = new Cluster(ensemble, this.#random.fork("cluster"), this.#failure);
    this.#disks = ensemble.members.map((member) =>
      [member.directory, ...(hasLogDisk ? [logVolumeOf(member)] : [])].map(
        (directory, index) => new Disk({ directory, fileSystem, seed: seed + member.id + 10 * index }),
      ),
    );
  }

  get diagnostics(): string {
    return `last round: ${this.#description}\ncuts: ${JSON.stringify(this.report.cuts)}\n${this.#ensemble.logTail}`;
  }

  async run(): Promise<void> {
    for (const name of SIGNALS) process.on(name, this.#onSignal);
    const { signal } = this.#failure;
    try {
      await Promise.race([this.#runUnderLoad(), once(signal, "abort")]);
      signal.throwIfAborted();
    } catch (error) {
      if (!this.#options.isControl || !this.#hasCutPower || !(error instanceof LostWrite)) throw error;
      this.report.lostWrite = error.message;
    }
  }

  async end(): Promise<void> {
    this.#failure.abort();
    this.#cluster.load.end();
    await Promise.all([this.#ensemble.killAll(), ...this.#disks.flat().map((disk) => disk.close())]);
    for (const name of SIGNALS) process.off(name, this.#onSignal);
  }

  async #runUnderLoad(): Promise<void> {
    const { members } = this.#ensemble;
    const { load } = this.#cluster;
    await Promise.all(members.map((member) => this.#install(member)));
    if (!this.#options.isControl) await this.#firstStarts();
    await this.#cluster.startAndWait(members);
    await load.prepare(this.#random);
    load.pauseWriters();
    await Promise.all([this.#options.isControl ? this.#control() : this.#rounds(), load.run(RECONNECT_MS)]);
    await load.finish(members.map((member) => ({ ...member, dataLogDir: dataLogDirOf(member) })));
  }

  async #install(member: EnsembleMember): Promise<void> {
    for (const disk of this.#disksOf(member)) {
      await disk.call("format");
      await disk.call("mount");
    }
    await this.#configure(member);
  }

  async #configure(member: EnsembleMember): Promise<void> {
    const roles = this.#options.isEnsemble ? { 1: "participant", 2: "participant", 3: "participant" } : {};
    this.#ensemble.configure(member.id, roles, this.#options.isEnsemble);
    await syncFileSystem(member);
  }

  async #firstStarts(): Promise<void> {
    for (let round = 0; round < this.#options.rounds; round += ROUNDS_PER_FIRST_START) {
      for (const beginning of BEGINNINGS) await this.#firstStart(beginning, this.#random.int(FIRST_START_FLUSHES));
    }
  }

  /** Cuts the power of all servers at the same flush of their first start, and again after their first write. */
  async #firstStart(beginning: Beginning, skippedFlushes: number): Promise<void> {
    const { name, settings = {}, keepsData = false } = beginning;
    const { members } = this.#ensemble;
    const cluster = this.#cluster;
    this.#description = `first start with ${name}, cut after ${skippedFlushes} flushes`;
    await this.#ensemble.killAll();
    for (const member of members) {
      beginning.prepare(member);
      await this.#configure(member);
    }
    cluster.settings = settings;
    const diskIndex = pickOne(this.#random, 0, -1);
    for (const member of members) cluster.start(member);
    await Promise.all(members.map((member) => this.#holdStartingFlush(member, diskIndex, skippedFlushes)));
    await this.#cut(members);
    await cluster.startAndWait(members);
    if (keepsData) await this.#assertExists("/first-write");
    const path = keepsData ? "/first-write/copied" : "/first-write";
    await this.#create(path);
    await this.#cut(members);
    await cluster.startAndWait(members);
    await this.#assertExists(path);
    cluster.settings = {};
    this.report.firstStarts[name] = (this.report.firstStarts[name] ?? 0) + 1;
  }

  /** Returns without holding a flush if the member has fewer of them. */
  async #holdStartingFlush(member: EnsembleMember, diskIndex: number, skippedFlushes: number): Promise<void> {
    const disk = this.#disksOf(member).at(diskIndex) as Disk;
    const deadline = performance.now() + SITUATION_DEADLINE_MS;
    for (let flushes = 0, idlePolls = 0; flushes <= skippedFlushes && idlePolls < IDLE_POLLS;) {
      if (hasServed(member) || performance.now() > deadline) return;
      if ((await disk.call("holdNextFlush")) !== null) flushes++;
      else if (flushes > 0) idlePolls++;
    }
  }

  /** Creates a znode, unless it exists. Returns whether it existed. */
  async #create(path: string): Promise<boolean> {
    const request = { path, data: new Uint8Array(0), acl: OPEN_ACL_UNSAFE, flags: 0 };
    let hasExisted = false;
    await until(`${path} is created`, async () => {
      const client = await CheckingClient.connect({ port: this.#ensemble.member(1).port });
      const { err } = await client.request(OpCode.create, CreateRequest, request).finally(() => client.destroy());
      hasExisted = err === ErrorCode.NODEEXISTS;
      return hasExisted || err === ErrorCode.OK;
    });
    return hasExisted;
  }

  async #assertExists(path: string): Promise<void> {
    if (!(await this.#create(path))) throw new LostWrite(`${path} was acknowledged, but does not exist`);
  }

  async #control(): Promise<void> {
    const { members } = this.#ensemble;
    const target = this.#ensemble.member(1);
    for (let round = 0; round < ATTEMPTS_PER_SITUATION; round++) {
      // The sessions and the workload's znodes must survive, so that the only symptom is a lost write.
      await this.#cluster.check();
      await Promise.all(members.map(syncFileSystem));
      await this.#cluster.flood(target, 10, { window: 1, sizeBytes: 100 });
      await this.#cutAndRecover(members, target);
    }
    throw new Error("no write was lost with forceSync=no, so this test cannot detect a missing sync");
  }

  async #rounds(): Promise<void> {
    const { rounds, isEnsemble } = this.#options;
    const situations = isEnsemble ? ENSEMBLE_SITUATIONS : STANDALONE_SITUATIONS;
    const scopes: readonly Scope[] = isEnsemble ? SCOPES : ["all"];
    const plan = scopes.flatMap((scope) => situations.map((situation) => ({ scope, situation })));
    while (this.report.rounds < rounds) {
      for (const { scope, situation } of plan.slice(0, rounds - this.report.rounds)) {
        await this.#round(situation, scope, this.#random.int(situation.flushes));
      }
    }
    // Extra rounds aim at the first flush of each situation that was not hit.
    for (const { scope, situation } of plan) {
      for (let attempt = 0; !(situation.name in this.report.cuts[scope]); attempt++) {
        if (attempt === ATTEMPTS_PER_SITUATION) throw new Error(`no cut of ${scope} hit "${situation.name}"`);
        await this.#round(situation, scope, 0);
      }
    }
    if (this.report.caches.torn === 0) throw new Error("no cut tore a write; run more rounds");
    await this.#cluster.load.drain();
  }

  async #round(situation: Situation, scope: Scope, skippedFlushes: number): Promise<void> {
    const { report } = this;
    const target = await this.#pickTarget(situation);
    this.#description = `${situation.name} on server ${target.id}, cut of ${scope} after ${skippedFlushes} flushes`;
    const hit = (await this.#holdFlushIn(situation, target, skippedFlushes)) ? situation.name : "other";
    await this.#cutAndRecover(scope === "all" ? this.#ensemble.members : [target], target);
    await this.#cluster.reset();
    report.cuts[scope][hit] = (report.cuts[scope][hit] ?? 0) + 1;
    report.rounds++;
    const { counts, flood } = this.#cluster.load;
    Object.assign(report, counts, { acknowledged: counts.acknowledged + flood.acknowledged });
    this.#options.onRound?.(report);
  }

  async #pickTarget({ role }: Situation): Promise<EnsembleMember> {
    const { members } = this.#ensemble;
    if (role === undefined) return pickOne(this.#random, ...members);
    const leader = await this.#ensemble.leader();
    return role === "leader" ? leader : pickOne(this.#random, ...members.filter((member) => member !== leader));
  }

  /** Causes the situation, and steps through the target's flushes. Returns whether it holds one in that situation. */
  async #holdFlushIn(situation: Situation, target: EnsembleMember, skippedFlushes: number): Promise<boolean> {
    const detect = await situation.begin(this.#cluster, target);
    const deadline = performance.now() + SITUATION_DEADLINE_MS;
    const side = situation.disk ?? pickOne(this.#random, "data", "log");
    const disk = this.#disksOf(target).at(side === "log" ? -1 : 0) as Disk;
    let remaining = skippedFlushes;
    while (performance.now() < deadline) {
      const flush = await disk.call("holdNextFlush");
      const isInSituation = flush !== null && (await detect(flush));
      if (situation.isBeforeServing && hasServed(target)) return false;
      if (isInSituation && remaining-- === 0) return true;
    }
    return false;
  }

  async #cutAndRecover(victims: readonly EnsembleMember[], target: EnsembleMember): Promise<void> {
    const cluster = this.#cluster;
    let clientsStopped = Promise.resolve();
    await this.#cut(victims, () => {
      clientsStopped = cluster.stopClients();
      cluster.load.pauseWriters();
    });
    if (victims.length > 1 && cluster.damaged === null && cluster.reconfigured === null) {
      // Every quorum must have the acknowledged writes, so two servers serve them while the third stays off.
      const quorum = [target, pickOne(this.#random, ...victims.filter((victim) => victim !== target))];
      await cluster.startAndWait(quorum);
      await clientsStopped;
      await cluster.check(quorum);
      this.report.withOneOff++;
    }
    await cluster.startAndWait(victims);
    await clientsStopped;
    await cluster.check();
  }

  /** Cuts the power of these servers, and mounts their disks again. */
  async #cut(victims: readonly EnsembleMember[], onCut?: () => void): Promise<void> {
    const exited = this.#ensemble.members.find((member) => member.process?.ended);
    if (exited !== undefined) throw new InvariantViolation(`server ${exited.id} exited before the power was cut`);
    this.#hasCutPower = true;
    const disks = victims.flatMap((victim) => this.#disksOf(victim));
    for (const { kept, dropped } of await Promise.all(disks.map((disk) => disk.call("cut")))) {
      if (dropped > 0) this.report.caches[kept > 0 ? "torn" : "dropped"]++;
    }
    // A process that waits for a flush cannot exit until `unmount` releases that flush.
    const exits = victims.map(({ id }) => this.#ensemble.kill(id));
    onCut?.();
    await Promise.all([...exits, ...disks.map((disk) => disk.call("unmount"))]);
    await Promise.all(disks.map((disk) => disk.call("mount")));
  }

  #disksOf({ id }: EnsembleMember): readonly Disk[] {
    return this.#disks[id - 1] as readonly Disk[];
  }
}
