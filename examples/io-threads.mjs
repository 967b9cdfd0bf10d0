// I/O threads: starts a server whose client connections are handled by a worker thread, keeps 50 connections busy, and
// prints how busy each thread was. Run it with `node examples/io-threads.mjs [threads] [seconds]`.
// The clients run in this process, on the server's main thread. To measure a server, use `vivarium bench`.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, fourLetterWord } from "@vivarium/client";
import { loadConfig, startServer } from "@vivarium/server";

// The server updates its utilization metrics every five seconds.
const [ioThreads = "1", seconds = "6"] = process.argv.slice(2);
const dataDir = await mkdtemp(join(tmpdir(), "vivarium-io-threads-"));
const overrides = { ioThreads, dataDir, clientPort: 0, "4lw.commands.whitelist": "mntr" };
const { config } = await loadConfig({ overrides });
const logger = { debug() {}, info() {}, warn: console.warn, error: console.error };
const server = await startServer({ config, logger });
try {
  const hosts = `127.0.0.1:${server.address.port}`;
  const endMs = Date.now() + 1000 * Number(seconds);
  let reads = 0;
  const readUntilEnd = async () => {
    const zk = await connect(hosts);
    do {
      await zk.getData("/");
      reads++;
    } while (Date.now() < endMs);
    await zk.close();
  };
  await Promise.all(Array.from({ length: 50 }, readUntilEnd));
  console.log(`${reads} reads`);
  const metrics = await fourLetterWord(hosts, "mntr");
  console.log(metrics.match(/^zk_(io_thread|main_thread|cpu_).*$/gm).join("\n"));
} finally {
  await server.stop();
  await rm(dataDir, { recursive: true });
}
