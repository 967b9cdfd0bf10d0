// Paged children: a job works through a directory of any size, stops, and continues in a new session from its cursor.
import { connect } from "@vivarium/client";
import { runIfMain } from "./lib/run-if-main.mjs";

export async function listChildren(servers, print = console.log) {
  const setup = await connect(servers);
  try {
    await setup.ensurePath("/orders");
    for (let number = 1; number <= 7; number++) await setup.create(`/orders/order-${number}`);

    const archived = new Set();
    /** Archives at most `count` more orders, and returns the cursor after the last one. */
    const archive = async (cursor, count) => {
      const zk = await connect(servers);
      try {
        const listing = zk.listChildren("/orders", { cursor, pageSize: 2 });
        const goal = archived.size + count;
        for await (const name of listing) {
          // Apache ZooKeeper has no cursors, so there the second run starts from the beginning.
          if (archived.has(name)) continue;
          archived.add(name);
          print(`archived ${name}`);
          if (archived.size === goal) break;
        }
        return listing.cursor;
      } finally {
        await zk.close();
      }
    };
    const cursor = await archive(undefined, 3);
    print(`stopped at the cursor ${cursor}`);
    await archive(cursor, Number.POSITIVE_INFINITY);

    await setup.deleteSubtree("/orders");
    return [...archived];
  } finally {
    await setup.close();
  }
}

await runIfMain(import.meta.url, listChildren);
