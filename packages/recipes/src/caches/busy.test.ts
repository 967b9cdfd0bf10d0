// Tests that caches make progress over a slow link while the writes continue.

import assert from "node:assert/strict";
import { type ClientOptions, text, type ZooKeeper } from "@vivarium/client";
import { Configuration } from "../index.ts";
import { interceptRequests } from "../testing/intercept-requests.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";
import { TreeCache } from "./index.ts";

const MULTI_READ = 22;
const NODES = 12;

interface Load {
  /** Commits the nth transaction. */
  write(zk: ZooKeeper, nth: number): Promise<unknown>;
  /** The error code with which the server answers a multiRead. */
  readonly refusal?: number;
  readonly options?: ClientOptions;
  /** Whether the views become consistent although the writes continue. */
  readonly converges?: boolean;
}

function updates(dataBytes: number): Load["write"] {
  return (zk, nth) => {
    const tx = zk.multi();
    for (const at of [nth, nth + 4, nth + 8]) tx.setData(`/app/n${at % NODES}`, "x".repeat(dataBytes));
    return tx.commit();
  };
}

const churn: Load["write"] = (zk, nth) => {
  const tx = zk.multi().setData("/app", "").create(`/app/c${nth}`).create(`/app/c${nth}/below`);
  if (nth >= 3) tx.delete(`/app/c${nth - 3}/below`).delete(`/app/c${nth - 3}`);
  return tx.commit();
};

const LOADS: Record<string, Load> = {
  updates: { write: updates(1), converges: true },
  "updates, without extensions": { write: updates(1), options: { extensions: false }, converges: true },
  "updates, without multiRead": { write: updates(1), refusal: -6 },
  "updates that exceed the server's response limit": { write: updates(1), refusal: -5 },
  "updates that exceed the client's response limit": { write: updates(1000), options: { maxReplyBytes: 5000 } },
  "updates of large nodes": { write: updates(20_000) },
  "creates and deletes": { write: churn },
  "creates and deletes, without extensions": { write: churn, options: { extensions: false } },
};

/** Connects a client for which `write` runs before each request, so that no two reads see the same tree. */
async function connectUnderLoad({ server, zk, connect, advance }: TestContext, { write, refusal, options }: Load) {
  let writes = 0;
  let isWriting = false;
  const network = interceptRequests(server, async (op) => {
    if (!isWriting) return undefined;
    await new Promise<void>((resolve) => server.clientOptions.clock.setTimer(10, resolve));
    await write(zk, writes++);
    return op === MULTI_READ ? refusal : undefined;
  });
  const client = await connect({ network, ...options });
  isWriting = true;
  const until = async (what: string, isDone: () => boolean): Promise<void> => {
    for (let steps = 0; !isDone(); steps++) {
      if (steps === 600) {
        await stopWriting();
        assert.fail(`no progress: ${what}`);
      }
      await advance(10);
    }
  };
  const stopWriting = (): Promise<void> => {
    isWriting = false;
    return advance(100);
  };
  return { client, until, stopWriting };
}

for (const [name, load] of Object.entries(LOADS)) {
  recipeTest(`a cache loads, follows and reconnects during ${name}`, async (context) => {
    const { server, zk } = context;
    await server.seed({ app: Object.fromEntries(Array.from({ length: NODES }, (_, at) => [`n${at}`, ""])) });
    const trees = new Set<string>();
    const recordTree = (): string => {
      const paths = ["", ...Object.keys(server.dump("/app"))].map((relative) => `/app${relative}`);
      const tree = `${paths.map((path) => `${path}@${server.node(path)?.stat.mzxid}`).sort()}`;
      trees.add(tree);
      return tree;
    };
    const write: Load["write"] = (writer, nth) => load.write(writer, nth).then(recordTree);
    const { client, until, stopWriting } = await connectUnderLoad(context, { ...load, write });
    const cache = new TreeCache(client, "/app", { codec: text });
    const view = (): string => `${Array.from(cache.nodes(), ({ path, mzxid }) => `${path}@${mzxid}`).sort()}`;
    const consistentViews: string[] = [];
    cache.onChange(() => cache.isConsistent && consistentViews.push(view()));

    const isCurrentAtStart = cache.start().then(({ isCurrent }) => isCurrent);
    await until("the load", () => cache.zxid > 0);
    // An oversized response closes the connection once.
    assert.ok((await isCurrentAtStart) || load.options?.maxReplyBytes !== undefined);
    await until("the first catch-up", () => cache.isCurrent);
    await zk.create("/app/quiet", "1").then(recordTree);
    await until("a change of a quiet node", () => {
      assert.ok(cache.isCurrent);
      return cache.has("/app/quiet");
    });

    server.disconnect(client);
    await zk.setData("/app/quiet", "2").then(recordTree);
    await until("the disconnection", () => !cache.isCurrent);
    await until("the reconnection", () => cache.isCurrent);
    assert.equal(cache.get("/app/quiet")?.data, "2");
    if (load.converges) await until("consistent views", () => consistentViews.length > 20);

    await stopWriting();
    assert.equal(consistentViews.at(-1), recordTree());
    for (const seen of consistentViews) assert.ok(trees.has(seen), `the tree was never ${seen}`);
    await cache.close();
  });
}

recipeTest("a configuration that changes before every read has only consistent views", async (context) => {
  await context.zk.create("/config", "0");
  const write: Load["write"] = (zk, nth) =>
    nth % 2 === 0
      ? zk.multi().setData("/config", `${nth}`).create("/config/rollout", `100 ${nth}`).commit()
      : zk.multi().setData("/config", `${nth}`).delete("/config/rollout").commit();
  const { client, until, stopWriting } = await connectUnderLoad(context, { write });
  const config = new Configuration(client, "/config", { codec: text, initial: "" });
  const consistency: boolean[] = [];
  config.onChange(() => consistency.push(config.isConsistent));
  void config.start();
  await until("new views", () => consistency.length > 20);
  assert.ok(!consistency.includes(false));
  await stopWriting();
  await config.close();
});
