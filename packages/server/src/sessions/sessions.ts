/**
 * The sessions of one server: those that the whole ensemble knows, as the server's role sees them, and, where
 * `localSessionsEnabled` is on, those that this server alone knows.
 *
 *   create ─► local ─(its client wants an ephemeral node: upgrade)─► global
 *               └─ closed, or silent for its timeout ─► gone, and nobody else ever heard of it
 *
 * A session is in one of the two, never in both. Local ones live as long as this process, whatever role it has meanwhile.
 * @see UpgradeableSessionTracker
 */
import { invariant } from "@vivarium/core/base";
import type { Session } from "./session.ts";
import type { Resumed, Resumption, SessionPolicy } from "./session-policy.ts";
import type { SessionTracker } from "./session-tracker.ts";

export class Sessions {
  /** Null where there are no local sessions. */
  readonly local: SessionTracker | null;
  readonly global: SessionPolicy;
  /** Whether a local session becomes a global one when its client needs that. */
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

  resume(asked: Resumption, answer: (session: Resumed) => void): void {
    const isLocal = this.local?.get(asked.id) !== undefined;
    (isLocal ? this.#locals : this.global).resume(asked, answer);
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

  /** From now on the session is a global one. The transaction that tells the others must be on its way before its next write. */
  upgrade(session: Session, nowMs: number): void {
    this.#locals.remove(session.id);
    session.isLocal = false;
    this.global.take(session, nowMs);
  }

  get #locals(): SessionTracker {
    invariant(this.local !== null, "a session is local where there are local sessions");
    return this.local;
  }
}
