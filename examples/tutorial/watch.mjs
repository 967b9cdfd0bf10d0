import { connect, text } from "@vivarium/client";

const zk = await connect("127.0.0.1:2181/reporter");
const watch = await zk.addWatch("/report");
console.log("waiting for a change");
for await (const event of watch) {
  const { data } = await zk.getData(event.path, { codec: text });
  console.log(`${event.type} ${event.path}: ${data}`);
  break;
}
await zk.close();
