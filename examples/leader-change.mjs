// Leader change: starts three servers in this process and stops the leader. A client of a follower stays connected, and
// its watch and its ephemeral node survive. Run it with `node examples/leader-change.mjs [connectionHoldMs] [port]`.
// With connectionHoldMs 0, the client is disconnected, as on Apache ZooKeeper.
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { CreateMode, connect } from "@vivarium/client";
import { loadConfig, startServer } from "@vivarium/server";

const [connectionHoldMs = "2000", firstPort = "12181"] = process.argv.slice(2);
const directory = await mkdtemp(join(tmpdir(), "vivarium-leader-change-"));
const ids = [1, 2, 3];
const portOf = (/** @type {number} */ id) => Number(firstPort) + id - 1;
const members = Object.fromEntries(
  ids.map((id) => [`server.${id}`, `127.0.0.1:${portOf(id) + 1000}:${portOf(id) + 2000}`]),
);
const servers = await Promise.all(ids.map(startMember));
try {
  const { leader, followers } = await untilServing();
  const [zk, writer] = await Promise.all(followers.map((follower) => connect(addressOf(follower))));
  let disconnections = 0;
  zk.onSessionEvent(({ type }) => {
    if (type === "suspended") disconnections++;
  });
  await zk.create("/worker", "alive", { mode: CreateMode.EPHEMERAL });
  const watch = await zk.addWatch("/news");

  // This is what SIGTERM does.
  await leader.stop({ transferLeadership: true });
  console.log("stopped the leader");
  await writer.create("/news", "written under the new leader");
  for await (const event of watch) {
    console.log(event.type, event.path);
    break;
  }
  console.log(`/worker is ${(await zk.getData("/worker")).data}`);
  console.log(`disconnections: ${disconnections}`);
  await Promise.all([zk.close(), writer.close()]);
} finally {
  await Promise.all(servers.map((server) => server.stop()));
  await rm(directory, { recursive: true });
}

/** @param {number} id */
async function startMember(id) {
  const dataDir = join(directory, String(id));
  await mkdir(dataDir);
  await writeFile(join(dataDir, "myid"), String(id));
  const overrides = {
    dataDir,
    clientPort: portOf(id),
    clientPortAddress: "127.0.0.1",
    initLimit: 10,
    syncLimit: 5,
    connectionHoldMs,
    ...members,
  };
  const { config } = await loadConfig({ overrides });
  return startServer({ config });
}

/** @param {import("@vivarium/server").RunningServer} server */
function addressOf(server) {
  return `127.0.0.1:${server.address.port}`;
}

/** Waits until the first election has ended. */
async function untilServing() {
  for (;;) {
    const leader = servers.find((server) => server.status().role === "leader");
    const followers = servers.filter((server) => server.status().role === "follower");
    if (leader !== undefined && followers.length === 2) return { leader, followers };
    await delay(50);
  }
}
