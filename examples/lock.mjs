// The README's example: a write under a distributed lock. Start a server with `npm start`, then run:
//
//   node examples/lock.mjs
import { connect } from "@vivarium/client";
import { Mutex } from "@vivarium/recipes";

const zk = await connect("127.0.0.1:2181");
await zk.ensurePath("/report");
await new Mutex(zk, "/locks/report").run(async (lock) => {
  // The server applies this write only if the process still holds the lock.
  await lock.guard((tx) => tx.setData("/report", `by ${process.pid}`));
  console.log(`wrote the report with fencing token ${lock.token}`);
});
await zk.close();
