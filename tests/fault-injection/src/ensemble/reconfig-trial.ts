import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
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
import { Caller, ConnectionLost } from "../caller.ts";
import { verifyLogs } from "../crash/files-alone.ts";
import { BrokenPromise } from "../crash/reconcile.ts";
import { fourLetterWord } from "../four-letter-word.ts";
import { type ChangingMember, ChangingMembers, clientPorts } from "./changing-members.ts";
import { EnsembleLoad } from "./ensemble-load.ts";
import type { EnsembleCrashOptions } from "./ensemble-trial.ts";
import { type Change, dispensableIn, drawChange, NO_CHANGE, type Situation } from "./member-changes.ts";

export interface ReconfigCrashReport {
  rounds: number;
  acknowledged: number;
  inDoubt: number;
  carriedOut: number;
  znodes: number;
  /** Number of full-speed writes acknowledged during the changes. They are not included in `acknowledged`. */
  floodWrites: number;
  /** How often each kind of change was requested. */
  readonly changes: Record<string, number>;
  /** How often each outcome occurred. */
  readonly outcomes: Record<Outcome, number>;
  /** How often one server was killed, and how often all were. */
  readonly kills: { one: number; all: number };
  /** From the last write acknowledged before a kill to the first one after it, in milliseconds. */
  readonly gapsMs: number[];
}

type Outcome = "acknowledged" | "refused" | "in doubt";

/** The time allowed for recovery. It is sized for a heavily loaded machine; an idle one needs a second or two. */
const DEADLINE_MS = 120_000;
const RETRY_MS = 10;
/** The possible upper bounds for the delay between requesting a change and the kill. */
const MOMENTS_MS = [5, 30, 100, 400];
/** Number of full-speed writes before each change. It is several times the size of the in-memory committed log. */
const FLOOD_HEAD_START = 2000;
const ALL_SHARE = 5;
const REFUSALS: readonly number[] = [ErrorCode.NEWCONFIGNOQUORUM, ErrorCode.RECONFIGINPROGRESS];
const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * The reconfiguration crash test. In each round, a client requests a membership change under load, and one or all
 * servers are killed with SIGKILL at a random point. After they restart, all servers must serve clients again and agree
 * on the membership, which must be the new one if the change was acknowledged.
 *
 * An additional client writes at full speed from before each change until the kill. At the end, each server's files
 * must recover the acknowledged history in standalone mode.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export async function reconfigCrashTrial(
  options: Omit<EnsembleCrashOptions, "onRound"> & { onRound?: (report: ReconfigCrashReport) => void },
): Promise<ReconfigCrashReport> {
  const home = mkdtempSync(join(tmpdir(), "vivarium-reconfig-crash-"));
  const trial = new ReconfigTrial(new SeededRandom(options.seed), await ChangingMembers.create(home));
  try {
    await trial.run(options);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const where = `seed ${options.seed}, round ${trial.report.rounds + 1}: ${trial.story}, data in ${home}`;
    throw new BrokenPromise(`${error.message}\n${where}\nlast words\n${trial.members.lastWords}`, { cause: error });
  } finally {
    await trial.end();
  }
  rmSync(home, { recursive: true, force: true });
  return trial.report;
}

