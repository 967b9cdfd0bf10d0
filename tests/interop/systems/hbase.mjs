// Apache HBase in distributed mode on the local file system: two masters and two region servers, with ZooKeeper-based
// log splitting.

import assert from "node:assert/strict";
import { freePorts, SESSION_MS } from "./deployment.mjs";
import { Jvm } from "./jvm.mjs";

const version = "2.6.3";
const openedPackages =
  "java.lang java.lang.reflect java.io java.net java.nio java.util java.util.concurrent sun.nio.ch jdk.internal.ref jdk.internal.misc";
const jvm = new Jvm({
  program: "Tables",
  artifacts: [`org.apache.hbase:hbase-server:${version}`],
  // Hadoop's Netty is too old for TLS in the ZooKeeper client.
  without: ["netty-all"],
  flags: openedPackages.split(" ").map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
  // Hadoop calls `Subject.getSubject`, which always throws since Java 24.
  java17: true,
});
const ROWS = 200;

export const hbase = {
  name: "hbase",
  title: "HBase",
  version,
  about: "tables, a snapshot; loss of a region server and of the master",
  security: { about: "TLS, SASL", tls: true, sasl: true },
  prepare: () => jvm.prepare(),
  at: async (deployment) => new Servers(deployment, await freePorts(4)),
};

function siteXml({ dir, zookeeper }) {
  const settingsForRole = (role) => ({
    // HBase replaces the placeholder with the system property `own.port`, which is set separately for each process.
    [`hbase.${role}.port`]: `\${own.port}`,
    [`hbase.${role}.info.port`]: -1,
    [`hbase.${role}.hostname`]: "localhost",
    [`hbase.${role}.ipc.address`]: "127.0.0.1",
  });
  const settings = {
    ...settingsForRole("master"),
    ...settingsForRole("regionserver"),
    "own.port": 0,
    "hbase.cluster.distributed": true,
    "hbase.rootdir": `file://${dir}/root`,
    "hbase.unsafe.stream.capability.enforce": false,
    "hbase.wal.provider": "filesystem",
    "hbase.zookeeper.quorum": zookeeper.addresses.join(),
    "zookeeper.session.timeout": SESSION_MS,
    "zookeeper.recovery.retry": 6,
    "hbase.client.registry.impl": "org.apache.hadoop.hbase.client.ZKConnectionRegistry",
    "hbase.client.operation.timeout": 60_000,
    "hbase.split.wal.zk.coordinated": true,
    "hbase.regionserver.handler.count": 5,
    "hbase.regionserver.msginterval": 1000,
  };
  const lines = Object.entries(settings).map(
    ([name, value]) => `<property><name>${name}</name><value>${value}</value></property>`,
  );
  return `<configuration>${lines.join("\n")}</configuration>`;
}

class Servers {
  presence = "/hbase/rs";
  #deployment;
  /** The RPC ports of the four processes: first the two masters, then the two region servers. */
  #ports;
  #call;

  /** @param {import("./deployment.mjs").Deployment} deployment */
  constructor(deployment, ports) {
    this.#deployment = deployment;
    this.#ports = ports;
    deployment.file("hbase-site.xml", siteXml(deployment));
    this.#call = jvm.client(deployment, []).call;
  }

  #start(port) {
    const main = this.#ports.indexOf(port) < 2 ? "master.HMaster" : "regionserver.HRegionServer";
    const command = jvm.command(this.#deployment, [`org.apache.hadoop.hbase.${main}`, "start"], { "own.port": port });
    this.#deployment.start(`server${port}`, command);
  }

  /** Checks the numbers of backup masters and region servers. Returns the active master's port. */
  async #assertStatus(expected) {
    // Check ZooKeeper first, because HBase's client backs off for a long time when there is no master.
    assert.equal((await this.#deployment.zookeeper.children(this.presence)).length, expected.servers);
    assert.equal((await this.#deployment.zookeeper.children("/hbase/backup-masters")).length, expected.backups);
    const { master, ...counts } = JSON.parse(await this.#call("status"));
    assert.deepEqual(counts, { ...expected, moving: 0 });
    return master;
  }

  async begin() {
    for (const port of this.#ports) this.#start(port);
    await this.#deployment.eventually("two masters and two region servers", () => this.assertHealthy());
    await this.#deployment.eventually("a table is created", () => this.#call("create", "rows"));
  }

  assertHealthy() {
    return this.#assertStatus({ backups: 1, servers: 2 });
  }

  write(round) {
    return this.#call("put", "rows", round * ROWS, ROWS);
  }

  async assertWritten(rounds) {
    assert.equal(Number(await this.#call("scan", "rows")), rounds * ROWS);
  }

  features() {
    return this.#deployment.check("a snapshot and its clone", async () => {
      await this.#call("copy", "rows", "clone");
      assert.equal(await this.#call("scan", "clone"), await this.#call("scan", "rows"));
    });
  }

  async #kill(port) {
    // Flush first, because on a local file system HBase's write-ahead log does not survive a kill.
    await this.#call("flush");
    await this.#deployment.kill(`server${port}`);
  }

  async failover(work) {
    const [master, server] = [await this.assertHealthy(), Number(await this.#call("where", "rows"))];
    await this.#kill(master);
    await this.#deployment.eventually("the backup master takes over after the active master is killed", () =>
      this.#assertStatus({ backups: 0, servers: 2 }),
    );
    await this.#deployment.eventually("the new master creates a table", () => this.#call("create", "passing"));
    await this.#deployment.check("the new master drops the table", () => this.#call("drop", "passing"));
    await this.#kill(server);
    await this.#deployment.eventually("a killed region server is detected", () =>
      this.#assertStatus({ backups: 0, servers: 1 }),
    );
    await work();
    for (const port of [master, server]) this.#start(port);
  }

  async end() {
    const deployment = this.#deployment;
    await deployment.check("the table is dropped", () => this.#call("drop", "rows"));
    await this.#call("shutdown");
    await deployment.eventually("all processes exit on shutdown, and their nodes are deleted", async () => {
      assert.deepEqual(
        this.#ports.filter((port) => deployment.isRunning(`server${port}`)),
        [],
      );
      assert.deepEqual(await deployment.zookeeper.children(this.presence), []);
    });
  }
}
