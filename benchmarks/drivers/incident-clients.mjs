// The @vivarium/client clients of the `failover` suites. benchmarks/src/comparison/incident-clients.ts describes the
// output, and the arguments that follow CHECKOUT.
// Usage: node incident-clients.mjs CHECKOUT HOSTS CLIENT...
import { join } from "node:path";
import process from "node:process";
import { setTimeout as wait } from "node:timers/promises";

const [checkout, hosts, ...clients] = process.argv.slice(2);
const entryPoint = (name) => join(checkout, "packages", name, "dist", "index.js");
/** @type {typeof import("@vivarium/client")} */
const { connect } = await import(entryPoint("client"));
/** @type {typeof import("@vivarium/recipes")} */
const { LeaderLatch } = await import(entryPoint("recipes"));

const EVENTS = { connected: "connected", suspended: "disconnected", expired: "lostSession" };
const DATA = new Uint8Array(100);

/** A client chooses its server at random, so this creates clients until one chooses `server`. */
async function connectTo(server, options) {
  for (;;) {
    const zk = await connect(hosts, { ...options, connectTimeoutMs: 60_000 });
    if (zk.server === server) return zk;
    await zk.close();
  }
}

async function run(name, server, sessionTimeoutMs, intervalMs) {
  const report = (event) => console.log(`${name} ${event} ${Date.now()}`);
  const onSessionEvent = ({ type }) => {
    if (type in EVENTS) report(EVENTS[type]);
  };
  const zk = await connectTo(server, { sessionTimeoutMs, onSessionEvent });
  const latch = new LeaderLatch(zk, `/${name}`);
  latch.onChange((leadership) => {
    if (leadership === null) report("lostLeadership");
  });
  await latch.waitForLeadership();
  report("ready");
  while (intervalMs > 0) {
    report("call");
    await zk.setData("/", DATA).then(
      () => report("ok"),
      () => report("failed"),
    );
    await wait(intervalMs);
  }
}

process.stdin.on("end", () => process.exit()).resume();
await Promise.all(
  clients.map((client) => {
    const [name, server, sessionTimeoutMs, intervalMs] = client.split(",");
    return run(name, server, Number(sessionTimeoutMs), Number(intervalMs));
  }),
);
