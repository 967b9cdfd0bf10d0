/**
 * For how long nobody can write while the members of an ensemble change: a follower leaves, it comes back, and another server
 * leads. A writer at each of three servers writes all the time; one that loses its connection goes on with its session at the next.
 */
import { setTimeout as wait } from "node:timers/promises";
import type { Reader, Writer } from "@vivarium/core/jute";
import {
  ErrorCode,
  GetDataResponse,
  OpCode,
  ReconfigRequest,
  SetDataRequest,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import { dataOf, LoadSession, milliseconds, ServerError } from "../../../../packages/cli/dist/load-generator/index.js";
import type { RunningServer } from "../contender.ts";
import { oneTurn, type Part } from "../part.ts";
import { HOST, modeOf, network } from "../server-view.ts";

/** Of each change. */
const ROUNDS = 7;
/** Between two writes of one writer: as many as can be would show how fast the disk is. */
const PAUSE_MS = 1;
const QUIET_MS = 500;
const RETRY_MS = 5;
const PATIENCE_MS = 60_000;
/** A request that was taken needs no repetition, but the answer may be lost. */
const ASK_AGAIN_MS = 2000;
const LOOK_MS = 20;
const PASSING: readonly number[] = [ErrorCode.NEWCONFIGNOQUORUM, ErrorCode.RECONFIGINPROGRESS];

const settings = { reconfigEnabled: true, standaloneEnabled: false, skipACL: "yes" };

/** All of them together: what counts is when anybody's last write was acknowledged. */
class Writers {
  readonly #stopping = new AbortController();
  readonly #ended: Promise<unknown>;
  #lastMs = performance.now();
  #gapMs = 0;

  constructor(servers: readonly RunningServer[]) {
    this.#ended = Promise.all(servers.map((_, first) => this.#write(servers, first)));
  }

  /** The longest time without a write since this was last asked. */
  takeGap(): number {
    const gapMs = this.#gapMs;
    this.#gapMs = 0;
    return gapMs;
  }

  async #write(servers: readonly RunningServer[], first: number): Promise<void> {
    const data = dataOf(100);
    let session: LoadSession | undefined;
    for (let at = first; !this.#stopping.signal.aborted; at++) {
      const address = { host: HOST, port: servers[at % servers.length]?.port ?? 0 };
      try {
        const resume = session && { resume: { id: session.id, password: session.password } };
        session = await LoadSession.open(network, address, resume);
        while (!this.#stopping.signal.aborted) {
          await session.call(OpCode.setData, (writer) =>
            SetDataRequest.write(writer, { path: "/", data, version: -1 }),
          );
          this.#acknowledged();
          await wait(PAUSE_MS);
        }
        await session.close();
      } catch {
        await wait(RETRY_MS);
      }
    }
  }

  #acknowledged(): void {
    const nowMs = performance.now();
    this.#gapMs = Math.max(this.#gapMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  stop(): Promise<unknown> {
    this.#stopping.abort();
    return this.#ended;
  }
}

/** The members as operators see them. A server's id is its place among those given, from 1 on. */
class Members {
  readonly #servers: readonly RunningServer[];

  constructor(servers: readonly RunningServer[]) {
    this.#servers = servers;
  }

  /** 0 while nobody leads. */
  async leader(): Promise<number> {
    return (await Promise.all(this.#servers.map(({ port }) => modeOf(port)))).indexOf("leader") + 1;
  }

  /** The lines of those that vote, by id. */
  async voters(): Promise<Map<number, string>> {
    const reader = await this.#ask(OpCode.getData, (writer) => {
      WatchedPathRequest.write(writer, { path: "/zookeeper/config", watch: false });
    });
    const text = Buffer.from(GetDataResponse.read(reader).data ?? []).toString();
    const found = text.matchAll(/^server\.(\d+)=([^;\s]*participant)/gm);
    const portOf = (id: string) => this.#servers[Number(id) - 1]?.port;
    return new Map(
      Array.from(found, ([, id = "", line]) => [Number(id), `server.${id}=${line};${HOST}:${portOf(id)}`]),
    );
  }

  /** Asks until it is so: while one change is under way the next one is refused. @throws ServerError */
  async change(request: { joining?: string; leaving?: string }, isSo: () => Promise<boolean>): Promise<void> {
    const { joining: joiningServers = null, leaving: leavingServers = null } = request;
    const whole = { joiningServers, leavingServers, newMembers: null, curConfigId: -1 };
    for (const deadlineMs = performance.now() + PATIENCE_MS; performance.now() < deadlineMs; ) {
      try {
        await this.#ask(OpCode.reconfig, (writer) => ReconfigRequest.write(writer, whole));
      } catch (error) {
        if (error instanceof ServerError && !PASSING.includes(error.code)) throw error;
      }
      for (let waitedMs = 0; waitedMs < ASK_AGAIN_MS; waitedMs += LOOK_MS) {
        if (await isSo().catch(() => false)) return;
        await wait(LOOK_MS);
      }
    }
    throw new Error(`the members did not change within ${PATIENCE_MS} ms`);
  }

  /** By somebody who has just come, and goes. */
  async #ask(type: number, write: (writer: Writer) => void): Promise<Reader> {
    const leader = this.#servers[(await this.leader()) - 1];
    if (leader === undefined) throw new Error("nobody leads");
    const address = { host: HOST, port: leader.port };
    const session = await LoadSession.open(network, address);
    return session.call(type, write).finally(() => session.drop());
  }
}

/** Whoever leads hands over to another. Apache's leaders know no such request, and have to lose their vote for it. */
async function handOver(members: Members, from: number, to: number): Promise<void> {
  const isAnother = async () => ![0, from].includes(await members.leader());
  try {
    await members.change({ joining: `leader=${to}` }, isAnother);
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    const line = (await members.voters()).get(from)?.replace(":participant", ":observer");
    await members.change({ joining: line ?? "" }, isAnother);
  }
}

export const changes: Part = {
  name: "changes",
  about: "three servers: the longest time without a write while one leaves, joins, and another leads",
  roles: ["ours", "theirs"],
  turns: oneTurn,
  async run({ contender, record, doing }) {
    doing("starting three servers");
    const { servers, end } = await contender.startEnsemble(settings);
    const members = new Members(servers);
    const writers = new Writers(servers);
    const measure = async (key: string, title: string, change: () => Promise<void>) => {
      doing(title);
      await wait(QUIET_MS);
      writers.takeGap();
      await change();
      await wait(QUIET_MS);
      record(milliseconds(`changes.${key}`, `longest time without a write: ${title}`, writers.takeGap()));
    };
    try {
      for (let round = 0; round < ROUNDS; round++) {
        const all = await members.voters();
        const leader = await members.leader();
        const other = (leader % servers.length) + 1;
        const votes = async (id: number) => (await members.voters()).has(id);
        await measure("remove", "a server leaves", () =>
          members.change({ leaving: `${other}` }, async () => !(await votes(other))),
        );
        await measure("add", "a server joins", () =>
          members.change({ joining: all.get(other) ?? "" }, () => votes(other)),
        );
        await measure("handOver", "another leads", () => handOver(members, leader, other));
        if (!(await votes(leader))) await members.change({ joining: all.get(leader) ?? "" }, () => votes(leader));
      }
    } finally {
      await writers.stop();
      await end();
    }
  },
};
