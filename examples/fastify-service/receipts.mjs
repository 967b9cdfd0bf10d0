import { json, NoNodeError } from "@vivarium/client";

const CLEANUP_INTERVAL_MS = 10_000;
/** @type {import("@vivarium/client").DataCodec<{ sentBy: string }>} */
const codec = json();

/** Records which notifications were sent, with one node for each. */
export class Receipts {
  #zk;
  #path;

  /** @param {import("@vivarium/client").ZooKeeper} zk */
  constructor(zk, path) {
    this.#zk = zk;
    this.#path = path;
  }

  /** Creates the parent node. */
  create(options) {
    return this.#zk.ensurePath(this.#path, options);
  }

  /** Adds the creation of a receipt to a transaction. */
  add(tx, id, sentBy) {
    return tx.create(`${this.#path}/${id}`, { sentBy }, { codec });
  }

  /**
   * Returns a receipt, or null if there is none.
   * @param {string} id
   * @param {import("@vivarium/client").CallOptions} options
   */
  async get(id, options) {
    try {
      const { data, stat } = await this.#zk.getData(`${this.#path}/${id}`, { codec, ...options });
      return { id, sentBy: data.sentBy, sentAt: new Date(stat.ctime) };
    } catch (error) {
      if (error instanceof NoNodeError) return null;
      throw error;
    }
  }

  /**
   * The leader's task: periodically deletes expired receipts until `stop` is aborted. It needs no error handling,
   * because the selector logs an error and runs the task again in a later term.
   * @param {AbortSignal} stop
   * @param {import("@vivarium/recipes").LockHandle} leadership
   * @param {() => number} retentionMs Returns the current retention period.
   */
  async deleteExpiredUntil(stop, leadership, retentionMs) {
    const { clock } = this.#zk.environment;
    while (!stop.aborted) {
      await this.#deleteOlderThan(clock.wallMs() - retentionMs(), leadership, { signal: stop });
      await sleep(clock, CLEANUP_INTERVAL_MS, stop);
    }
  }

  async #deleteOlderThan(cutoffMs, leadership, options) {
    const { children } = await this.#zk.getChildren(this.#path, options);
    for (const id of children) {
      const path = `${this.#path}/${id}`;
      const stat = await this.#zk.exists(path, options);
      // The server applies a guarded write only while this replica is the leader.
      if (stat !== null && stat.ctime < cutoffMs) await leadership.guard((tx) => tx.delete(path), options);
    }
  }
}

/**
 * Sleeps until the time is up or the signal is aborted. It uses the client's clock, so that tests can use virtual time.
 * @returns {Promise<void>}
 */
function sleep(clock, ms, signal) {
  return new Promise((resolve) => {
    const wake = () => {
      timer.cancel();
      signal.removeEventListener("abort", wake);
      resolve();
    };
    const timer = clock.setTimer(ms, wake);
    signal.addEventListener("abort", wake);
    if (signal.aborted) wake();
  });
}
