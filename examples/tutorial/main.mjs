import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "@vivarium/client";
import { startReporter } from "./reporter.mjs";

const [name, port] = process.argv.slice(2);
const zk = await connect("127.0.0.1:2181/reporter");
const reporter = await startReporter(zk, name, console.log);

const writeReport = () =>
  reporter.writeReport().catch((error) => console.error(error.message));
await writeReport();
const timer = setInterval(writeReport, 1000);

const server = createServer((_request, response) =>
  response.end(`${JSON.stringify(reporter.status())}\n`),
);
await once(server.listen(Number(port), "127.0.0.1"), "listening");
console.log(`${name} listens on port ${port}, pid ${process.pid}`);

async function onSignal() {
  clearInterval(timer);
  server.close();
  await zk.close();
}
process.once("SIGINT", onSignal).once("SIGTERM", onSignal);
