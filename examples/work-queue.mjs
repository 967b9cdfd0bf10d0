// A work queue: producers append items and workers take the oldest. If a worker dies, another worker takes its item.
// This shows the technique with the plain client. In an application, use Queue from @vivarium/recipes, which also
// handles lost responses, retries, dead letters and shutdown; see docs/recipes/queue.md.
import { CreateMode, connect, json, NodeExistsError, NoNodeError } from "@vivarium/client";
import { runIfMain } from "./lib/run-if-main.mjs";

const job = json();

/** @param {import("@vivarium/client").ZooKeeper} zk */
export async function put(zk, queue, work) {
  await zk.create(`${queue}/items/job-`, work, { codec: job, mode: CreateMode.PERSISTENT_SEQUENTIAL });
}

/**
 * Passes items to `handle`, oldest first, until it returns false. If this function throws, close `zk`. Ending the
 * session releases any claim whose response was lost, so that another worker can take the item.
 * @param {import("@vivarium/client").ZooKeeper} zk
 */
export async function worker(zk, queue, handle) {
  // Watch the claims too, because an item becomes available again when the claim of a dead worker disappears.
  const watch = await zk.addWatch(queue, { recursive: true });
  try {
    for (;;) {
      const { children } = await zk.getChildren(`${queue}/items`);
      let claimed = false;
      for (const name of children.sort()) {
        const sessionId = zk.session.id;
        if (!(await claim(zk, queue, name))) continue;
        claimed = true;
        const { data } = await zk.getData(`${queue}/items/${name}`, { codec: job });
        const more = await handle(data);
        // A claim ends with its session, and a node at the same path then belongs to another worker.
        if (zk.session.id !== sessionId) break;
        // Delete the item and its claim atomically, so that a finished item is never redelivered or left claimed.
        await zk.multi().delete(`${queue}/items/${name}`).delete(`${queue}/claims/${name}`).commit();
        if (more === false) return;
      }
      // No unclaimed item is left, so wait for a change.
      if (!claimed) await watch.next();
    }
  } finally {
    await watch.close();
  }
}

/**
 * Claims an item with an ephemeral node. Returns false if another worker has claimed or finished it.
 * @param {import("@vivarium/client").ZooKeeper} zk
 */
async function claim(zk, queue, name) {
  try {
    await zk
      .multi()
      .check(`${queue}/items/${name}`)
      .create(`${queue}/claims/${name}`, null, { mode: CreateMode.EPHEMERAL })
      .commit();
    return true;
  } catch (error) {
    if (error instanceof NodeExistsError || error instanceof NoNodeError) return false;
    throw error;
  }
}

export async function workQueue(servers, print = console.log) {
  const [producer, first, second] = await Promise.all([connect(servers), connect(servers), connect(servers)]);
  try {
    await producer.ensurePath("/jobs/items");
    await producer.ensurePath("/jobs/claims");
    const done = [];
    const finished = new Promise((resolve, reject) => {
      for (const [name, zk] of Object.entries({ first, second })) {
        worker(zk, "/jobs", (work) => {
          print(`${name} worker: ${work.say}`);
          done.push(work.n);
          if (done.length === 10) resolve(done);
        }).catch((error) => (done.length === 10 ? undefined : reject(error)));
      }
    });
    for (let n = 0; n < 10; n++) await put(producer, "/jobs", { n, say: `job ${n}` });
    return (await finished).toSorted((a, b) => a - b);
  } finally {
    await Promise.all([first.close(), second.close()]);
    await producer.deleteSubtree("/jobs");
    await producer.close();
  }
}

await runIfMain(import.meta.url, workQueue);
