/** Workloads for decisions that are made exactly once: two-phase commit, scheduled jobs and rate limiter permits. */
import type { WaitOptions } from "@vivarium/client";
import { ClusterJob, RateLimiter, TwoPhaseCommit } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import { type RecipeTest, uniqueName } from "./recipe-test-types.ts";
import { drawTimeout, runForAWhile, withinDeadline } from "./waiting.ts";

const COMMITS = "/play/commits";
const SITES = ["a", "b"];
/** The number of distinct two-phase commits. It is small, so that several clients take part in each one. */
const MAX_COMMITS = 6;

export const twoPhaseCommit: RecipeTest = {
  setupPaths: [COMMITS],
  run: async (context) => {
    const { zk, rng, recordResult } = context;
    const path = `${COMMITS}/${rng.int(MAX_COMMITS)}`;
    const commit = new TwoPhaseCommit(zk, path);
    const limited = <T>(call: (options: WaitOptions) => Promise<T>): Promise<T> =>
      withinDeadline(context, call, rng.ms(0, rng.pick([50, 2000])));
    const act = async (): Promise<string> => {
      if (rng.chance(0.4)) return limited((options) => commit.propose(SITES, null, options));
      await limited((options) => commit.proposal(options));
      await context.maybeStall();
      return rng.chance(0.1) ? commit.abort() : limited((options) => commit.vote(rng.pick(SITES), options));
    };
    recordResult(`decided ${path} ${await act()}`);
  },
  check: (committedHistory, results) => {
    const votes = new Map<string, number>();
    const decisions = new Map<string, string>();
    for (const effect of committedHistory.transactions.flatMap(({ effects }) => effects)) {
      const [, path = "", name = ""] = /^(\/play\/commits\/\d+)\/(.+)$/.exec(effect.path) ?? [];
      if (effect.kind !== "create" || name === "") continue;
      if (name !== "decision") votes.set(path, (votes.get(path) ?? 0) + 1);
      else {
        decisions.set(path, effect.data);
        if (effect.data !== "commit" || votes.get(path) === SITES.length) continue;
        committedHistory.report(
          violation("all commit or none", `${path} is committed by ${votes.get(path)} votes`, path),
        );
      }
    }
    for (const entry of results) {
      const [what, path = "", decision] = entry.split(" ");
      if (what !== "decided" || decisions.get(path) === decision) continue;
      const message = `a client received ${decision}, but the decision is ${decisions.get(path)}`;
      committedHistory.report(violation("all commit or none", message, path));
    }
  },
};

const JOB = "/play/job";
const EVERY_MS = 50;
const RESTART_MS = 299_000;

/** Returns the words in the data of each write to a node. */
function storedWords({ transactions }: CommittedHistory, path: string): string[][] {
  return transactions.flatMap(({ effects }) =>
    effects.flatMap((effect) =>
      effect.path === path && effect.kind !== "delete" ? [String(effect.data).split(" ")] : [],
    ),
  );
}

export const clusterJob: RecipeTest = {
  run: (context) => {
    const job = (tick: Date): void => context.recordResult(`ran ${tick.getTime()} by ${uniqueName(context)}`);
    const clusterJob = new ClusterJob(context.zk, JOB, { everyMs: EVERY_MS });
    return runForAWhile(context, 1000, (options) => clusterJob.run(job, options));
  },
  check: (committedHistory, results) => {
    const executedTicks = [...results].flatMap((entry) => /^ran (\d+) /.exec(entry)?.[1] ?? []);
    const stored = storedWords(committedHistory, JOB).map((words) => Date.parse(words.at(-1) ?? ""));
    // A tick can run once more for each restart of the schedule, which follows a clock that went back five minutes.
    const restartsBefore = (tickMs: number): number =>
      stored.filter((toMs, at) => {
        const fromMs = stored[at - 1] ?? 0;
        return fromMs - toMs > RESTART_MS && toMs <= tickMs && tickMs <= fromMs;
      }).length;
    const repeatedTicks = [...new Set(executedTicks)].filter(
      (tick) => executedTicks.filter((other) => other === tick).length > 1 + restartsBefore(Number(tick)),
    );
    if (repeatedTicks.length > 0)
      committedHistory.report(violation("a job runs once per tick", `it ran again at ${repeatedTicks.join(" ")}`, JOB));
  },
};

const RATE = "/play/rate";

export const rateLimiter: RecipeTest = {
  run: async (context) => {
    const limiter = new RateLimiter(context.zk, RATE, { limit: 10, perMs: 100, burst: 1 });
    await withinDeadline(context, (options) => limiter.acquire(1, options), Math.min(drawTimeout(context), 2000));
    context.recordResult(`permit ${uniqueName(context)}`);
  },
  /**
   * Checks that no more permits were granted than the rate allows. Every permit advances the timestamp in the rate
   * limiter's node by at least one step of 10 ms (10,000 µs).
   */
  check: (committedHistory, results) => {
    const steps = storedWords(committedHistory, RATE).map(([first]) => Number(first));
    const first = steps.find((step) => step > 0) ?? 0;
    const permits = [...results].filter((entry) => entry.startsWith("permit ")).length;
    const elapsedSteps = ((steps.at(-1) ?? 0) - first) / 10_000 + 1;
    if (permits > elapsedSteps + 0.5)
      committedHistory.report(violation("no more permits than the rate", `${permits} of ${elapsedSteps}`, RATE));
  },
};
