import type { Zxid } from "@vivarium/core/protocol";

/** Follows the period in which a tree is exact. */
export interface ExactnessListener {
  /** Called at most once. Every transaction above `zxid` will have the same results and events as on the leader. */
  begin(zxid: Zxid): void;
  /** Called at most once, with or without `begin`: the tree has had a digest mismatch or is no longer used. */
  end(): void;
}

/**
 * Tracks whether a tree is exact: it holds no effect of a transaction above its last zxid. A tree that was loaded from a
 * fuzzy snapshot is not exact at first, and applying a transaction to it can skip events and return wrong results.
 *
 *   loading ─► exact ─► ended
 *      └─────────────────┘
 *
 * @see docs/internals/protocol-extensions.md
 */
export class Exactness {
  #state: "loading" | "exact" | "ended" = "loading";
  readonly #listeners: ExactnessListener[] = [];

  get isLoading(): boolean {
    return this.#state === "loading";
  }

  get isExact(): boolean {
    return this.#state === "exact";
  }

  /** Adds a listener. It has missed, and is not told of, any change before this call. */
  listen(listener: ExactnessListener): void {
    this.#listeners.push(listener);
  }

  begin(zxid: Zxid): void {
    if (this.#state !== "loading") return;
    this.#state = "exact";
    for (const listener of this.#listeners) listener.begin(zxid);
  }

  end(): void {
    this.#state = "ended";
    for (const listener of this.#listeners.splice(0)) listener.end();
  }
}