class ReconfigTrial {
  readonly members: ChangingMembers;
  readonly #random: SeededRandom;
  readonly #load: EnsembleLoad;
  /** Describes the latest round, for failure messages. */
  story = "startup";
  readonly report: ReconfigCrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    carriedOut: 0,
    znodes: 0,
    floodWrites: 0,
    changes: {},
    outcomes: { acknowledged: 0, refused: 0, "in doubt": 0 },
    kills: { one: 0, all: 0 },
    gapsMs: [],
  };

  constructor(random: SeededRandom, members: ChangingMembers) {
    this.#random = random;
    this.members = members;
    this.#load = new EnsembleLoad(() => members.clientPorts);
  }

  async run({ rounds, secondsPerRound, onRound }: Parameters<typeof reconfigCrashTrial>[0]): Promise<void> {
    for (const member of this.members.all) this.#start(member);
    await this.#allServe();
    await this.#load.prepare(this.#random);
    const changing = async (): Promise<void> => {
      while (this.report.rounds < rounds) {
        await delay(this.#random.int(secondsPerRound * 1000));
        await this.#round();
        this.report.rounds++;
        Object.assign(this.report, this.#load.counts);
        onRound?.(this.report);
      }
      await this.#load.rest();
    };
    await Promise.all([changing(), this.#load.run()]);
    const ports = await this.#allServe();
    const servers = this.members.running.map((member, index) => ({ ...member, port: ports[index] ?? 0 }));
    this.report.znodes = await this.#load.finish(servers);
  }

  async end(): Promise<void> {
    this.#load.end();
    await Promise.all(this.members.all.map((member) => this.members.kill(member)));
  }

  #start(member: ChangingMember): void {
    const snapCount = [60, 1000, 100_000][this.#random.int(3)] ?? 0;
    this.members.start(member, { snapCount, preAllocSize: 64 });
  }

  async #round(): Promise<void> {
    const random = this.#random;
    const situation = await this.#situation();
    const change = drawChange(situation, random);
    const { running } = this.members;
    const isAll = random.int(ALL_SHARE) === 0;
    const victims = isAll ? running : [this.#victim(situation, change)];
    const momentMs = random.int(MOMENTS_MS[random.int(MOMENTS_MS.length)] ?? 0);
    const names = isAll ? "all" : victims.map(({ id }) => `server ${id}`).join();
    this.story = `${change.kind} server ${change.id}, led by ${situation.leaderId}, ${names} killed after ${momentMs} ms`;
    const flood = await this.#beginFlood(situation);
    const answer = this.#ask(change, running[random.int(running.length)] as ChangingMember);
    // Prevent an unhandled rejection. The promise is awaited at the end of the round.
    answer.catch(() => {});
    await delay(momentMs);
    const beforeMs = this.#load.lastMs;
    this.#checkOutput();
    await Promise.all(victims.map((victim) => this.members.kill(victim)));
    await flood.end();
    const written = this.#load.next(this.story);
    written.catch(() => {});
    await delay(random.int(300));
    for (const victim of victims) this.#start(victim);
    this.report.gapsMs.push((await written) - beforeMs);
    this.report.kills[isAll ? "all" : "one"]++;
    this.report.changes[change.kind] = (this.report.changes[change.kind] ?? 0) + 1;
    await this.#settle(situation.membership, await answer);
  }

  /**
   * Sends a no-op reconfig and starts the full-speed writes behind it. The kill often interrupts the round's real
   * change, so this ensures that every round completes one reconfig under load. One server that the quorum does not
   * need, possibly the leader, is prevented from persisting the reconfig until the first writes have committed.
   */
  async #beginFlood(situation: Situation): Promise<{ end(): Promise<void> }> {
    const { flood } = this.#load;
    const leader = this.members.of(situation.leaderId);
    const { client } = await this.#until("the leader accepts a session", () => connect(leader));
    const dispensable = dispensableIn(situation);
    const slow = dispensable[this.#random.int(Math.max(1, dispensable.length))];
    const endStall = slow && this.members.stall(slow);
    let isOver = false;
    const reconfig = client.request(OpCode.reconfig, ReconfigRequest, NO_CHANGE).then(
      ({ err }) => err,
      // The flood uses the same connection and reports the failure.
      () => ErrorCode.OK,
    );
    const writing = flood.write(client, () => isOver);
    // If the flood fails, `end` rethrows the error.
    void Promise.allSettled([writing]).then(() => {
      isOver = true;
    });
    const enough = flood.acknowledged + FLOOD_HEAD_START;
    while (!isOver && flood.acknowledged < enough) await delay(RETRY_MS);
    endStall?.();
    const err = await reconfig;
    if (err !== ErrorCode.OK && !REFUSALS.includes(err)) throw new BrokenPromise(`reconfig failed with error ${err}`);
    return {
      end: async () => {
        isOver = true;
        client.destroy();
        await writing;
        this.report.floodWrites = flood.acknowledged;
      },
    };
  }

  /** @throws InvariantViolation if a running server has logged an error. */
  #checkOutput(): void {
    for (const { id, process } of this.members.all) {
      const complaint = / ERROR .*/.exec(process?.output ?? "");
      if (complaint !== null) throw new BrokenPromise(`server ${id} logged an error: ${complaint[0]}`);
    }
  }

  /** Picks the server to kill: the leader, the server affected by the change, or a random one. */
  #victim({ leaderId }: Situation, { id }: Change): ChangingMember {
    const { running } = this.members;
    const anybody = running[this.#random.int(running.length)] as ChangingMember;
    return [this.members.of(leaderId), this.members.of(id), anybody][this.#random.int(3)] ?? anybody;
  }

  /**
   * Requests the change. Returns the acknowledged config version, or null if the change was rejected or is in doubt.
   */
  async #ask({ request }: Change, server: ChangingMember): Promise<number | null> {
    const { outcomes } = this.report;
    let client: Caller | undefined;
    try {
      ({ client } = await connect(server));
      const reply = await client.request(OpCode.reconfig, ReconfigRequest, request);
      if (reply.err === ErrorCode.OK) {
        outcomes.acknowledged++;
        return membershipOf(reply).version;
      }
      if (!REFUSALS.includes(reply.err)) throw new BrokenPromise(`reconfig failed with error ${reply.err}`);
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
  async #settle(before: VersionedMembership, acknowledged: number | null): Promise<void> {
    const { membership } = await this.#situation();
    if (membership.version < Math.max(before.version, acknowledged ?? 0)) {
      throw new BrokenPromise(`the membership was rolled back to version ${membership.version.toString(16)}`);
    }
    const isMember = (id: number, { members }: VersionedMembership) => members.some((member) => member.id === id);
    for (const member of this.members.all) {
      if (!isMember(member.id, before) || isMember(member.id, membership)) continue;
      this.#checkOutput();
      await this.members.kill(member);
      await verifyLogs(`server ${member.id}`, member.dataDir);
      this.members.empty(member, membership.members);
      this.#start(member);
    }
    await this.#allServe();
    await this.#until("all servers agree on the membership", async () => {
      const versions = await Promise.all(this.members.running.map(async (member) => (await read(member)).version));
      return new Set(versions).size === 1 ? true : undefined;
    });
    this.#checkOutput();
  }

  /** Waits until all running servers serve clients, and returns their current client ports. */
  async #allServe(): Promise<number[]> {
    return Promise.all(
      this.members.running.map((member) =>
        this.#until(`server ${member.id} serves clients`, async () => {
          if (member.process?.ended === true) throw new BrokenPromise(`server ${member.id} exited unexpectedly`);
          return await reachedAt(member);
        }),
      ),
    );
  }

  async #situation(): Promise<Situation> {
    return this.#until("a leader reports the membership", async () => {
      const { running } = this.members;
      const leading = await Promise.all(running.map((member) => leads(member).catch(() => false)));
      const leader = running[leading.indexOf(true)];
      return leader && { membership: await read(leader), leaderId: leader.id, servers: running };
    });
  }

  /** Retries `attempt` until it returns a value or the deadline passes. */
  async #until<T>(what: string, tried: () => Promise<T | undefined>): Promise<T> {
    const deadline = performance.now() + DEADLINE_MS;
    while (performance.now() < deadline) {
      try {
        const found = await tried();
        if (found !== undefined) return found;
      } catch (error) {
        if (error instanceof BrokenPromise) throw error;
      }
      await delay(RETRY_MS);
    }
    throw new BrokenPromise(`timed out after ${DEADLINE_MS} ms waiting until ${what}`);
  }
}

