import assert from "node:assert/strict";
import { json, type WaitOptions, worldACL, type ZooKeeper } from "@vivarium/client";
import { parentOf } from "@vivarium/client/internal";
import { type OptimisticTransaction, type TransactOptions, TwoPhaseCommit, transact } from "../../index.ts";
import { type AnyEntry, type Context, defineEntry } from "../entry.ts";
import { countIncrements } from "../sweep/requirements.ts";

interface TransactArguments {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly options: TransactOptions;
}

const codec = json<number>();

async function increment(tx: OptimisticTransaction, path: string): Promise<void> {
  const node = await tx.get(path, { codec });
  if (node !== null) return tx.setData(path, node.data + 1, { codec });
  if ((await tx.get(parentOf(path))) === null) tx.create(parentOf(path), null, { acl: [worldACL("cdrwa")] });
  tx.create(path, 1, { codec });
}

/** Adds the wait options to the entry's options, unless a check passes something other than an object of options. */
function merge({ options }: TransactArguments, wait: WaitOptions): TransactOptions {
  return wait?.constructor === Object ? { ...options, ...wait } : wait;
}

const transactEntry = defineEntry<TransactArguments>({
  name: "transact",
  create: (zk, path, options) => ({ zk, path, options }),
  methods: {
    transact: (args) => (wait) => transact(args.zk, (tx) => increment(tx, args.path), merge(args, wait)),
    // A read has no limits of its own. Those of its transaction apply.
    "OptimisticTransaction.get": (args) => (wait) => transact(args.zk, (tx) => tx.get(args.path), merge(args, wait)),
  },
  use: (args, { wait }) => transact(args.zk, (tx) => increment(tx, args.path), merge(args, wait)),
  async assertEffect({ other, path }, uses) {
    assert.equal((await other.getData(path, { codec })).data, uses);
  },
  busy: {
    increment(context) {
      const { workers, path, wait, dataOf } = context;
      const count = countIncrements(context, async () => Number(dataOf(path)));
      for (const worker of workers) {
        worker.repeat("transact", () => count(transact(worker.zk, (tx) => increment(tx, path), wait)));
      }
    },
  },
  callbacks: { work: ({ zk }, work) => transact(zk, work) },
  invalidCalls: {
    "maxAttempts of 0": ({ zk }) => transact(zk, () => undefined, { maxAttempts: 0 }),
    "an object without a codec": ({ zk, path }) => transact(zk, (tx) => tx.create(path, {} as never)),
    "a version for setData": ({ zk, path }) => transact(zk, (tx) => tx.setData(path, "", { version: 1 } as never)),
    "a version for delete": ({ zk, path }) => transact(zk, (tx) => Reflect.apply(tx.delete, tx, [path, 1])),
  },
});

/** Publishes a proposal without waiting for its decision. */
async function publish({ other, path }: Context<TwoPhaseCommit>, sites: string[]): Promise<void> {
  await other.create(path, JSON.stringify({ sites, data: null }));
}

const twoPhaseCommit = defineEntry<TwoPhaseCommit>({
  name: "TwoPhaseCommit",
  create: (zk, path, options) => new TwoPhaseCommit(zk, path, options),
  methods: {
    propose: (commit) => (options) => commit.propose(["billing"], null, options),
    proposal: (commit) => (options) => commit.proposal(options),
    vote: async (commit, context) => {
      await publish(context, ["billing"]);
      return (options) => commit.vote("billing", options);
    },
    "vote (other votes pending)": async (commit, context) => {
      await publish(context, ["billing", "stock"]);
      return (options) => commit.vote("billing", options);
    },
    abort: async (commit, context) => {
      await publish(context, ["billing"]);
      return (options) => commit.abort(options);
    },
    forget: async (commit, context) => {
      await publish(context, ["billing"]);
      return (options) => commit.forget(options);
    },
  },
  async use(commit, { wait }) {
    const vote = commit.proposal(wait).then(() => commit.vote("billing", wait));
    assert.deepEqual(await Promise.all([commit.propose(["billing"], null, wait), vote]), ["commit", "commit"]);
    await commit.forget(wait);
  },
  async assertEffect({ other, path }) {
    assert.equal(await other.exists(path), null);
  },
  busy: {
    commit(context) {
      const { self, peer, path, wait, plain, nextToken, require } = context;
      peer.repeat("write", () => plain(peer.zk.create(path, nextToken(), { orSet: true })));
      self.repeat("commit", async () => {
        const node = `${path}/${nextToken()}`;
        const coordinator = new TwoPhaseCommit(self.zk, node);
        const votes = context.workers.map(async ({ zk, name }) => {
          const site = new TwoPhaseCommit(zk, node);
          await site.proposal(wait);
          return site.vote(name, wait);
        });
        const results = await Promise.allSettled([coordinator.propose(["self", "peer"], null, wait), ...votes]);
        const decisions = new Set(results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])));
        require(decisions.size <= 1, "the participants have different decisions");
        for (const result of results) if (result.status === "rejected") throw result.reason;
        await coordinator.forget(wait);
      });
    },
  },
  invalidCalls: {
    "sites that are a string": (commit) => commit.propose("billing" as never, null),
    "a site with a slash": (commit) => commit.vote("a/b"),
  },
});

export const TRANSACTIONS: readonly AnyEntry[] = [transactEntry, twoPhaseCommit];
