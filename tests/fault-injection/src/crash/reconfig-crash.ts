import { setTimeout as delay } from "node:timers/promises";
import { decode } from "@vivarium/core/jute";
import {
  CONFIG_PATH,
  ErrorCode,
  GetDataResponse,
  OpCode,
  PathRequest,
  parseMembership,
  ReconfigRequest,
  type VersionedMembership,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import type { Reply } from "@vivarium/test-support";
import {
  CheckingClient,
  ConnectionLost,
  type EnsembleMember,
  fourLetterWord,
  type ProcessEnsemble,
} from "@vivarium/test-support/processes";
import { type BaseReport, type CrashOptions, type CrashTest, runInTempDirectory } from "../crash/harness.ts";
import { InvariantViolation } from "../crash/reconcile.ts";
import { EnsembleLoad } from "./ensemble-load.ts";
import { type Change, type EnsembleState, NO_CHANGE, nonEssentialServers, randomChange } from "./membership-changes.ts";
import { clientPorts, createReconfigurableEnsemble, STALL_MODULE, stall, wipe } from "./reconfigurable-ensemble.ts";
import { verifyLogs } from "./standalone-recovery.ts";

export interface ReconfigCrashReport extends BaseReport {
  znodes: number;
  /** Number of full-speed writes acknowledged during the changes. They are not included in `acknowledged`. */
  floodWrites: number;
  /** How often each kind of change was requested. */
  readonly changes: Record<string, number>;
  /** How often each outcome occurred. */
  readonly outcomes: Record<Outcome, number>;
  /** How often one server was killed, and how often all were. */
  readonly kills: { one: number; all: number };
  /** For each kill, the longest gap between two acknowledged writes, in milliseconds. */
  readonly gapsMs: number[];
}

type Outcome = "acknowledged" | "refused" | "in doubt";

/** The time allowed for recovery. It is sized for a heavily loaded machine; an idle one needs a second or two. */
const DEADLINE_MS = 120_000;
const RETRY_MS = 10;
/** The possible upper bounds for the delay between requesting a change and the kill. */
const MAX_KILL_DELAYS_MS = [5, 30, 100, 400];
/** Number of full-speed writes before each change. It is several times the size of the in-memory committed log. */
const FLOOD_HEAD_START = 2000;
const KILL_ALL_ONE_IN = 5;
const REJECTIONS: readonly number[] = [ErrorCode.NEWCONFIGNOQUORUM, ErrorCode.RECONFIGINPROGRESS];

/**
 * The reconfiguration crash test. In each round, a client requests a membership change under load, and one or all
 * servers are killed with SIGKILL at a random point. After they restart, all servers must serve clients again and agree
 * on the membership, which must be the new one if the change was acknowledged.
 *
 * An additional client writes at full speed from before each change until the kill. At the end, a standalone server
 * started on each data directory must have every acknowledged write.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export function runReconfigCrashTest(options: CrashOptions<ReconfigCrashReport>): Promise<ReconfigCrashReport> {
  return runInTempDirectory(
    { name: "reconfig-crash", seed: options.seed },
    async (directory) => new ReconfigCrashTest(options, await createReconfigurableEnsemble(directory)),
  );
}

class ReconfigCrashTest implements CrashTest<ReconfigCrashReport> {
  readonly #options: CrashOptions<ReconfigCrashReport>;
  readonly ensemble: ProcessEnsemble;
  readonly #random: SeededRandom;
  readonly #load: EnsembleLoad;
  /** Describes the latest round, for failure messages. */
  description = "startup";
  readonly report: ReconfigCrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    applied: 0,
    znodes: 0,
    floodWrites: 0,
    changes: {},
    outcomes: { acknowledged: 0, refused: 0, "in doubt": 0 },
    kills: { one: 0, all: 0 },
    gapsMs: [],
  };

  constructor(options: CrashOptions<ReconfigCrashReport>, ensemble: ProcessEnsemble) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.ensemble = ensemble;
    this.#load = new EnsembleLoad(() => ensemble.members.flatMap(clientPorts));
  }

  get diagnostics(): string {
    return `last round: ${this.description}\n${this.ensemble.logTail}`;
  }

  async run(): Promise<void> {
    const { rounds, secondsPerRound, onRound } = this.#options;
    for (const member of this.ensemble.members) this.#start(member);
    await this.#waitUntilServing();
    await this.#load.prepare(this.#random);
    const runRounds = async (): Promise<void> => {
      while (this.report.rounds < rounds) {
        await delay(this.#random.int(secondsPerRound * 1000));
        await this.#round();
        this.report.rounds++;
        Object.assign(this.report, this.#load.counts);
        onRound?.(this.report);
      }
      await this.#load.drain();
    };
    await Promise.all([runRounds(), this.#load.run()]);
    const ports = await this.#waitUntilServing();
    const servers = this.ensemble.running.map((member, index) => ({ ...member, port: ports[index] ?? 0 }));
    this.report.znodes = await this.#load.finish(servers);
  }

  async end(): Promise<void> {
    this.#load.end();
    await this.ensemble.killAll();
  }

  #start(member: EnsembleMember): void {
    const snapCount = [60, 1000, 100_000][this.#random.int(3)] ?? 0;
    this.ensemble.start(member.id, { settings: { snapCount, preAllocSize: 64 }, preload: STALL_MODULE });
  }

  async #round(): Promise<void> {
    const random = this.#random;
    const state = await this.#readState();
    const change = randomChange(state, random);
    const { running } = this.ensemble;
    const isAll = random.int(KILL_ALL_ONE_IN) === 0;
    const victims = isAll ? running : [this.#victim(state, change)];
    const delayMs = random.int(MAX_KILL_DELAYS_MS[random.int(MAX_KILL_DELAYS_MS.length)] ?? 0);
    const names = isAll ? "all" : victims.map(({ id }) => `server ${id}`).join();
    this.description = `${change.kind} server ${change.id}, led by ${state.leaderId}, ${names} killed after ${delayMs} ms`;
    const flood = await this.#beginFlood(state);
    const acknowledgedVersion = this.#request(change, running[random.int(running.length)] as EnsembleMember);
    // Prevent an unhandled rejection. The promise is awaited at the end of the round.
    acknowledgedVersion.catch(() => {});
    await delay(delayMs);
    const gapMs = await this.#load.measureOutage(this.description, async () => {
      this.#checkOutput();
      await Promise.all(victims.map((victim) => this.ensemble.kill(victim.id)));
      await flood.end();
      await delay(random.int(300));
      for (const victim of victims) this.#start(victim);
    });
    this.report.gapsMs.push(gapMs);
    this.report.kills[isAll ? "all" : "one"]++;
    this.report.changes[change.kind] = (this.report.changes[change.kind] ?? 0) + 1;
    await this.#waitForAgreement(state.membership, await acknowledgedVersion);
  }

  /**
   * Sends a no-op reconfig and starts the full-speed writes behind it. The kill often interrupts the round's real
   * change, so this ensures that every round completes one reconfig under load. One server that the quorum does not
   * need, possibly the leader, is prevented from persisting the reconfig until the first writes have committed.
   */
  async #beginFlood(state: EnsembleState): Promise<{ end(): Promise<void> }> {
    const { flood } = this.#load;
    const leader = this.ensemble.member(state.leaderId);
    const { client } = await this.#until("the leader accepts a session", () => connect(leader));
    const dispensable = nonEssentialServers(state);
    const stalledServer = dispensable[this.#random.int(Math.max(1, dispensable.length))];
    const endStall = stalledServer && stall(stalledServer);
    let isDone = false;
    const reconfig = client.request(OpCode.reconfig, ReconfigRequest, NO_CHANGE).then(
      ({ err }) => err,
      // Ignore a connection failure here. The full-speed writer uses the same connection and handles it.
      () => ErrorCode.OK,
    );
    const writing = flood.write(client, () => isDone);
    // If the full-speed writer fails, `end` rethrows the error.
    void Promise.allSettled([writing]).then(() => {
      isDone = true;
    });
    const targetCount = flood.acknowledged + FLOOD_HEAD_START;
    while (!isDone && flood.acknowledged < targetCount) await delay(RETRY_MS);
    endStall?.();
    const err = await reconfig;
    if (err !== ErrorCode.OK && !REJECTIONS.includes(err))
      throw new InvariantViolation(`reconfig failed with error ${err}`);
    return {
      end: async () => {
        isDone = true;
        client.destroy();
        await writing;
        this.report.floodWrites = flood.acknowledged;
      },
    };
  }

  /** @throws InvariantViolation if a running server has logged an error. */
  #checkOutput(): void {
    for (const { id, process } of this.ensemble.members) {
      const errorLine = / ERROR .*/.exec(process?.output ?? "");
      if (errorLine !== null) throw new InvariantViolation(`server ${id} logged an error: ${errorLine[0]}`);
    }
  }

  /** Picks the server to kill: the leader, the server affected by the change, or a random one. */
  #victim({ leaderId }: EnsembleState, { id }: Change): EnsembleMember {
    const { running } = this.ensemble;
    const randomServer = running[this.#random.int(running.length)] as EnsembleMember;
    return (
      [this.ensemble.member(leaderId), this.ensemble.member(id), randomServer][this.#random.int(3)] ?? randomServer
    );
  }

  /**
   * Requests the change. Returns the acknowledged config version, or null if the change was rejected or is in doubt.
   */
  async #request({ request }: Change, server: EnsembleMember): Promise<number | null> {
    const { outcomes } = this.report;
    let client: CheckingClient | undefined;
    try {
      ({ client } = await connect(server));
      const reply = await client.request(OpCode.reconfig, ReconfigRequest, request);
      if (reply.err === ErrorCode.OK) {
        outcomes.acknowledged++;
        return membershipOf(reply).version;
      }
      if (!REJECTIONS.includes(reply.err)) throw new InvariantViolation(`reconfig failed with error ${reply.err}`);
      outcomes.refused++;
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      outcomes["in doubt"]++;
    } finally {
      client?.destroy();
    }
    return null;
  }

  /**
   * Waits until all servers agree on the membership. Removed servers are wiped and restarted, so they can be added
   * again.
   */
  async #waitForAgreement(before: VersionedMembership, acknowledged: number | null): Promise<void> {
    const { membership } = await this.#readState();
    if (membership.version < Math.max(before.version, acknowledged ?? 0)) {
      throw new InvariantViolation(`the membership was rolled back to version ${membership.version.toString(16)}`);
    }
    // A removed server may be the only one whose address a restarted server knows, so it must not be wiped too early.
    await this.#waitUntilServing();
    const isMember = (id: number, { members }: VersionedMembership) => members.some((member) => member.id === id);
    for (const member of this.ensemble.members) {
      if (!isMember(member.id, before) || isMember(member.id, membership)) continue;
      this.#checkOutput();
      await this.ensemble.kill(member.id);
      await verifyLogs(`server ${member.id}`, member.dataDir);
      wipe(this.ensemble, member, membership.members);
      this.#start(member);
    }
    await this.#waitUntilServing();
    await this.#until("all servers agree on the membership", async () => {
      const versions = await Promise.all(
        this.ensemble.running.map(async (member) => (await readMembership(member)).version),
      );
      return new Set(versions).size === 1 ? true : undefined;
    });
    this.#checkOutput();
  }

  /** Waits until all running servers serve clients, and returns their current client ports. */
  async #waitUntilServing(): Promise<number[]> {
    return Promise.all(
      this.ensemble.running.map((member) =>
        this.#until(`server ${member.id} serves clients`, async () => {
          if (member.process?.ended === true) throw new InvariantViolation(`server ${member.id} exited unexpectedly`);
          return await servingPort(member);
        }),
      ),
    );
  }

  async #readState(): Promise<EnsembleState> {
    return this.#until("a leader reports the membership", async () => {
      const { running } = this.ensemble;
      const leading = await Promise.all(running.map((member) => isLeader(member).catch(() => false)));
      const leader = running[leading.indexOf(true)];
      return leader && { membership: await readMembership(leader), leaderId: leader.id, servers: running };
    });
  }

  /** Retries `attempt` until it returns a value or the deadline passes. */
  async #until<T>(description: string, attempt: () => Promise<T | undefined>): Promise<T> {
    const deadline = performance.now() + DEADLINE_MS;
    while (performance.now() < deadline) {
      try {
        const result = await attempt();
        if (result !== undefined) return result;
      } catch (error) {
        if (error instanceof InvariantViolation) throw error;
      }
      await delay(RETRY_MS);
    }
    throw new InvariantViolation(`timed out after ${DEADLINE_MS} ms waiting until ${description}`);
  }
}

