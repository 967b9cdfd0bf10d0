/**
 * Sessions on a follower or an observer. The leader alone knows which live and ends those that are silent; this server
 * knows the sessions that its own clients have had, and tells the leader, in the answers to its pings, which of them have
 * shown life. @see LearnerSessionTracker
 */
import {
  newSession,
  type Resumed,
  type Resumption,
  type Session,
  type SessionIds,
  type SessionPolicy,
} from "../service/index.ts";

export interface LearnerSessionsOptions {
  readonly ids: SessionIds;
  /** Asks the leader whether a session lives; `revalidated` follows. */
  askLeader(sessionId: bigint, timeoutMs: number): void;
}

type Answer = (isAlive: boolean) => void;

export class LearnerSessions implements SessionPolicy {
  readonly #options: LearnerSessionsOptions;
  readonly #sessions = new Map<bigint, Session>();
  /** Touched since the leader was last told, with their timeouts. */
  readonly #touches = new Map<bigint, number>();
  /** Who waits for the leader's answers about a session, in the order in which it was asked. */
  readonly #questions = new Map<bigint, { readonly timeoutMs: number; readonly answers: Answer[] }>();

  constructor(options: LearnerSessionsOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#sessions.size;
  }

  get(id: bigint): Session | undefined {
    return this.#sessions.get(id);
  }

  all(): IterableIterator<Session> {
    return this.#sessions.values();
  }

  expirySets(): null {
    return null;
  }

  create(timeoutMs: number): Session {
    return this.#add(this.#options.ids.next(), timeoutMs);
  }

  #add(id: bigint, timeoutMs: number): Session {
    const session = this.#sessions.get(id) ?? newSession({ id, timeoutMs, isLocal: false });
    this.#sessions.set(id, session);
    this.touch(session, timeoutMs);
    return session;
  }

  resume({ id, timeoutMs }: Resumption, answer: (session: Resumed) => void): void {
    this.ask(id, timeoutMs, (isAlive) => answer(isAlive ? this.#add(id, timeoutMs) : "expired"));
  }

  /** Whether a session lives: one that comes here, or to an observer that this server serves. */
  ask(id: bigint, timeoutMs: number, answer: Answer): void {
    const answers = this.#questions.get(id)?.answers ?? [];
    answers.push(answer);
    this.#questions.set(id, { timeoutMs, answers });
    this.#options.askLeader(id, timeoutMs);
  }

  /** The leader's answer to the first question about this session that is still open. */
  revalidated(id: bigint, isAlive: boolean): void {
    const answers = this.#questions.get(id)?.answers;
    const answer = answers?.shift();
    if (answers?.length === 0) this.#questions.delete(id);
    answer?.(isAlive);
  }

  touch(session: Session, timeoutMs: number): boolean {
    session.timeoutMs = timeoutMs;
    this.touched(session.id, timeoutMs);
    return true;
  }

  /** The protocol has no way to ask the leader for less than a whole timeout. */
  keepAlive(session: Session): void {
    this.touched(session.id, session.timeoutMs);
  }

  /** The leader is to hear of it, whoever's client it is. */
  touched(id: bigint, timeoutMs: number): void {
    this.#touches.set(id, timeoutMs);
  }

  /** Other servers' sessions are none of this one's business before they come here. */
  track(id: bigint, timeoutMs: number): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) this.touch(session, timeoutMs);
  }

  take(session: Session): void {
    this.#sessions.set(session.id, session);
    this.touch(session, session.timeoutMs);
  }

  remove(id: bigint): void {
    this.#sessions.delete(id);
  }

  expire(): Session[] {
    return [];
  }

  /**
   * The sessions touched since the last call, and those that wait for the leader's answer: their clients cannot ping
   * before it comes, and it may be queued behind large transactions.
   */
  takeTouches(): { sessionId: bigint; timeOut: number }[] {
    for (const [id, { timeoutMs }] of this.#questions) this.touched(id, timeoutMs);
    const touches = Array.from(this.#touches, ([sessionId, timeOut]) => ({ sessionId, timeOut }));
    this.#touches.clear();
    return touches;
  }
}
