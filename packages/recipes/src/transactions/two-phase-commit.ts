/**
 * Several sites do something, or none of them does: for what is outside of ZooKeeper. (Nodes alone are changed together by
 * `zk.multi()`.)
 *
 *   /commits/order-17   {"sites":["billing","stock"],"data":…}
 *     yes-billing       prepared, and will do what is decided
 *     yes-stock
 *     decision          "commit" or "abort": whoever makes this node has decided
 *
 * What must hold: there is one decision for ever, and "commit" only if all have voted yes. A node is made once, so the first
 * decision counts, and votes are never taken back. So anybody may decide: when the coordinator is gone, a site that sees all votes
 * commits, and one that has lost patience aborts. Nobody is stuck, which is what makes the textbook's version dreaded.
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_twoPhasedCommit
 */
import {
  AbortError,
  CodecError,
  json,
  NodeExistsError,
  RequestTimeoutError,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, patiently, persist, persistIfThere, persistUnless } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { type Look, until } from "../core/until.ts";

/** What was decided. */
export type Decision = "commit" | "abort";

/** The site is none of those that were asked, or nobody has asked yet. */
export class NotAskedError extends RecipeError {}

interface Proposal {
  readonly sites: readonly string[];
  readonly data: unknown;
}

export class TwoPhaseCommit<T = unknown> {
  readonly path: string;
  readonly #zk: ZooKeeper;

  /** @param path of this one transaction: never used for another, and deleted by `forget` */
  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk;
    this.path = path;
  }

  /**
   * The coordinator's part: asks the sites, and waits for the decision. When patience ends it aborts, unless it is decided.
   * Again, after a crash, it gives the same decision.
   * @param sites names without /
   * @throws NodeExistsError when something else was proposed there; SessionExpiredError, NoAuthError
   */
  async propose(sites: readonly string[], data: T, options: WaitOptions = {}): Promise<Decision> {
    const asked = [...new Set(sites)];
    if (asked.length === 0 || asked.some((site) => !/^[^/]+$/.test(site))) {
      throw new TypeError(`sites are ${JSON.stringify(sites)}; name at least one, without /`);
    }
    const proposal = JSON.stringify({ sites: asked, data } satisfies Proposal);
    try {
      await persist(() => this.#zk.create(this.path, proposal, { makeParents: true, ...FOREVER }));
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
      const { data: found } = await persist(() => this.#zk.getData(this.path, FOREVER));
      if (found?.toString() !== proposal) throw error;
    }
    return this.#decide(options);
  }

  /** A site's part: what is proposed, as soon as it is. @throws CodecError, AbortError, RequestTimeoutError */
  async proposal(options: WaitOptions = {}): Promise<T> {
    const { data } = await patiently(this.#zk, options, { op: "proposal", path: this.path }, (patience) =>
      until(this.#zk, patience, async (now) =>
        (await now.stat(this.path)) === null ? undefined : ((await this.#read(now)) ?? undefined),
      ),
    );
    return data as T;
  }

  /**
   * Votes yes: this site is prepared, and does what is decided, which is returned. When patience ends it aborts, unless it is
   * decided. Again, after a crash, it gives the same decision.
   * @throws NotAskedError; SessionExpiredError, NoAuthError
   */
  async vote(site: string, options: WaitOptions = {}): Promise<Decision> {
    const proposal = await this.#read({ data: (path) => persistIfThere(() => this.#zk.getData(path, FOREVER)) });
    if (proposal?.sites.includes(site) !== true) {
      const problem =
        proposal === null ? "nothing is proposed there: wait for `proposal()`" : `it asks ${proposal.sites.join(", ")}`;
      throw new NotAskedError(this.path, `${site} cannot vote on ${this.path}: ${problem}`);
    }
    await this.#make(`yes-${site}`, null);
    return this.#decide(options);
  }

  /** Votes no, or loses patience for all: gives what is decided, which is "commit" if it was before. */
  async abort(): Promise<Decision> {
    return this.#settle("abort");
  }

  /** Deletes all of it, when every site has done what was decided. */
  forget(): Promise<void> {
    return this.#zk.deleteSubtree(this.path, FOREVER);
  }

  async #read(now: Pick<Look, "data">): Promise<Proposal | null> {
    const found = await now.data(this.path);
    if (found === null) return null;
    const proposal = (await json<Proposal>().decode(found.data, this.path)) as Partial<Proposal> | null;
    if (!Array.isArray(proposal?.sites))
      throw new CodecError(this.path, "no proposal, which names its sites: is it the right path?");
    return proposal as Proposal;
  }

  async #decide(options: WaitOptions): Promise<Decision> {
    const look = async (now: Look): Promise<Decision | undefined> => {
      const proposal = await this.#read(now);
      if (proposal === null)
        throw new NotAskedError(this.path, `${this.path} was deleted before everybody had decided`);
      const made = new Set(await now.children(this.path));
      if (made.has("decision")) return "abort";
      return proposal.sites.every((site) => made.has(`yes-${site}`)) ? "commit" : undefined;
    };
    const wanted = { op: "decide", path: this.path };
    const decision = await patiently(this.#zk, options, wanted, (patience) => until(this.#zk, patience, look)).catch(
      (error): Decision => {
        if (error instanceof AbortError || error instanceof RequestTimeoutError) return "abort";
        throw error;
      },
    );
    return this.#settle(decision);
  }

  /** Decides, unless it is decided; gives what counts. */
  async #settle(decision: Decision): Promise<Decision> {
    await this.#make("decision", decision);
    const { data } = await persist(() => this.#zk.getData(`${this.path}/decision`, FOREVER));
    return data?.toString() === "commit" ? "commit" : "abort";
  }

  /** The first one counts, whoever made it, so a lost answer does not matter. */
  async #make(name: string, data: string | null): Promise<void> {
    await persistUnless([NodeExistsError], () => this.#zk.create(`${this.path}/${name}`, data, FOREVER));
  }
}
