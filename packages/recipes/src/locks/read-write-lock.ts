/**
 * A lock that many may hold to read, or one to write, in one line: a reader waits for the nearest writer ahead of it, a
 * writer for whoever is ahead.
 *
 * A writer becomes a reader without letting another writer in between: in one transaction its node is replaced by a reader's
 * with the same sequence number. The other way round there is nothing: two readers who both want to write would wait for each
 * other for ever. Who may have to write asks for `write` at once.
 *
 * Excludes Curator's InterProcessReadWriteLock, and with `format: "kazoo"` kazoo's ReadLock and WriteLock.
 */
import { CreateMode, NodeExistsError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";
import { Contest, type ContestOptions } from "../core/contest.ts";
import { NotHeldError } from "../core/errors.ts";
import type { Handle } from "../core/handle.ts";
import type { Place } from "../core/line.ts";
import { digitsOf, type RecipeNames } from "../core/node-names.ts";
import { behind } from "../core/turn.ts";
import { LineLock } from "./line-lock.ts";

type Kind = "read" | "write";

const NAMES: RecipeNames<Kind> = {
  curator: { read: "__READ__", write: "__WRIT__" },
  kazoo: { read: "__rlock__", write: "__lock__" },
};

export class ReadWriteLock {
  readonly read: LineLock<Kind>;
  readonly write: LineLock<Kind>;
  readonly #contest: Contest<Kind>;

  constructor(zk: ZooKeeper, path: string, options: ContestOptions = {}) {
    this.#contest = new Contest(zk, path, NAMES, options);
    this.read = new LineLock(this.#contest, { kind: "read", rule: behind(({ kind }) => kind === "write") });
    this.write = new LineLock(this.#contest, { kind: "write", rule: behind(() => true) });
  }

  /**
   * Makes the holder of `write` one of `read`, at once; the handle given is released by it.
   * @throws NotHeldError when it was lost; TypeError when other handles share it
   */
  downgrade(writer: Handle): Promise<Handle> {
    return writer.exchange((place) => this.#replace(place));
  }

  /** The token stays the writer's: writers that wait already have lower ones than a new node would get. */
  async #replace(writer: Place): Promise<Place> {
    const { line, holder } = this.#contest;
    const { zk, names } = line;
    const own = names.parse(writer.name);
    if (own?.kind !== "write") throw new TypeError(`${writer.path} is no writer of ${line.path}`);
    const name = names.marker(zk.ports.random, writer.sessionId) + names.textOf("read") + digitsOf(own);
    const path = `${line.path}/${name}`;
    const options = { mode: CreateMode.EPHEMERAL, ...line.acl };
    try {
      await persist(() => zk.multi().create(path, holder, options).delete(writer.path).commit(FOREVER));
    } catch (error) {
      if (error instanceof NoNodeError) throw new NotHeldError(writer.path, "deleted");
      // The attempt before was made, but its answer was lost.
      if (!(error instanceof NodeExistsError)) throw error;
    }
    return { ...writer, path, name, kind: "read" };
  }
}
