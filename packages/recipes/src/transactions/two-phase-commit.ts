import {
  AbortError,
  CodecError,
  json,
  NodeExistsError,
  RequestTimeoutError,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import {
  NO_TIMEOUT,
  retryIgnoring,
  retryIgnoringNoNode,
  retryOnConnectionLoss,
  withDeadline,
} from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { until, type WatchingReader } from "../core/until.ts";

/** The outcome of a {@link TwoPhaseCommit}. */
export type CommitDecision = "commit" | "abort";

/**
 * The site is not a participant of the proposal, or the proposal does not exist.
 *
 * @example
 * try {
 *   await new TwoPhaseCommit(zk, "/commits/order-17").vote("billing");
 * } catch (error) {
 *   if (!(error instanceof NotParticipantError)) throw error;
 *   console.warn("nothing to vote on at", error.path);
 * }
 */
export class NotParticipantError extends RecipeError {}

interface Proposal {
  readonly sites: readonly string[];
  readonly data: unknown;
}

/**
 * Coordinates an atomic commit across several sites (participants) outside ZooKeeper. To change only nodes atomically,
 * use `zk.multi()`.
 *
 * ```text
 * /commits/order-17    {"sites":["billing","stock"],"data":…}
 *   yes-billing        this site is prepared and will follow the decision
 *   yes-stock
 *   decision           "commit" or "abort"; the first client to create this node decides
 * ```
 *
 * Invariant: there is one final decision, and it is "commit" only if all sites voted yes. Votes are never withdrawn, so
 * any client may decide: a site commits when it sees all votes, and aborts when it times out. Unlike in classic
 * two-phase commit, a failed coordinator does not block the sites.
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_twoPhasedCommit
 * @example
 * const commit = new TwoPhaseCommit<{ amount: number }>(zk, "/commits/order-17");
 * // On the coordinator:
 * const decision = commit.propose(["billing"], { amount: 3 }, { timeoutMs: 10_000 });
 * // On the "billing" site:
 * const { amount } = await commit.proposal();
 * await (amount > 0 ? commit.vote("billing") : commit.abort());
 * console.log(await decision);
 */
export class TwoPhaseCommit<T = unknown> {
  /** The path of the transaction's node. */
  readonly path: string;
  readonly #zk: ZooKeeper;

  /**
   * Sends no request.
   * @param path Identifies this transaction and must never be reused. `forget` deletes it.
   */
  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk;
    this.path = path;
  }

  /**
   * Publishes the proposal as the coordinator and waits for the decision. On a timeout or abort signal, it decides
   * "abort" unless a decision exists. Repeating the call after a crash returns the same decision.
   * @param sites The names of the participants, which must not contain `/`.
   * @throws NodeExistsError if a different proposal exists at the path
   * @throws SessionExpiredError, NoAuthError
   */
  async propose(sites: readonly string[], data: T, options: WaitOptions = {}): Promise<CommitDecision> {
    const participants = [...new Set(sites)];
    if (participants.length === 0 || participants.some((site) => !/^[^/]+$/.test(site))) {
      throw new TypeError(`sites are ${JSON.stringify(sites)}; name at least one, without /`);
    }
    const proposal = JSON.stringify({ sites: participants, data } satisfies Proposal);
    try {
      await retryOnConnectionLoss(() => this.#zk.create(this.path, proposal, { makeParents: true, ...NO_TIMEOUT }));
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
      const { data: existing } = await retryOnConnectionLoss(() => this.#zk.getData(this.path, NO_TIMEOUT));
      if (existing?.toString() !== proposal) throw error;
    }
    return this.#decide(options);
  }

  /**
   * Waits for the proposal and returns its data. Called by the sites.
   * @throws CodecError, AbortError, RequestTimeoutError
   */
  async proposal(options: WaitOptions = {}): Promise<T> {
    const { data } = await withDeadline(this.#zk, options, { op: "proposal", path: this.path }, (deadline) =>
      until(this.#zk, deadline, async (reader) =>
        (await reader.stat(this.path)) === null ? undefined : ((await this.#read(reader)) ?? undefined),
      ),
    );
    return data as T;
  }

  /**
   * Votes yes and returns the decision, which the site must follow. On a timeout or abort signal, it decides "abort"
   * unless a decision exists. Repeating the call after a crash returns the same decision.
   * @throws NotParticipantError, SessionExpiredError, NoAuthError
   */
  async vote(site: string, options: WaitOptions = {}): Promise<CommitDecision> {
    const proposal = await this.#read({
      data: (path) => retryIgnoringNoNode(() => this.#zk.getData(path, NO_TIMEOUT)),
    });
    if (proposal?.sites.includes(site) !== true) {
      const problem =
        proposal === null
          ? "nothing is proposed there: wait for `proposal()`"
          : `the participants are ${proposal.sites.join(", ")}`;
      throw new NotParticipantError(this.path, `${site} cannot vote on ${this.path}: ${problem}`);
    }
    await this.#createOnce(`yes-${site}`, null);
    return this.#decide(options);
  }

  /** Votes no, which aborts the transaction unless it is already decided. Returns the final decision. */
  async abort(): Promise<CommitDecision> {
    return this.#recordDecision("abort");
  }

  /** Deletes the transaction's nodes. Call it after every site has applied the decision. */
  forget(): Promise<void> {
    return this.#zk.deleteSubtree(this.path, NO_TIMEOUT);
  }

  async #read(reader: Pick<WatchingReader, "data">): Promise<Proposal | null> {
    const existing = await reader.data(this.path);
    if (existing === null) return null;
    const proposal = (await json<Proposal>().decode(existing.data, this.path)) as Partial<Proposal> | null;
    if (!Array.isArray(proposal?.sites))
      throw new CodecError(this.path, "not a proposal: the list of sites is missing; check the path");
    return proposal as Proposal;
  }

  async #decide(options: WaitOptions): Promise<CommitDecision> {
    const evaluate = async (reader: WatchingReader): Promise<CommitDecision | undefined> => {
      const proposal = await this.#read(reader);
      if (proposal === null)
        throw new NotParticipantError(
          this.path,
          `${this.path} was deleted before all participants learned the decision`,
        );
      const children = new Set(await reader.children(this.path));
      if (children.has("decision")) return "abort";
      return proposal.sites.every((site) => children.has(`yes-${site}`)) ? "commit" : undefined;
    };
    const operation = { op: "decide", path: this.path };
    const decision = await withDeadline(this.#zk, options, operation, (deadline) =>
      until(this.#zk, deadline, evaluate),
    ).catch((error): CommitDecision => {
      if (error instanceof AbortError || error instanceof RequestTimeoutError) return "abort";
      throw error;
    });
    return this.#recordDecision(decision);
  }

  /** Records the decision unless one exists, and returns the final decision. */
  async #recordDecision(decision: CommitDecision): Promise<CommitDecision> {
    await this.#createOnce("decision", decision);
    const { data } = await retryOnConnectionLoss(() => this.#zk.getData(`${this.path}/decision`, NO_TIMEOUT));
    return data?.toString() === "commit" ? "commit" : "abort";
  }

  /** Creates a child unless it exists. The first create wins, so a retry after a lost response is safe. */
  async #createOnce(name: string, data: string | null): Promise<void> {
    await retryIgnoring([NodeExistsError], () => this.#zk.create(`${this.path}/${name}`, data, NO_TIMEOUT));
  }
}
