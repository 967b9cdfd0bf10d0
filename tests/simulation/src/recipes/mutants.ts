/**
 * Recipes in whole worlds full of faults: as they are they keep every promise, and with one of their safeguards broken they
 * are found out. Each safeguard answers a bug that others had (Curator and kazoo mostly).
 */
import { runSeed } from "../run-seed.ts";
import type { Scenario } from "../scenarios/scenario.ts";
import { story } from "../story.ts";
import type { WorkloadChoice } from "../workload/workload.ts";

/** Changes to the server give seeds another course, so a mutant is sought in more seeds than the correct code is run with. */
const SEARCH_SEEDS = 400;

/** A play that throws at the first violation in `count` seeds, or, for a mutant, at the first that is the sought one. */
function playSeeds(workload: WorkloadChoice, count: number): Scenario["play"] {
  return async (_rules, sought) => {
    for (let seed = 1; seed <= (sought === undefined ? count : SEARCH_SEEDS); seed++) {
      const report = await runSeed({ seed, workload });
      if (report.violation !== null && sought?.test(story(report)) !== false) throw new Error(story(report));
    }
  };
}

/** A node that nobody releases is found as such, or by those who wait for it in vain. */
const LEFT_BEHIND = /recipes leave nothing behind|every client has its answers/;

/** Whoever has lost what it held writes on, as everybody's holders do who only lock. */
const UNGUARDED = {
  file: "recipes/core/guarded.ts",
  from: "prefix.check(path)",
  to: 'prefix.check("/")',
  also: [
    {
      file: "recipes/core/handle.ts",
      from: "if (this.#node.lost !== undefined) throw this.#node.lost;",
      to: "",
    },
  ],
};

