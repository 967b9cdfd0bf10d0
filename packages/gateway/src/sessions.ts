/**
 * Sessions for those who speak HTTP: a client of ZooKeeper that the gateway holds for somebody, with its ephemeral nodes.
 * It ends when its holder has not been heard of for as long as was agreed. Whoever knows its id may use it.
 */
import { randomUUID } from "node:crypto";
import { NoAuthError } from "@vivarium/client";
import type { Timer } from "@vivarium/core/runtime";
import type { Handle } from "@vivarium/recipes";
import type { Account } from "./accounts.ts";
import { FairPool } from "./fair-pool.ts";
import { Problem } from "./problem.ts";

export interface HeldSession {
  readonly id: string;
  readonly account: Account;
  readonly timeoutMs: number;
  /** What it holds, by the paths of the locks. */
  readonly locks: Map<string, Handle>;
}

interface Held extends HeldSession {
  readonly openedMs: number;
  timer: Timer;
  /** Whether a request has run in it. Until then it owns no ephemeral node and no lock. */
  isUsed: boolean;
}

/** A session that has not been used for so long after it was opened yields to a new one. */
const UNUSED_MS = 10_000;

function firstIdle(sessions: readonly Held[]): Held | undefined {
  return sessions.find(({ isUsed, openedMs, account }) => !isUsed && nowMsOf(account) - openedMs >= UNUSED_MS);
}

const nowMsOf = ({ zk }: Account): number => zk.ports.clock.monotonicMs();

export interface SessionLimits {
  readonly maxSessions: number;
  readonly maxSessionsPerClient: number;
}

/** What who names such a session is told. */
export function sessionOver(): Problem {
  const detail = "There is no such session: it has ended, and its ephemeral nodes are gone. Open a new one.";
  return new Problem(410, detail, { members: { code: "SESSIONEXPIRED" } });
}

export class Sessions {
  readonly #maxPerClient: number;
  readonly #pool: FairPool<Held>;
  readonly #held = new Map<string, Held>();

  constructor({ maxSessions, maxSessionsPerClient }: SessionLimits) {
    this.#maxPerClient = maxSessionsPerClient;
    this.#pool = new FairPool(maxSessions);
  }

  /** Waits until ZooKeeper has granted a session. @throws Problem 503; ConnectionLossError */
  async open(client: string, connect: () => Account, timeoutMs: number): Promise<HeldSession> {
    this.#makeSpaceFor(client);
    const account = connect();
    const id = randomUUID();
    const session: Held = {
      id,
      account,
      timeoutMs,
      locks: new Map(),
      openedMs: nowMsOf(account),
      isUsed: false,
      timer: this.#endLater(id, account, timeoutMs),
    };
    this.#held.set(id, session);
    this.#pool.add(client, session);
    try {
      await account.zk.connected();
      // A server that requires authentication grants a session to any client, and refuses only its first request.
      await account.zk.exists("/").catch((error: unknown) => {
        if (!(error instanceof NoAuthError)) throw error;
      });
    } catch (error) {
      void this.close(id);
      throw error;
    }
    return session;
  }

  /** A session that has been used is never evicted: it may hold locks. */
  #makeSpaceFor(client: string): void {
    const own = this.#pool.entriesOf(client);
    const hasItsShare = own.length >= this.#maxPerClient;
    if (!hasItsShare && !this.#pool.isFull) return;
    const victim = hasItsShare ? firstIdle(own) : this.#pool.evictFor(client, { idle: firstIdle });
    if (victim !== undefined) return void this.close(victim.id);
    const detail = hasItsShare
      ? `Your address has ${own.length} sessions open (gateway.maxSessionsPerClient). Close one, or raise the limit.`
      : "Too many sessions are open (gateway.maxSessions). Try again later.";
    throw new Problem(503, detail, { headers: { "retry-after": "10" } });
  }

  /** Finds a session in order to run a request in it. */
  use(id: string): HeldSession | undefined {
    const session = this.find(id) as Held | undefined;
    if (session !== undefined) session.isUsed = true;
    return session;
  }

  #endLater(id: string, { zk }: Account, timeoutMs: number): Timer {
    return zk.ports.clock.setTimer(timeoutMs, () => void this.close(id), { background: true });
  }

  /** Undefined when there is none, or ZooKeeper has ended it. */
  find(id: string): HeldSession | undefined {
    const session = this.#held.get(id);
    if (session === undefined) return undefined;
    const { state } = session.account.zk;
    if (state !== "expired" && state !== "closed" && state !== "authFailed") return session;
    void this.close(id);
    return undefined;
  }

  /** Its holder lives: the time begins anew. False when there is none. */
  heartbeat(id: string): boolean {
    const session = this.find(id) as Held | undefined;
    if (session === undefined) return false;
    session.timer.cancel();
    session.timer = this.#endLater(id, session.account, session.timeoutMs);
    return true;
  }

  /** Its ephemeral nodes are gone when this resolves. False when there was none. */
  async close(id: string): Promise<boolean> {
    const session = this.#held.get(id);
    if (session === undefined) return false;
    this.#held.delete(id);
    this.#pool.delete(session);
    session.timer.cancel();
    await session.account.zk.close();
    return true;
  }

  async closeAll(): Promise<void> {
    await Promise.all([...this.#held.keys()].map((id) => this.close(id)));
  }
}
