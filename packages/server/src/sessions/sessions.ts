import { invariant } from "@vivarium/core/base";
import type { Session } from "./session.ts";
import type { ResumeAnswer, Resumption, SessionPolicy } from "./session-policy.ts";
import { newSession, type SessionTracker } from "./session-tracker.ts";

/**
 * The sessions of one server: global sessions, which the whole ensemble knows, and with `localSessionsEnabled` local
 * sessions, which only this server knows.
 *
 *   create ─► local ─(upgrade, to create an ephemeral node)─► global
 *               └─ closed or expired ─► removed, without a transaction
 *
 * A session is either local or global, never both. Local sessions survive role changes but not a restart.
 *
 * @see UpgradeableSessionTracker
 */
export class Sessions {
  /** Null if local sessions are disabled. */
  readonly local: SessionTracker | null;
  readonly global: SessionPolicy;
  /** Whether a local session is upgraded to a global one when it creates an ephemeral node. */
  readonly canUpgrade: boolean;

  constructor(options: { local: SessionTracker | null; global: SessionPolicy; canUpgrade: boolean }) {
    this.local = options.local;
    this.global = options.global;
    this.canUpgrade = options.canUpgrade;
  }

  get size(): number {
    return (this.local?.size ?? 0) + this.global.size;
  }

  get(id: bigint): Session | undefined {
    return this.local?.get(id) ?? this.global.get(id);
  }

  *all(): Generator<Session, void, void> {
    if (this.local !== null) yield* this.local.all();
    yield* this.global.all();
  }

  create(timeoutMs: number, nowMs: number): Session {
    return (this.local ?? this.global).create(timeoutMs, nowMs);
  }

  resume(resumption: Resumption, answer: ResumeAnswer): void {
    const isLocal = this.local?.get(resumption.id) !== undefined;
    (isLocal ? this.#locals : this.global).resume(resumption, answer);
  }

  /**
   * Returns this term's record of a session whose connection was held, and restarts its timeout. It does not change the
   * session's owner. The caller checks that a global session still exists.
   *
   * @returns null if the session has ended or is closing
   */
  continue({ id, timeoutMs, isLocal }: Session, nowMs: number): Session | null {
    if (!isLocal && this.global.get(id) === undefined) this.global.take(newSession({ id, timeoutMs, isLocal }), nowMs);
    const session = this.get(id);
    return session !== undefined && this.touch(session, timeoutMs, nowMs) ? session : null;
  }

  touch(session: Session, timeoutMs: number, nowMs: number): boolean {
    return (session.isLocal ? this.#locals : this.global).touch(session, timeoutMs, nowMs);
  }

  keepAlive(session: Session, forMs: number, nowMs: number): void {
    (session.isLocal ? this.#locals : this.global).keepAlive(session, forMs, nowMs);
  }

  expire(nowMs: number, limit: number): Session[] {
    const due = this.local?.expire(nowMs, limit) ?? [];
    return due.length === limit ? due : [...due, ...this.global.expire(nowMs, limit - due.length)];
  }

  remove(id: bigint): void {
    this.local?.remove(id);
    this.global.remove(id);
  }

  /**
   * Makes a local session global. The caller must submit its createSession transaction before the session's next write.
   */
  upgrade(session: Session, nowMs: number): void {
    this.#locals.remove(session.id);
    session.isLocal = false;
    this.global.take(session, nowMs);
  }

  get #locals(): SessionTracker {
    invariant(this.local !== null, "a local session exists only if local sessions are enabled");
    return this.local;
  }
}
