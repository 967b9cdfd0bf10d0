/**
 * What the holder of anything has: a lock, a lease, leadership. It knows that it is lost before anybody else can have it,
 * as far as one process can know that; and what is written through `guard` cannot be written once it is lost, which needs
 * no clock at all.
 *
 *   held ─► released
 *     └──► lost: `signal` fires    the connection or the session is gone, or somebody deleted the node
 */
import { type CallOptions, NoNodeError, type SessionEvent, type Transaction, type ZooKeeper } from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";
import { type LossReason, NotHeldError } from "./errors.ts";
import { guarded } from "./guarded.ts";
import type { Line, Place } from "./line.ts";
import { asksToRelease } from "./revocation.ts";
import { traceTurn } from "./turn-trace.ts";

export interface HandleOptions {
  /**
   * When to stop while the connection is gone: `"suspicion"` at once, or `"loss"` shortly before the session may be over
   * by this process's own clock (a tenth of its timeout). Default "loss".
   */
  stopAt?: "suspicion" | "loss" | undefined;
}

/** So much of the session's timeout is left to the holder to stop. */
const MARGIN = 0.1;

/** For those who want to be told. */
interface News {
  readonly lost: AbortController;
  /** Aborted when somebody asks for it. */
  readonly wanted: AbortController;
}

/** One node that is held, by one or more handles. */
class Holding {
  readonly line: Line;
  readonly place: Place;
  handles = 0;
  /** Why it is not held any more. */
  lost: NotHeldError | undefined;
  readonly options: HandleOptions;
  readonly #stopListening: () => void;
  #timer: { cancel(): void } | undefined;
  readonly #sinceMs: number;
  #isOver = false;
  #news: News | undefined;

  constructor(line: Line, place: Place, options: HandleOptions) {
    this.#sinceMs = line.zk.ports.clock.monotonicMs();
    this.line = line;
    this.place = place;
    this.options = options;
    this.#stopListening = line.zk.onSessionEvent((event) => this.#onSession(event));
  }

  /**
   * Somebody wants to be told: from now on the node is watched, for being deleted or asked for. A lock that is held for a
   * moment and only used to guard a write does without.
   */
  observe(): News {
    if (this.#news === undefined) {
      this.#news = { lost: new AbortController(), wanted: new AbortController() };
      if (this.lost !== undefined) this.#news.lost.abort(this.lost);
      else if (!this.#isOver) this.#watch();
    }
    return this.#news;
  }

  /** Whether others cannot have it, by all that is known now: also right after the process was stopped. */
  get isCertain(): boolean {
    const { zk } = this.line;
    return isCertain(zk, this.place) && this.lost === undefined;
  }

  #onSession(event: SessionEvent): void {
    switch (event.type) {
      case "suspended":
        if (this.options.stopAt === "suspicion") this.lose("suspended");
        else this.#loseIn(event.remainingMs - MARGIN * this.line.zk.sessionTimeoutMs);
        break;
      case "connected":
        this.#timer?.cancel();
        if (!event.resumed) this.lose("session");
        break;
      // A server without a quorum answers pings, but cannot keep a session alive.
      case "readOnly":
      case "maybeExpired":
      case "expired":
      case "authFailed":
      case "closed":
        this.lose("session");
        break;
      default:
    }
  }