export const scenarios: readonly Scenario[] = [
  {
    about: ["CURATOR-79", "CURATOR-206", "kazoo#760"],
    title: "locks keep their promises under faults",
    play: playSeeds("recipes:mutex", 30),
    mutants: [
      {
        broken: "nobody looks for a node whose create was not answered",
        file: "recipes/core/line.ts",
        from: "const found = await this.#find(marker);",
        to: "const found = undefined;",
        fails: LEFT_BEHIND,
      },
      {
        broken: "whoever is cancelled while the node is made forgets it",
        file: "recipes/core/turn.ts",
        from: "joining.then(({ ownNode }) => queue.leave(ownNode.path))",
        to: "joining",
        fails: LEFT_BEHIND,
      },
      {
        broken: "a lost lock does not fail the write",
        ...UNGUARDED,
        fails: /no two holders write/,
      },
    ],
  },
  {
    about: ["InterProcessReadWriteLock"],
    title: "readers and writers exclude each other under faults",
    play: playSeeds("recipes:readWriteLock", 30),
    mutants: [
      {
        broken: "a reader looks only at who is right ahead",
        file: "recipes/core/turn.ts",
        from: "|| !blocks(member)) continue;",
        to: ") continue;",
        also: [
          {
            file: "recipes/core/turn.ts",
            from: "return nearest;",
            to: "return nearest !== null && blocks(nearest) ? nearest : null;",
          },
        ],
        fails: /no two holders write/,
      },
    ],
  },
  {
    about: ["InterProcessMultiLock"],
    title: "several locks are taken all or none under faults",
    play: playSeeds("recipes:multiLock", 30),
    mutants: [
      {
        broken: "they are taken in the order of each caller",
        file: "recipes/locks/multi-lock.ts",
        from: "[...new Set(paths)].sort()",
        to: "[...new Set(paths)]",
        fails: /every client has its answers/,
      },
      {
        broken: "who does not get all keeps what he has",
        file: "recipes/locks/multi-lock.ts",
        from: "if (all === null) await",
        to: "if (all === undefined) await",
        fails: LEFT_BEHIND,
      },
    ],
  },
  {
    about: ["CURATOR-315", "CURATOR-335", "CURATOR-462", "CURATOR-595"],
    title: "leases are never too many, and none is lost, under faults",
    play: playSeeds("recipes:semaphore", 30),
    mutants: [
      {
        broken: "who gives up waiting for a lease stays in line for it",
        file: "recipes/core/turn.ts",
        from: "void queue.leave(ownNode.path).catch(() => undefined);",
        to: "undefined;",
        fails: LEFT_BEHIND,
      },
      {
        broken: "who asks for a lease does not count himself",
        file: "recipes/locks/semaphore.ts",
        from: ".length < this.limit",
        to: ".length <= this.limit",
        fails: /no more holders than leases/,
      },
    ],
  },
  {
    about: [
      "CURATOR-47",
      "CURATOR-444",
      "CURATOR-504",
      "CURATOR-620",
      "CURATOR-645",
      "CURATOR-652",
      "CURATOR-653",
      "CURATOR-696",
    ],
    title: "no two leaders write under faults",
    play: playSeeds("recipes:leaderLatch", 30),
    mutants: [
      {
        broken: "one who has led goes on",
        ...UNGUARDED,
        also: [
          ...UNGUARDED.also,
          {
            file: "recipes/core/handle.ts",
            from: 'if (this.#released !== undefined) throw new NotHeldError(this.path, "released");',
            to: "",
          },
        ],
        fails: /no two holders write/,
      },
    ],
  },
  {
    about: ["LeaderSelector"],
    title: "whoever is told to stop leading is no candidate any more under faults",
    play: playSeeds("recipes:leaderSelector", 30),
    mutants: [
      {
        broken: "the work ends, and the candidacy does not",
        file: "recipes/leadership/leader-selector.ts",
        from: "await leadership.release();",
        to: "",
        fails: LEFT_BEHIND,
      },
    ],
  },
  {
    about: ["DistributedAtomicValue", "kazoo-counter"],
    title: "transactions are made exactly once under faults",
    play: playSeeds("recipes:transact", 30),
    mutants: [
      {
        broken: "one without an answer is taken for one that was not made",
        file: "recipes/core/journal.ts",
        from: "if (error.mayHaveHappened) return this.#determineOutcome(marker, error);",
        to: 'if (error.mayHaveHappened) return "markGone";',
        fails: /nothing is counted twice/,
      },
    ],
  },
  {
    about: ["CURATOR-164"],
    title: "a node that is not kept any more stays gone under faults",
    play: playSeeds("recipes:persistentNode", 30),
    mutants: [
      {
        broken: "it is deleted once, whatever the answer",
        file: "recipes/groups/persistent-node.ts",
        from: "await this.#remove();",
        to: "await zk.delete(this.path).catch(() => undefined);",
        fails: /recipes leave nothing behind|what was closed stays gone/,
      },
    ],
  },
  {
    about: ["CURATOR-391", "ZOOKEEPER-4698", "CuratorCache"],
    title: "a cache is the tree at its zxid under faults",
    play: playSeeds("recipes:treeCache", 30),
    mutants: [
      {
        broken: "nothing is read again after a gap",
        file: "caches/mirror.ts",
        from: 'else if (event.type === "gap") this.#hasGap = true;',
        to: 'else if (event.type === "gap") return;',
        fails: /a cache is the tree at its zxid/,
      },
      {
        broken: "what is read late is taken for what was there at the event",
        file: "caches/timeline.ts",
        from: "const step = exact ?? (isDeletedLater ? undefined : before);",
        to: "const step = before;",
        fails: /a cache is the tree at its zxid/,
      },
    ],
  },
  {
    about: ["DistributedQueue", "kazoo#175", "kazoo#501"],
    title: "queues lose nothing, and give nothing twice, under faults",
    play: playSeeds("recipes:queue", 30),
    mutants: [
      {
        broken: "an item is deleted before it is done",
        file: "recipes/queues/entry-store.ts",
        from: "return new QueueItem(",
        to: "await persistIfThere(() => zk.delete(path, FOREVER)); return new QueueItem(",
        fails: /nothing is lost by a queue/,
      },
      {
        broken: "what was put without an answer is put again",
        file: "recipes/core/journal.ts",
        from: "if (error.mayHaveHappened) return this.#determineOutcome(marker, error);",
        to: 'if (error.mayHaveHappened) return "markGone";',
        fails: /nothing is (put|done) twice/,
      },
      {
        broken: "what was taken and not done stays taken",
        file: "recipes/queues/entry-store.ts",
        from: "if (item === null) await lock.release();",
        to: "",
        fails: LEFT_BEHIND,
      },
    ],
  },
  {
    about: ["curator#1290", "CURATOR-80"],
    title: "nobody passes a barrier early under faults",
    play: playSeeds("recipes:doubleBarrier", 30),
    mutants: [
      {
        broken: "those who begin need not be there any more",
        file: "recipes/barriers/double-barrier.ts",
        from: "tx.check(this.#queue.pathOf(member));",
        to: "void member;",
        fails: /no barrier is passed early/,
      },
      {
        broken: "who gives up waiting stays inside",
        file: "recipes/barriers/double-barrier.ts",
        from: "queue.leave(ownNode.path).catch(() => undefined); throw error;",
        to: "throw error;",
        fails: LEFT_BEHIND,
      },
    ],
  },
  {
    about: ["ZooKeeper's recipe for two-phase commit"],
    title: "sites commit together or not at all, and a tick has one job, under faults",
    play: playSeeds("recipes:twoPhaseCommit,clusterJob", 20),
    mutants: [
      {
        broken: "one vote is enough",
        file: "recipes/transactions/two-phase-commit.ts",
        from: "proposal.sites.every(",
        to: "proposal.sites.some(",
        fails: /all commit or none/,
      },
      {
        broken: "who comes second runs the job, too",
        file: "recipes/leadership/cluster-job.ts",
        from: "isClaimed = lastClaimed < tickMs",
        to: "isClaimed = lastClaimed <= tickMs",
        fails: /a job runs once per tick/,
      },
    ],
  },
  {
    about: ["kazoo#283", "kazoo#392"],
    title: "no item of a set has two who write for it under faults",
    play: playSeeds("recipes:setPartitioner", 30),
    mutants: [
      {
        broken: "members trust what they see of each other, and each locks for itself",
        file: "recipes/groups/set-partitioner.ts",
        from: "encodeURIComponent(item)",
        to: "encodeURIComponent(this.name + item)",
        fails: /no two holders write/,
      },
    ],
  },
  {
    about: ["CURATOR-181", "CURATOR-320"],
    title: "services say nothing old again under faults",
    play: playSeeds("recipes:discovery", 30),
    mutants: [
      {
        broken: "what is said later is written into the node, and forgotten with the session",
        file: "recipes/groups/persistent-node.ts",
        from: "this.#data = data; this.#desiredRevision++;",
        to: "if (this.#token > 0) return void (await this.#zk.setData(this.path, data)); this.#desiredRevision++;",
        fails: /nothing old is said again/,
      },
    ],
  },
  {
    about: ["a rollout and a value for all, in two nodes"],
    title: "everybody has the value of the configuration under faults",
    play: playSeeds("recipes:configuration", 30),
    mutants: [
      {
        broken: "a value for all leaves an older rollout standing",
        file: "recipes/configuration/configuration.ts",
        from: "tx.delete(rollout)",
        to: "void rollout",
        fails: /what was set counts/,
      },
    ],
  },
  {
    about: ["CURATOR-688"],
    title: "values change on when their versions have gone round to -1",
    given: [
      {
        file: "tree/write-judge.ts",
        from: "const version = (node.version + 1) | 0; if",
        to: 'const version = node.version === 0 && node.path === "/play/words" && node.dataLength < 60 ? -5 : (node.version + 1) | 0; if',
      },
      {
        file: "simulation/checkers/model.ts",
        from: "if (version !== node.version + 1)",
        to: "if (version !== node.version + 1 && version !== -5)",
      },
    ],
    play: playSeeds("recipes:atomicValue", 10),
    mutants: [
      {
        broken: "-1 is a version like others",
        file: "recipes/transactions/transact.ts",
        from: "?.version === -2",
        to: "?.version === -9",
        also: [{ file: "recipes/transactions/transact.ts", from: "if (version === -1)", to: "if (false)" }],
        fails: /no change is lost/,
      },
    ],
  },
];
