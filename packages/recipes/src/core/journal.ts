import {
  BadVersionError,
  CreateMode,
  NodeExistsError,
  NoNodeError,
  RequestError,
  type ZooKeeper,
} from "@vivarium/client";
import { NO_TIMEOUT, retryOnConnectionLoss } from "@vivarium/client/internal";
import { perClient } from "./per-client.ts";
import { commitWithPrefix, type TransactionBuilder } from "./transaction-prefix.ts";

/**
 * The parent of the marker nodes, which show whether a transaction with a lost response was applied. See
 * {@link Journal}.
 */
export const JOURNAL_PATH = "/vivarium/journal";

interface Marker {
  readonly path: string;
  readonly sessionId: bigint;
  version: number;
}

/** A marker node is no longer used once it reaches this version, well before the int32 overflows. */
const MAX_VERSION = 2 ** 30;

/**
 * Commits transactions exactly once, even if a response is lost.
 *
 * Each transaction also updates a marker, the ephemeral node `/vivarium/journal/<guid>`. After a connection loss, the
 * marker's version shows whether the transaction was applied. The data and versions of the target nodes cannot show
 * that, because another client may have made the same write.
 *
 * A marker serves one transaction at a time, so there is one for each concurrent transaction. If the session ends
 * before the outcome is known, the marker is gone and the error has `mayHaveHappened` set.
 */
class Journal {
  readonly #zk: ZooKeeper;
  readonly #free: Marker[] = [];

  constructor(zk: ZooKeeper) {
    this.#zk = zk;
  }

  /**
   * Commits a transaction, retrying after connection losses. It cannot be cancelled; use a `Deadline` to stop waiting.
   * @returns The results, or null if the transaction was applied but its response was lost.
   * @throws The error of the failing operation, with its `index`; nothing is written.
   */
  async commit<Results extends readonly unknown[]>(build: TransactionBuilder<Results>): Promise<Results | null> {
    for (;;) {
      const marker = this.#free.pop() ?? (await this.#createMarker());
      const outcome = await this.#commitWith(marker, build);
      if (outcome !== "markGone" && marker.version < MAX_VERSION) this.#free.push(marker);
      if (outcome === "applied") return null;
      if (outcome instanceof Error) throw outcome;
      if (typeof outcome !== "string") return outcome;
    }
  }

  async #commitWith<Results extends readonly unknown[]>(
    marker: Marker,
    build: TransactionBuilder<Results>,
  ): Promise<Results | "applied" | "notApplied" | "markGone" | Error> {
    const prefix = this.#zk.multi().setData(marker.path, null, { version: marker.version });
    try {
      const results = await commitWithPrefix(prefix, build, NO_TIMEOUT);
      marker.version++;
      return results;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (error.mayHaveHappened) return this.#determineOutcome(marker, error);
      if (error.index === undefined) throw error;
      // A negative index means that the marker update failed, because the marker belonged to an earlier session.
      return error.index < 0 ? "markGone" : error;
    }
  }

  /**
   * Determines whether a transaction was applied. After the sync it can no longer be in flight, unless the session was
   * replaced.
   */
  async #determineOutcome(marker: Marker, error: RequestError): Promise<"applied" | "notApplied"> {
    const zk = this.#zk;
    const [, stat] = await retryOnConnectionLoss(() =>
      Promise.all([zk.sync(marker.path, NO_TIMEOUT), zk.exists(marker.path, NO_TIMEOUT)]),
    );
    if (stat === null) throw error;
    if (stat.version !== marker.version) {
      marker.version = stat.version;
      return "applied";
    }
    if (marker.sessionId === zk.session.id) return "notApplied";
    // The abandoned session is still alive on the servers. Deleting its marker ensures that the transaction can never
    // be applied.
    try {
      await zk.delete(marker.path, { version: marker.version, ...NO_TIMEOUT });
      return "notApplied";
    } catch (deleteError) {
      if (deleteError instanceof BadVersionError) return "applied";
      throw error;
    }
  }

  async #createMarker(): Promise<Marker> {
    const zk = this.#zk;
    const path = `${JOURNAL_PATH}/${Buffer.from(zk.environment.random.bytes(16)).toString("hex")}`;
    for (;;) {
      try {
        const { stat } = await retryOnConnectionLoss(() =>
          zk.create(path, null, { mode: CreateMode.EPHEMERAL, ...NO_TIMEOUT }),
        );
        return { path, sessionId: stat.ephemeralOwner, version: 0 };
      } catch (error) {
        if (error instanceof NodeExistsError) {
          // The previous attempt created the node, but its response was lost.
          const stat = await retryOnConnectionLoss(() => zk.exists(path, NO_TIMEOUT));
          if (stat !== null) return { path, sessionId: stat.ephemeralOwner, version: 0 };
        } else if (!(error instanceof NoNodeError)) throw error;
        await retryOnConnectionLoss(() => zk.ensurePath(JOURNAL_PATH, { mode: CreateMode.CONTAINER, ...NO_TIMEOUT }));
      }
    }
  }
}

export const journalOf = perClient((zk) => new Journal(zk));
