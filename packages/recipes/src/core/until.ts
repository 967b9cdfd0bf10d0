/**
 * Waiting for something to be so, wherever it has to be read: what is read is watched, and read again after each change.
 * The watches survive connections; a session that was replaced is a change too.
 */
import type { GetDataResult, Stat, Timer, WatchListener, ZooKeeper } from "@vivarium/client";
import { FOREVER, isReplaced, Patience, persist, persistIfThere, type Wanted } from "@vivarium/client/internal";

/** Reads with a watch. */
export class Look {
  readonly #zk: ZooKeeper;
  readonly #watch: WatchListener;
  readonly #wake: () => void;
  readonly #paths = new Set<string>();
  #timer: Timer | undefined;

  constructor(zk: ZooKeeper, wake: () => void) {
    this.#zk = zk;
    this.#wake = wake;
    this.#watch = () => wake();
  }

  /** Null when there is no such node; then nothing is watched. */
  data(path: string): Promise<GetDataResult | null> {
    return persistIfThere(() => this.#zk.getData(path, this.#watching(path)));
  }

  /** Null when there is no such node; then it is watched until it is made. */
  stat(path: string): Promise<Stat | null> {
    return persist(() => this.#zk.exists(path, this.#watching(path)));
  }

  /** None when there is no such node; then it is watched until it is made. */
  async children(path: string): Promise<string[]> {
    for (;;) {
      const found = await persistIfThere(() => this.#zk.getChildren(path, this.#watching(path)));
      if (found !== null) return found.children;
      if ((await this.stat(path)) === null) return [];
    }
  }

  /** Looks again after so many milliseconds, if nothing has changed before. */
  again(afterMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#zk.ports.clock.setTimer(afterMs, this.#wake);
  }

  #watching(path: string) {
    this.#paths.add(path);
    return { watch: this.#watch, ...FOREVER };
  }

  forget(): void {
    this.#timer?.cancel();
    for (const path of this.#paths) this.#zk.unwatch(path, this.#watch);
  }
}

/** Looks again at each change until there is an answer. @throws AbortError, RequestTimeoutError, and what `look` throws */
export async function until<T>(
  zk: ZooKeeper,
  patience: Patience,
  look: (now: Look) => Promise<T | undefined>,
): Promise<T> {
  for (;;) {
    patience.check();
    let wake = (): void => undefined;
    const changed = new Promise<void>((resolve) => {
      wake = resolve;
    });
    const stop = zk.onSessionEvent((event) => {
      if (event.type === "connected" && !event.resumed) wake();
    });
    const now = new Look(zk, wake);
    const looking = look(now);
    try {
      const found = await patience.wait(looking);
      if (found !== undefined) return found;
      await patience.wait(changed);
    } catch (error) {
      if (!isReplaced(zk, error)) throw error;
    } finally {
      stop();
      const forget = (): void => now.forget();
      looking.then(forget, forget);
    }
  }
}

/** What `look` finds, again and again. Ends when `signal` fires or the loop is left. @throws what `look` throws */
export async function* following<T>(
  zk: ZooKeeper,
  signal: AbortSignal | undefined,
  wanted: Wanted,
  look: (now: Look) => Promise<T | undefined>,
): AsyncGenerator<T, void, undefined> {
  const patience = new Patience(zk, { signal }, wanted);
  try {
    for (;;) yield await until(zk, patience, look);
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  } finally {
    patience.stop();
  }
}
