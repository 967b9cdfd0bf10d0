/**
 * Transactions that are made exactly once, though an answer may be lost: each carries a mark, and the mark tells later whether
 * the transaction was made.
 *
 *   /vivarium/journal/<guid>      ephemeral; its version counts the transactions that were made with it
 *
 * So a lost answer is no reason to ask "did somebody else write the same, or was it me?", which data and versions cannot tell.
 * A mark serves one transaction at a time; there are as many as there were transactions at once. They go with the session.
 *
 * Only if the session ends before the question is answered, it stays open: then the error says `mayHaveHappened`.
 */
import {
  BadVersionError,
  CreateMode,
  NodeExistsError,
  NoNodeError,
  RequestError,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";
import { type Build, commitBehind } from "./hidden-front.ts";
import { perClient } from "./per-client.ts";

export const JOURNAL_PATH = "/vivarium/journal";

interface Mark {
  readonly path: string;
  readonly sessionId: bigint;
  version: number;
}

/** Before the version, an int32, comes to its end. */
const MAX_VERSION = 2 ** 30;

class Journal {
  readonly #zk: ZooKeeper;
  readonly #free: Mark[] = [];

  constructor(zk: ZooKeeper) {
    this.#zk = zk;
  }

  /**
   * Makes the transaction, and resolves when it is made. It goes on over broken connections, and cannot be cancelled: wait for
   * it through `Patience`.
   * @returns its results; null if the answer was lost
   * @throws the error of the operation at fault, with its `index`: then nothing was written
   */
  async commit<Results extends readonly unknown[]>(build: Build<Results>): Promise<Results | null> {
    for (;;) {
      const mark = this.#free.pop() ?? (await this.#makeMark());
      const outcome = await this.#commitWith(mark, build);
      if (outcome !== "markGone" && mark.version < MAX_VERSION) this.#free.push(mark);
      if (outcome === "made") return null;
      if (outcome instanceof Error) throw outcome;
      if (typeof outcome !== "string") return outcome;
    }
  }

  async #commitWith<Results extends readonly unknown[]>(
    mark: Mark,
    build: Build<Results>,
  ): Promise<Results | "made" | "notMade" | "markGone" | Error> {
    const front = this.#zk.multi().setData(mark.path, null, { version: mark.version });
    try {
      const results = await commitBehind(front, build, FOREVER);
      mark.version++;
      return results;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (error.mayHaveHappened) return this.#findOut(mark, error);
      if (error.index === undefined) throw error;
      // The session before this one had it.
      return error.index < 0 ? "markGone" : error;
    }
  }

  /** After the sync nothing of the lost request can still be on its way, unless the session was replaced. */
  async #findOut(mark: Mark, error: RequestError): Promise<"made" | "notMade"> {
    const zk = this.#zk;
    const [, stat] = await persist(() => Promise.all([zk.sync(mark.path, FOREVER), zk.exists(mark.path, FOREVER)]));
    if (stat === null) throw error;
    if (stat.version !== mark.version) {
      mark.version = stat.version;
      return "made";
    }
    if (mark.sessionId === zk.session.id) return "notMade";
    // The servers still know the session that the client has given up. Without its mark the request can never be made.
    try {
      await zk.delete(mark.path, { version: mark.version, ...FOREVER });
      return "notMade";
    } catch (refusal) {
      if (refusal instanceof BadVersionError) return "made";
      throw error;
    }
  }

  async #makeMark(): Promise<Mark> {
    const zk = this.#zk;
    const path = `${JOURNAL_PATH}/${Buffer.from(zk.ports.random.bytes(16)).toString("hex")}`;
    for (;;) {
      try {
        const { stat } = await persist(() => zk.create(path, null, { mode: CreateMode.EPHEMERAL, ...FOREVER }));
        return { path, sessionId: stat.ephemeralOwner, version: 0 };
      } catch (error) {
        if (error instanceof NodeExistsError) {
          // Made by the attempt before, whose answer was lost.
          const stat = await persist(() => zk.exists(path, FOREVER));
          if (stat !== null) return { path, sessionId: stat.ephemeralOwner, version: 0 };
        } else if (!(error instanceof NoNodeError)) throw error;
        await persist(() => zk.ensurePath(JOURNAL_PATH, { mode: CreateMode.CONTAINER, ...FOREVER }));
      }
    }
  }
}

export const journalOf = perClient((zk) => new Journal(zk));