const connectAt = async (port: number) => ({ port, client: await Caller.connect({ port }) });

/**
 * Connects to whichever of its two client ports the server is using.
 *
 * @throws ConnectionLost
 */
async function connect(member: ChangingMember): Promise<{ port: number; client: Caller }> {
  const [first = 0, second = 0] = clientPorts(member);
  return connectAt(first).catch(() => connectAt(second));
}

async function reachedAt(member: ChangingMember): Promise<number> {
  const { client, port } = await connect(member);
  client.destroy();
  return port;
}

async function leads(member: ChangingMember): Promise<boolean> {
  return (await fourLetterWord(await reachedAt(member), "srvr")).includes("Mode: leader");
}

/** Reads the membership from a server, after a sync. */
async function read(member: ChangingMember): Promise<VersionedMembership> {
  const { client } = await connect(member);
  try {
    await client.request(OpCode.sync, PathRequest, { path: "/" });
    return membershipOf(await client.request(OpCode.getData, WatchedPathRequest, { path: CONFIG_PATH, watch: false }));
  } finally {
    client.destroy();
  }
}

function membershipOf(reply: Reply): VersionedMembership {
  const membership = parseMembership(Buffer.from(decode(GetDataResponse, reply.body).data ?? []).toString());
  if ("problem" in membership) throw new BrokenPromise(`${CONFIG_PATH} is invalid: ${membership.problem}`);
  return membership;
}
