import { randomUUID } from "node:crypto";
import { FairPool, type Timer } from "@vivarium/core/runtime";
import type { LockHandle } from "@vivarium/recipes";
import { type Account, checkAdmitted } from "./accounts.ts";
import { Problem } from "./problem.ts";

/**
 * A ZooKeeper session that the gateway holds for an HTTP client. It is closed after `timeoutMs` without a heartbeat.
 * Its ID is a bearer secret.
 */
export interface GatewaySession {
  readonly id: string;
  readonly account: Account;
  readonly timeoutMs: number;
  /** The locks that the session holds, by path. */
  readonly locks: Map<string, LockHandle>;
}

interface SessionEntry extends GatewaySession {
  readonly openedMs: number;
  timer: Timer;
  /** Whether a request has run in the session. Until then, the session owns no ephemeral node and no lock. */
  isUsed: boolean;
}

/** A session that is still unused this long after it was opened can be evicted. */
const UNUSED_MS = 10_000;

function isIdle({ isUsed, openedMs, account }: SessionEntry): boolean {
  return !isUsed && nowMsOf(account) - openedMs >= UNUSED_MS;
}

const nowMsOf = ({ zk }: Account): number => zk.environment.clock.monotonicMs();

export interface SessionLimits {
  readonly maxSessions: number;
  readonly maxSessionsPerClient: number;
}

/** The error for a request that names an unknown or expired session. */
export function sessionExpired(): Problem {
  const detail =
    "The session does not exist. If it has expired, its ephemeral nodes have been deleted. Open a new session.";
  return new Problem(410, detail, { members: { code: "SESSIONEXPIRED" } });
}

export class GatewaySessions {
  readonly #maxPerClient: number;
  readonly #maxSessions: number;
  readonly #pool = new FairPool<SessionEntry>();
  readonly #sessionsById = new Map<string, SessionEntry>();

  constructor({ maxSessions, maxSessionsPerClient }: SessionLimits) {
    this.#maxPerClient = maxSessionsPerClient;
    this.#maxSessions = maxSessions;
  }

  /**
   * Opens a session for `client`, and waits until ZooKeeper has granted it.
   * @throws Problem 503 if a session limit is reached; ConnectionLossError
   */
  async open(client: string, connect: () => Account, timeoutMs: number): Promise<GatewaySession> {
    this.#makeSpaceFor(client);
    const account = connect();
    const id = randomUUID();
    const session: SessionEntry = {
      id,
      account,
      timeoutMs,
      locks: new Map(),
      openedMs: nowMsOf(account),
      isUsed: false,
      timer: this.#scheduleExpiry(id, account, timeoutMs),
    };
    this.#sessionsById.set(id, session);
    this.#pool.add(session, client);
    try {
      await account.zk.connected();
      await checkAdmitted(account.zk);
    } catch (error) {
      void this.close(id);
      throw error;
    }
    return session;
  }

  /**
   * Evicts an unused session if a limit is reached, and throws Problem 503 if there is none. A session that has been
   * used is never evicted, because it may hold locks.
   */
  #makeSpaceFor(client: string): void {
    const clientSessions = this.#pool.entriesOf(client);
    const isAtClientLimit = clientSessions.length >= this.#maxPerClient;
    if (!isAtClientLimit && this.#pool.size < this.#maxSessions) return;
    const victim = isAtClientLimit
      ? clientSessions.find(isIdle)
      : this.#pool.evictFor(client, { isIdle, surplus: () => undefined });
    if (victim !== undefined) return void this.close(victim.id);
    const detail = isAtClientLimit
      ? `Your address has ${clientSessions.length} sessions open, which is the limit. Close or reuse one.`
      : "Too many sessions are open. Try again later.";
    throw new Problem(503, detail, { headers: { "retry-after": "10" } });
  }

  /** Finds a session in order to run a request in it. */
  use(id: string): GatewaySession | undefined {
    const session = this.find(id) as SessionEntry | undefined;
    if (session !== undefined) session.isUsed = true;
    return session;
  }

  #scheduleExpiry(id: string, { zk }: Account, timeoutMs: number): Timer {
    return zk.environment.clock.setTimer(timeoutMs, () => void this.close(id), { background: true });
  }

  /** Looks up a session by ID. Returns undefined if it is unknown, expired or closed. */
  find(id: string): GatewaySession | undefined {
    const session = this.#sessionsById.get(id);
    if (session === undefined) return undefined;
    const { state } = session.account.zk;
    if (state !== "expired" && state !== "closed" && state !== "authFailed") return session;
    void this.close(id);
    return undefined;
  }

  /** Restarts the session's timeout. Returns false if the session does not exist. */
  heartbeat(id: string): boolean {
    const session = this.find(id) as SessionEntry | undefined;
    if (session === undefined) return false;
    session.timer.cancel();
    session.timer = this.#scheduleExpiry(id, session.account, session.timeoutMs);
    return true;
  }

  /** Closes a session. Its ephemeral nodes have been deleted when this resolves. Returns false if it did not exist. */
  async close(id: string): Promise<boolean> {
    const session = this.#sessionsById.get(id);
    if (session === undefined) return false;
    this.#sessionsById.delete(id);
    this.#pool.delete(session);
    session.timer.cancel();
    await session.account.zk.close();
    return true;
  }

  async closeAll(): Promise<void> {
    await Promise.all([...this.#sessionsById.keys()].map((id) => this.close(id)));
  }
}
