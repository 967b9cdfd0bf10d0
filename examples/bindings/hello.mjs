import { BadVersionError, CreateMode, connect, text } from "@vivarium/client";

const zk = await connect(process.argv[2]);
await zk.create("/greeting", "hello", { mode: CreateMode.EPHEMERAL });

const watch = (event) => console.log(`${event.path} has changed`);
const { data, stat } = await zk.getData("/greeting", { codec: text, watch });
console.log(`read ${data}, version ${stat.version}`);

// The watch fires before this call returns: a watch event always arrives before
// any later response.
await zk.setData("/greeting", "good evening", { version: stat.version });
try {
  await zk.setData("/greeting", "too late", { version: stat.version });
} catch (error) {
  if (!(error instanceof BadVersionError)) throw error;
  console.log("the old version is refused");
}
await zk.close();
