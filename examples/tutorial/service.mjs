import { setTimeout } from "node:timers/promises";
import { connect, json } from "@vivarium/client";
import { Configuration, Group, LeaderSelector } from "@vivarium/recipes";
import { serve } from "./web.mjs";

const [name, port] = process.argv.slice(2);
const zk = await connect("127.0.0.1:2181/shortener", { sessionTimeoutMs: 6000 });

const settings = new Configuration(zk, "/settings", { codec: json(), initial: { keep: 100 } });
await settings.start();

await serve(zk, Number(port));
await new Group(zk, "/copies").join(name, `127.0.0.1:${port}`);
console.log(`${name} serves`);

/** Deletes all links except the newest `keep`. */
async function sweep(leadership) {
  const { children } = await zk.getChildren("/links");
  for (const link of children.sort().slice(0, -settings.value.keep)) {
    await leadership.guard((tx) => tx.delete(`/links/${link}`));
    console.log(`${name} has deleted ${link}`);
  }
}

await new LeaderSelector(zk, "/sweeper").run(async (leadership, stop) => {
  console.log(`${name} leads`);
  while (!stop.aborted) {
    await sweep(leadership).catch((error) => console.error(error.message));
    await setTimeout(500);
  }
});
