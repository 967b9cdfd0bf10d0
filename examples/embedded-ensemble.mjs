import { mkdir, writeFile } from "node:fs/promises";
import { ZooKeeper } from "@vivarium/client";
import { ClusterJob } from "@vivarium/recipes";
import { loadConfig, startServer } from "@vivarium/server";

const addresses = ["127.0.0.1:2191", "127.0.0.1:2192", "127.0.0.1:2193"];
const id = process.argv[2];
const [clientPortAddress, clientPort] = addresses[Number(id) - 1].split(":");
const dataDir = `data/${id}`;
await mkdir(dataDir, { recursive: true });
await writeFile(`${dataDir}/myid`, id);

const { config, warnings } = await loadConfig({
  overrides: {
    dataDir,
    clientPortAddress,
    clientPort,
    tickTime: 2000,
    initLimit: 10,
    syncLimit: 5,
    "autopurge.purgeInterval": 1,
    "session.generateSecret": true,
    "server.1": "127.0.0.1:2881:3881",
    "server.2": "127.0.0.1:2882:3882",
    "server.3": "127.0.0.1:2883:3883",
  },
});
for (const warning of warnings) console.warn(warning);
const server = await startServer({ config });
server.stopped.catch((error) => {
  console.error(error);
  process.exit(1);
});

const shutdown = new AbortController();
const onSignal = () => shutdown.abort();
process.once("SIGINT", onSignal).once("SIGTERM", onSignal);

const zk = new ZooKeeper(addresses.join());
await new ClusterJob(zk, "/jobs/report", { everyMs: 2000 }).run(
  (tick) => console.log(`process ${id} runs ${tick.toISOString()}`),
  { signal: shutdown.signal },
);
await zk.close({ timeoutMs: 2000 }).catch(console.error);
await server.stop({ transferLeadership: true });
