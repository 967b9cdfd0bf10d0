// Apache BookKeeper with four bookies and autorecovery, which re-replicates the ledgers of a lost bookie.

import assert from "node:assert/strict";
import { join } from "node:path";
import { freePorts, SESSION_MS } from "./deployment.mjs";
import { Jvm } from "./jvm.mjs";

const version = "4.17.2";
const jvm = new Jvm({ program: "Ledgers", artifacts: [`org.apache.bookkeeper:bookkeeper-server:${version}`] });
const ENTRIES = 30;

export const bookkeeper = {
  name: "bookkeeper",
  title: "BookKeeper",
  version,
  about: "ledgers, fencing; loss of a bookie under a writer, autorecovery",
  security: {
    about: "TLS, SASL, `zkEnableSecurity`",
    tls: true,
    sasl: true,
    guards: { path: "/ledgers/available", scheme: "sasl" },
  },
  prepare: () => jvm.prepare(),
  at: async (deployment) => new Bookies(deployment, await freePorts(5)),
};

/** @param {import("./deployment.mjs").Deployment} deployment */
function settingsFile(deployment, port) {
  return deployment.file(`bookie${port}.conf`, {
    metadataServiceUri: `zk+hierarchical://${deployment.zookeeper.addresses.join(";")}/ledgers`,
    zkTimeout: SESSION_MS,
    zkEnableSecurity: deployment.isSecure,
    bookiePort: port,
    advertisedAddress: "127.0.0.1",
    listeningInterface: "lo",
    allowLoopback: true,
    journalDirectory: join(deployment.dir, `journal${port}`),
    ledgerDirectories: join(deployment.dir, `ledgers${port}`),
    journalPreAllocSizeMB: 4,
    entryLogFilePreallocationEnabled: false,
    diskUsageThreshold: 0.99,
    diskUsageWarnThreshold: 0.98,
    openLedgerRereplicationGracePeriod: 3000,
    rwRereplicateBackoffMs: 1000,
  });
}

class Bookies {
  presence = "/ledgers/available";
  #deployment;
  #ports;
  /** The settings file for the client and for autorecovery. */
  #file;
  #call;
  /** Ledger IDs by round. */
  #ledgers = [];
  /** The ports of the bookies that were restarted after an exit of their own. A second exit fails the test. */
  #restarted = new Set();

  /**
   * @param {import("./deployment.mjs").Deployment} deployment
   * @param {number[]} ports
   */
  constructor(deployment, [spare, ...ports]) {
    this.#deployment = deployment;
    this.#ports = ports;
    this.#file = settingsFile(deployment, spare);
    this.#call = jvm.client(deployment, [this.#file]).call;
  }

  #start(port) {
    const mainArgs = ["org.apache.bookkeeper.server.Main", "--conf", settingsFile(this.#deployment, port)];
    this.#deployment.start(`bookie${port}`, jvm.command(this.#deployment, mainArgs));
  }

  /**
   * A bookie with a new session waits one session timeout for its old node to be deleted, and then exits. A restarted
   * server keeps the old session for up to one tick longer than that (docs/reference/powered-by.md).
   */
  #restartUnregisteredBookies() {
    for (const port of this.#ports) {
      const message = `NodeExists for ${this.presence}/127.0.0.1:${port}`;
      if (this.#restarted.has(port) || !this.#deployment.hasExitedWith(`bookie${port}`, message)) continue;
      this.#restarted.add(port);
      console.log(`  restarting bookie${port}, which exited before its old session expired`);
      this.#start(port);
    }
  }

  async #assertAvailable(ports) {
    const expected = [...ports.map((port) => `127.0.0.1:${port}`).sort(), "readonly"];
    assert.deepEqual(await this.#deployment.zookeeper.children(this.presence), expected);
  }

  async #assertEntryCount(id, entries) {
    assert.equal(Number(await this.#call("read", id)), entries);
  }

  async begin() {
    await this.#deployment.check("a new cluster is initialized", async () =>
      assert.equal(await this.#call("found"), "true"),
    );
    for (const port of this.#ports) this.#start(port);
    await this.#deployment.eventually("four bookies are available", () => this.assertHealthy());
  }

  assertHealthy() {
    this.#restartUnregisteredBookies();
    return this.#assertAvailable(this.#ports);
  }

  async #openLedger() {
    const id = await this.#call("create");
    await this.#call("add", ENTRIES);
    return id;
  }

  async write(round) {
    this.#restartUnregisteredBookies();
    this.#ledgers[round] = await this.#openLedger();
    await this.#call("close");
  }

  async assertWritten() {
    for (const id of this.#ledgers) await this.#assertEntryCount(id, ENTRIES);
  }

  async features() {
    const id = await this.#openLedger();
    await this.#deployment.check("a reader fences the writer off", async () => {
      await this.#assertEntryCount(id, ENTRIES);
      await assert.rejects(this.#call("add", 1), /LedgerFenced/);
    });
    await this.#call("delete", id);
    await this.#deployment.check("a deleted ledger is gone", () =>
      assert.rejects(this.#call("read", id), /NoSuchLedger/),
    );
  }

  async failover(work) {
    const [deployment, call] = [this.#deployment, this.#call];
    // Autorecovery runs only during this step, because it exits by design when it loses its ZooKeeper session.
    deployment.start(
      "recovery",
      jvm.command(deployment, ["org.apache.bookkeeper.replication.AutoRecoveryMain", "--conf", this.#file]),
    );
    const id = await this.#openLedger();
    const [, port] = /:(\d+)/.exec(await call("where", id));
    await deployment.kill(`bookie${port}`);
    await deployment.check("the writer continues after a bookie is killed", () =>
      call("add", ENTRIES).then(() => call("close")),
    );
    await deployment.eventually("the bookie's node is deleted", () =>
      this.#assertAvailable(this.#ports.filter((other) => other !== Number(port))),
    );
    await deployment.eventually("autorecovery moves all ledgers off the killed bookie", async () => {
      for (const ledgerId of [id, ...this.#ledgers])
        assert.doesNotMatch(await call("where", ledgerId), new RegExp(`:${port}`));
      await this.#assertEntryCount(id, 2 * ENTRIES);
    });
    await deployment.check("autorecovery was elected auditor", async () =>
      assert.match(await call("auditor"), /^127\.0\.0\.1:/),
    );
    await deployment.stop("recovery");
    await work();
    this.#start(port);
  }

  async end() {
    const deployment = this.#deployment;
    await deployment.stop(...this.#ports.map((port) => `bookie${port}`));
    await deployment.eventually("the bookies stop, and their nodes are deleted", () => this.#assertAvailable([]));
    await deployment.check("the cluster is removed", async () => {
      await this.#call("nuke");
      assert.deepEqual(await deployment.zookeeper.children("/"), ["zookeeper"]);
    });
  }
}