  #loseIn(ms: number): void {
    this.#timer?.cancel();
    if (ms <= 0) this.lose("session");
    else this.#timer = this.line.zk.ports.clock.setTimer(ms, () => this.lose("session"), { background: true });
  }

  /** One function for all reads, so that a second watch beside the first is none. */
  readonly #onNews = (): void => {
    if (this.handles > 0) this.#watch();
  };

  #watch(): void {
    const { zk } = this.line;
    persist(() => zk.getData(this.place.path, { watch: this.#onNews, ...FOREVER })).then(
      ({ data }) => {
        if (asksToRelease(data)) this.#news?.wanted.abort();
      },
      (error) => {
        if (error instanceof NoNodeError && this.handles > 0) this.lose("deleted");
      },
    );
  }

  /** Lets go of a handle while a write is to end the node, so that its end is no loss; if the write fails, all is as before. */
  async endIn<T>(write: () => Promise<T>): Promise<T> {
    this.handles--;
    try {
      const written = await write();
      this.end();
      return written;
    } catch (error) {
      this.handles++;
      // What others did to the node meanwhile was not heard.
      if (this.#news !== undefined && !this.#isOver) this.#watch();
      throw error;
    }
  }

  lose(reason: LossReason): void {
    this.lost ??= new NotHeldError(this.place.path, reason);
    this.end("lost", this.lost);
    this.#news?.lost.abort(this.lost);
  }

  /** Only the first end counts: what is lost may be released after that. */
  end(event: "released" | "lost" = "released", error?: NotHeldError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#stopListening();
    const { line, place } = this;
    traceTurn(event, { line, kind: place.kind, node: place.path, sinceMs: this.#sinceMs, error });
  }
}

function isCertain({ state, session, sessionRemainingMs }: ZooKeeper, { sessionId }: Place): boolean {
  return (state === "connected" || state === "suspended") && session.id === sessionId && sessionRemainingMs > 0;
}

export class Handle implements AsyncDisposable {
  readonly #holding: Holding;
  #released: Promise<void> | undefined;

  private constructor(holding: Holding) {
    this.#holding = holding;
    holding.handles++;
  }

  /** Null when the session that owns the place may not be the client's any more. */
  static take(line: Line, place: Place, options: HandleOptions): Handle | null {
    if (line.zk.state !== "connected" || !isCertain(line.zk, place)) return null;
    return new Handle(new Holding(line, place, options));
  }

  /** The node that stands for it. */
  get path(): string {
    return this.#holding.place.path;
  }

  /**
   * A fencing token: the zxid that made the node. It rises from holder to holder, so a store outside of ZooKeeper can
   * refuse writes with a token lower than the highest it has seen.
   */
  get token(): number {
    return this.#holding.place.token;
  }

  /** Fires, with a `NotHeldError`, when it is lost; not when it is released. */
  get signal(): AbortSignal {
    return this.#holding.observe().lost.signal;
  }

  /** Fires when somebody asks the holder to give it back; it need not, but it should hurry. */
  get wanted(): AbortSignal {
    return this.#holding.observe().wanted.signal;
  }

  /** False once it is lost or released. Always current, also right after the process was stopped. */
  get isHeld(): boolean {
    this.#holding.observe();
    return this.#released === undefined && this.#holding.isCertain;
  }

  /** @throws NotHeldError when it is known to be lost, or was released */
  assertHeld(): void {
    if (this.#released !== undefined) throw new NotHeldError(this.path, "released");
    if (this.#holding.lost !== undefined) throw this.#holding.lost;
  }

  /**
   * Writes that are made only while it is held: one transaction with a check of the node in it.
   *
   *   await lock.guard((tx) => tx.setData("/report", text));
   *
   * @throws NotHeldError when it was lost: then nothing was written. Otherwise the error of the operation at fault.
   */
  async guard<Results extends readonly unknown[]>(
    build: (tx: Transaction) => Transaction<Results>,
    options?: CallOptions,
  ): Promise<Results> {
    const { line, place } = this.#holding;
    this.assertHeld();
    return guarded(line.zk, [place.path], build, options);
  }

  /** Another handle on the same node, which is kept until all of them are released. @throws NotHeldError */
  share(): Handle {
    this.assertHeld();
    return new Handle(this.#holding);
  }

  /**
   * Goes on with another node, which `make` puts in the place of this one.
   * @internal
   * @throws NotHeldError; TypeError when other handles share the node
   */
  async exchange(make: (place: Place) => Promise<Place>): Promise<Handle> {
    const { line, place, options, handles } = this.#holding;
    this.assertHeld();
    if (handles > 1) throw new TypeError(`${handles} handles share ${place.path}; release all others first`);
    const next = await this.#holding.endIn(async () => {
      const taken = Handle.take(line, await make(place), options);
      if (taken === null) throw new NotHeldError(place.path, "session");
      return taken;
    });
    this.#released = Promise.resolve();
    return next;
  }

  /**
   * Gives it back within `write`, a transaction that deletes the node.
   * @internal
   * @throws NotHeldError, and what `write` throws: then it is still held
   */
  async releaseIn(write: () => Promise<void>): Promise<void> {
    this.assertHeld();
    await this.#holding.endIn(write);
    this.#released = Promise.resolve();
  }

  /**
   * Gives it back, and resolves when others can have it. While there is no connection that takes until there is one, or
   * until the session is over. Again, or after a loss, it does no harm.
   * @throws NoAuthError when the ACL forbids to delete the node, which then stays until the session ends
   */
  release(): Promise<void> {
    this.#released ??= this.#release();
    return this.#released;
  }

  async #release(): Promise<void> {
    const { line, place } = this.#holding;
    this.#holding.handles--;
    if (this.#holding.handles > 0) return;
    this.#holding.end();
    await line.leave(place.path);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}