const connectAt = async (port: number) => ({ port, client: await CheckingClient.connect({ port }) });

/**
 * Connects to whichever of its two client ports the server is using.
 *
 * @throws ConnectionLost
 */
async function connect(member: EnsembleMember): Promise<{ port: number; client: CheckingClient }> {
  const [first = 0, second = 0] = clientPorts(member);
  return connectAt(first).catch(() => connectAt(second));
}

async function servingPort(member: EnsembleMember): Promise<number> {
  const { client, port } = await connect(member);
  client.destroy();
  return port;
}

async function isLeader(member: EnsembleMember): Promise<boolean> {
  return (await fourLetterWord(await servingPort(member), "srvr")).includes("Mode: leader");
}

/** Reads the membership from a server, after a sync. */
export async function readMembership(member: EnsembleMember): Promise<VersionedMembership> {
  const { client } = await connect(member);
  try {
    await client.request(OpCode.sync, PathRequest, { path: "/" });
    return membershipOf(await client.request(OpCode.getData, WatchedPathRequest, { path: CONFIG_PATH, watch: false }));
  } finally {
    client.destroy();
  }
}

export function membershipOf(reply: Reply): VersionedMembership {
  const membership = parseMembership(Buffer.from(decode(GetDataResponse, reply.body).data ?? []).toString());
  if ("problem" in membership) throw new InvariantViolation(`${CONFIG_PATH} is invalid: ${membership.problem}`);
  return membership;
}
