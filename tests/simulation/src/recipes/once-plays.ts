/** What is decided once for all: a commit of several sites, who runs a job at a tick, and how much a rate still permits. */
import { ClusterJob, RateLimiter, TwoPhaseCommit } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { someTimeout } from "./holders.ts";
import type { Play } from "./play.ts";

const COMMITS = "/play/commits";
const SITES = ["a", "b"];
/** Few, so that several clients meet at each. */
const MOST_COMMITS = 6;

export const twoPhaseCommit: Play = {
  stage: [COMMITS],
  play: async (player) => {
    const { zk, dice, note } = player;
    const path = `${COMMITS}/${dice.int(MOST_COMMITS)}`;
    const commit = new TwoPhaseCommit(zk, path);
    const timeoutMs = dice.ms(0, dice.pick([50, 2000]));
    const act = async (): Promise<string> => {
      if (dice.chance(0.4)) return commit.propose(SITES, null, { timeoutMs });
      await commit.proposal({ timeoutMs });
      return dice.chance(0.1) ? commit.abort() : commit.vote(dice.pick(SITES), { timeoutMs });
    };
    note(`decided ${path} ${await act()}`);
  },
  check: (truth, notes) => {
    const votes = new Map<string, number>();
    const decisions = new Map<string, string>();
    for (const effect of truth.history.flatMap(({ effects }) => effects)) {
      const [, path = "", name = ""] = /^(\/play\/commits\/\d+)\/(.+)$/.exec(effect.path) ?? [];
      if (effect.kind !== "create" || name === "") continue;
      if (name !== "decision") votes.set(path, (votes.get(path) ?? 0) + 1);
      else {
        decisions.set(path, effect.data);
        if (effect.data !== "commit" || votes.get(path) === SITES.length) continue;
        truth.report(violation("all commit or none", `${path} is committed by ${votes.get(path)} votes`, path));
      }
    }
    for (const promise of notes) {
      const [what, path = "", decision] = promise.split(" ");
      if (what !== "decided" || decisions.get(path) === decision) continue;
      const told = `somebody was told ${decision}, and it is ${decisions.get(path)}`;
      truth.report(violation("all commit or none", told, path));
    }
  },
};

const JOB = "/play/job";
const EVERY_MS = 50;

export const clusterJob: Play = {
  play: async (player) => {
    const { zk, dice, name, note, sleep } = player;
    const controller = new AbortController();
    const job = (tick: Date): void => note(`ran ${tick.getTime()} by ${name}-${dice.int(2 ** 31)}`);
    const running = new ClusterJob(zk, JOB, { everyMs: EVERY_MS }).run(job, controller);
    await Promise.race([running, sleep(dice.ms(0, 1000))]);
    controller.abort();
    return running;
  },
  check: (truth, notes) => {
    const ran = [...notes].flatMap((promise) => /^ran (\d+) /.exec(promise)?.[1] ?? []);
    const twice = ran.filter((tick, at) => ran.indexOf(tick) !== at);
    if (twice.length > 0)
      truth.report(violation("a job runs once per tick", `it ran again at ${twice.join(" ")}`, JOB));
  },
};

const RATE = "/play/rate";

export const rateLimiter: Play = {
  play: async (player) => {
    const limiter = new RateLimiter(player.zk, RATE, { limit: 10, perMs: 100, burst: 1 });
    await limiter.acquire(1, { timeoutMs: Math.min(someTimeout(player), 2000) });
    player.note(`permit ${player.name}-${player.dice.int(2 ** 31)}`);
  },
  /** Every permit moves the common clock on by its step at least: 10 ms, which are 10,000 µs. */
  check: (truth, notes) => {
    const steps = truth.history.flatMap(({ effects }) =>
      effects.flatMap((effect) => (effect.path === RATE && effect.kind !== "delete" ? [Number(effect.data)] : [])),
    );
    const first = steps.find((step) => step > 0) ?? 0;
    const permits = [...notes].filter((promise) => promise.startsWith("permit ")).length;
    const passed = ((steps.at(-1) ?? 0) - first) / 10_000 + 1;
    if (permits > passed + 0.5)
      truth.report(violation("no more permits than the rate", `${permits} of ${passed}`, RATE));
  },
};
