// One round: starts the planned ensemble, runs the workload with the planned faults, and compares the members.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom } from "@vivarium/core/runtime";
import { until } from "@vivarium/test-support/processes";
import { RandomChoices } from "@vivarium/test-support/random-choices";
import { compareMembers } from "../ensembles/consistency.mjs";
import { usesPreviousApache } from "../lib/src/apache.ts";
import { MixedEnsemble } from "../lib/src/mixed-ensemble.ts";
import { sleep } from "../lib/src/net.ts";
import { faults } from "./faults.mjs";
import { exceedIdentityLimit, exceedRateLimits } from "./refusals.mjs";
import { describeMember } from "./session.mjs";
import { configOf, ensembleOptions, WAIT } from "./settings.mjs";
import { behindLargeTransaction, Workload } from "./workload.mjs";

/** @import { Member } from "../lib/src/mixed-ensemble.ts" */

/** The number of steps that each client takes at full speed, at the start and after each fault. */
const STEADY_STEPS = 25;
/** How long members may differ while sessions expire and containers are deleted. A real difference stays. */
const CONVERGENCE_MS = 15_000;
const MAX_PROBLEMS_SHOWN = 12;

/** The exit codes after SIGKILL and SIGTERM. */
const EXPECTED_EXIT_CODES = new Set([null, 0, 143]);

export class Round {
  /** @type {MixedEnsemble} */
  ensemble;
  /** @type {Workload} */
  workload;
  /** The relations between members that served the workload, such as "apache follower of vivarium leader". */
  relations = new Set();
  #plan;
  #stage = "";
  /** Every process that was started, with the name of its log file. */
  #processes = [];
  /** The epochs in which an Apache server led the workload. */
  #apacheEpochs = new Set();
  #isOver = false;

  /**
   * @param {import("./plan.mjs").Plan} plan
   * @param {(line: string) => void} log receives progress messages
   */
  constructor(plan, log) {
    this.#plan = plan;
    this.log = log;
    this.random = new RandomChoices(new SeededRandom(plan.seed));
  }

  get voters() {
    return this.ensemble.members.filter(({ isObserver }) => !isObserver);
  }

