/**
 * Stands as a candidate in the background, and tells at any time whether this process leads.
 *
 *   const latch = new LeaderLatch(zk, "/leader/report");
 *   latch.start();
 *   if (latch.isLeader) …
 *
 * On one path with Curator's LeaderLatch.
 */
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { Patience } from "@vivarium/client/internal";
import { isStuck } from "../core/errors.ts";
import type { Handle } from "../core/handle.ts";
import { fired } from "../core/stop.ts";
import type { CandidateNames } from "./election.ts";
import { type LeaderOptions, LeaderSelector } from "./leader-selector.ts";

const NAMES: CandidateNames = { curator: { candidate: "latch-" } };

export class LeaderLatch implements AsyncDisposable {
  /** To ask who leads and who wants to, to hear of changes, and to ask for a hand-over. */
  readonly election: LeaderSelector;
  readonly #zk: ZooKeeper;
  readonly #stop = new AbortController();
  readonly #listeners = new Set<(leadership: Handle | null) => void>();
  #leadership: Handle | null = null;
  #ended: Promise<void> | undefined;

  constructor(zk: ZooKeeper, path: string, options: LeaderOptions = {}) {
    this.#zk = zk;
    this.election = new LeaderSelector(zk, path, options, NAMES);
  }

  /** Stands as a candidate from now on; when leadership is lost, again. */
  start(): void {
    if (this.#ended !== undefined) return;
    const { signal } = this.#stop;
    this.#ended = this.election.run((leadership, stop) => this.#lead(leadership, stop), { signal });
    // Who does not look at it sees that this process does not lead any more.
    this.#ended.catch(() => undefined);
  }

  /** Settles when the candidacy is over: after `close`, or rejected when the client has no session any more. */
  get ended(): Promise<void> {
    return this.#ended ?? Promise.resolve();
  }

  async #lead(leadership: Handle, stop: AbortSignal): Promise<void> {
    this.#tell(leadership);
    await fired(stop);
    this.#tell(null);
  }

  #tell(leadership: Handle | null): void {
    this.#leadership = leadership;
    for (const listener of [...this.#listeners]) listener(leadership);
  }

  /** Always current, also right after the process stood still. */
  get isLeader(): boolean {
    return this.#leadership?.isHeld === true;
  }

  /** The handle to guard writes with; null while others lead. */
  get leadership(): Handle | null {
    return this.isLeader ? this.#leadership : null;
  }

  /** Calls when this process begins to lead, with the handle, and when it does not any more, with null. Returns the way to stop. */
  onChange(listener: (leadership: Handle | null) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Waits until this process leads. @throws AbortError, RequestTimeoutError; the error of `ended` */
  async leads(options: WaitOptions = {}): Promise<Handle> {
    const { leadership } = this;
    if (leadership !== null) return leadership;
    const patience = new Patience(this.#zk, options, { op: "leads", path: this.election.path });
    let stop = (): void => undefined;
    const begun = new Promise<Handle>((resolve, reject) => {
      stop = this.onChange((next) => next !== null && resolve(next));
      const ended = (): void => reject(new Error(`the latch at ${this.election.path} is closed`));
      this.start();
      this.ended.then(ended, reject);
    });
    try {
      return await patience.wait(begun);
    } finally {
      stop();
      patience.stop();
    }
  }

  /** Resigns, and resolves when others can lead. @throws NoAuthError when the ACL forbids to delete our node */
  async close(): Promise<void> {
    this.#stop.abort();
    await this.#ended?.catch((error) => {
      if (isStuck(error)) throw error;
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