  /** Runs the round. If it fails, the members' files and output are kept, and the error says where. */
  async run() {
    const dir = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), `mixed-${this.#plan.seed}-`));
    this.ensemble = await MixedEnsemble.create(await ensembleOptions(this.#plan, dir));
    for (const member of this.ensemble.members) member.config = configOf(member.kind);
    this.workload = new Workload(this.ensemble.members, this.#plan);
    const error = await Promise.race([this.#stages(), this.workload.failure]).catch((caught) => caught);
    this.#isOver = true;
    this.workload.phase = "stopped";
    await this.ensemble.kill();
    if (error === undefined) return rmSync(dir, { recursive: true });
    for (const { name, process } of this.#processes) writeFileSync(join(dir, name), process.output);
    const { seed, isControl } = this.#plan;
    const variable = usesPreviousApache ? "TEST_PREVIOUS_APACHE=1 " : "";
    const lines = [
      `${this.#stage}: ${error.message}`,
      `The members' files and output are in ${dir}`,
      `Repeat with: ${variable}node -C vivarium-source tests/interop/mixed/run.mjs --seed ${seed}${isControl ? " --control" : ""}`,
    ];
    throw new Error(lines.join("\n"), { cause: error });
  }

  async #stages() {
    const { members } = this.ensemble;
    const apacheObserver = members.find(({ kind, isObserver }) => kind === "apache" && isObserver);
    this.#begin("start");
    // Of two empty servers, the one with the higher ID is elected.
    for (const member of this.voters.slice(1)) member.initialize();
    await this.start(this.voters.slice(1));
    await this.start(members.filter(({ isRunning }) => !isRunning));
    await this.workload.start();
    this.#begin("workload");
    await this.steadily(async (leader) => {
      await Promise.all([
        exceedRateLimits(this),
        this.workload.sendThrough(apacheObserver, behindLargeTransaction),
        this.random.chance(0.3) && exceedIdentityLimit(this, leader),
      ]);
    });
    for (const { name, ...options } of this.#plan.faults) {
      this.#begin(name);
      await faults[name](this, options);
      this.#begin(`workload after ${name}`);
      await this.steadily();
    }
    this.#begin("comparison");
    await this.workload.pause();
    await this.#compare();
    this.#begin("comparison after Apache's members have restarted");
    const apacheMembers = members.filter(({ kind }) => kind === "apache");
    await Promise.all(apacheMembers.map((member) => member.kill()));
    await this.start(apacheMembers);
    await this.#compare();
  }

  #begin(stage) {
    if (this.#isOver) throw new Error("the round has ended");
    this.#stage = stage;
    this.log(stage);
  }

  /**
   * Starts a member's process. The round fails if it exits by itself.
   * @param {Member} member
   */
  async launch(member, options) {
    if (this.#isOver) throw new Error("the round has ended");
    const { process } = await member.start({ ...options, wait: false });
    this.#processes.push({ process, name: `member-${member.sid}-start-${this.#processes.length}.log` });
    process.exited.then(({ code }) => {
      if (EXPECTED_EXIT_CODES.has(code)) return;
      this.workload.fail(`${describeMember(member)} exited with code ${code}:\n${process.output.slice(-1500)}`);
    });
  }

  /** Starts members, and waits until they serve. */
  async start(members, options) {
    for (const member of members) await this.launch(member, options);
    await Promise.all(members.map((member) => this.#serving(member)));
  }

  /** @param {Member} member */
  #serving(member) {
    return until(`${describeMember(member)} to serve`, async () => this.#isOver || member.mode(), WAIT);
  }

  leader() {
    return this.ensemble.leader(WAIT);
  }

  /** Waits until the paused workload's sessions and containers have caused no transaction for a while. */
  async settle() {
    const leader = await this.leader();
    const isIdle = async () => {
      const zxid = await leader.zxid();
      await sleep(600);
      return zxid === (await leader.zxid());
    };
    await until("an idle leader", isIdle, WAIT);
  }

  /**
   * Runs the clients at full speed, and `action` beside them. No member may drop a client meanwhile.
   * @param {(leader: import("../lib/src/mixed-ensemble.ts").Member) => Promise<unknown>} [action]
   */
  async steadily(action = async () => {}) {
    const { workload } = this;
    workload.phase = "fault";
    const sync = { name: "sync", fields: { path: "/" } };
    await Promise.all(this.ensemble.members.map((member) => workload.sendThrough(member, [sync])));
    await workload.progress(2);
    workload.phase = "steady";
    const leader = await this.leader();
    if (leader.kind === "apache") this.#apacheEpochs.add((await leader.zxid()) >> 32n);
    const mismatches = () => this.#metricOfMembers("digest_mismatches_count");
    const before = await mismatches();
    await Promise.all([workload.progress(STEADY_STEPS), action(leader)]);
    const after = await mismatches();
    // An Apache leader sometimes sends a wrong digest for a correct transaction (docs/operations/repair.md#digest-mismatches).
    if (leader.kind === "vivarium" && String(after) !== String(before))
      throw new Error(`the members' counts of digest mismatches rose from ${before} to ${after}`);
    await this.#recordRelations(leader);
    workload.phase = "fault";
  }

  /** Returns each member's value of a metric, which is 0 if the member does not have the metric. */
  #metricOfMembers(name) {
    const pattern = new RegExp(`^zk_${name}\\t(\\d+)`, "m");
    const read = async (member) => {
      const text = await until(`mntr of ${describeMember(member)}`, () => member.fourLetterWord("mntr"), WAIT);
      return Number(pattern.exec(text)?.[1] ?? 0);
    };
    return Promise.all(this.ensemble.members.map(read));
  }

  async #recordRelations(leader) {
    const masters = this.#plan.hasObserverMasters ? await this.#metricOfMembers("observer_master_id") : [];
    for (const member of this.ensemble.members.filter((each) => each !== leader)) {
      let role = member.isObserver ? "observer" : "follower";
      if (member.isObserver && masters.length > 0)
        role += ` of ${this.ensemble.member(masters[member.sid - 1]).kind} master`;
      this.relations.add(`${leader.kind} leader, ${member.kind} ${role}`);
    }
  }

  async #problems() {
    const { tree, problems } = await compareMembers(this.ensemble);
    // `steadily` checks the mismatches that are not Apache's.
    const { "digest mismatches": _mismatches, ...differences } = problems;
    const alarms = await this.#metricOfMembers("digest_alarm");
    const leader = await this.leader();
    const alarmed = this.ensemble.members.filter((member, at) => alarms[at] && !this.#mayKeepAlarm(member, leader));
    return [
      ...Object.values(differences).flat(),
      ...this.workload.problemsIn(tree),
      ...alarmed.map(({ sid }) => `member ${sid} has an open digest alarm`),
    ];
  }

  /**
   * An alarm for a wrong digest of an Apache leader closes within a tick. It stays open if the member becomes the leader
   * or takes part in a snapshot sync before that, and SNAP and TRUNC pass it on (docs/operations/repair.md#digest-mismatches).
   */
  #mayKeepAlarm(member, leader) {
    const record = readFileSync(join(member.dataDir, "version-2", "digestAlarm"), "utf8");
    const zxid = /^state=mismatch\nzxid=(\w+)/.exec(record)?.[1];
    if (zxid === undefined || !this.#apacheEpochs.has(BigInt(zxid) >> 32n)) return false;
    return member === leader || /^cause=(inherited_)?copied$/m.test(record);
  }

  async #compare() {
    const deadline = Date.now() + CONVERGENCE_MS;
    for (let attempt = 1; ; attempt++) {
      await Promise.all(this.ensemble.members.map((member) => this.#serving(member)));
      const problems = await this.#problems().catch((error) => [error.message]);
      if (problems.length === 0 || this.#isOver) return;
      this.log(`attempt ${attempt}: ${problems[0].slice(0, 200)}`);
      if (attempt >= 3 && Date.now() > deadline) {
        const lines = problems.slice(0, MAX_PROBLEMS_SHOWN).map((line) => `\n  ${line.slice(0, 300)}`);
        throw new Error(`${problems.length} problems:${lines.join("")}`);
      }
      await sleep(300 * attempt);
    }
  }
}
