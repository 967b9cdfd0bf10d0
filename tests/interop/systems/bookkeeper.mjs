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
  at: async (site) => new Bookies(site, await freePorts(5)),
};

function settingsFile(site, port) {
  return site.file(`bookie${port}.conf`, {
    metadataServiceUri: `zk+hierarchical://${site.keepers.addresses.join(";")}/ledgers`,
    zkTimeout: SESSION_MS,
    zkEnableSecurity: site.isSecure,
    bookiePort: port,
    advertisedAddress: "127.0.0.1",
    listeningInterface: "lo",
    allowLoopback: true,
    journalDirectory: join(site.dir, `journal${port}`),
    ledgerDirectories: join(site.dir, `ledgers${port}`),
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
  #site;
  #ports;
  /** The settings file for the client and for autorecovery. */
  #file;
  #ask;
  /** Ledger IDs by round. */
  #ledgers = [];

  constructor(site, [spare, ...ports]) {
    this.#site = site;
    this.#ports = ports;
    this.#file = settingsFile(site, spare);
    this.#ask = jvm.client(site, [this.#file]).ask;
  }

  #start(port) {
    const words = ["org.apache.bookkeeper.server.Main", "--conf", settingsFile(this.#site, port)];
    this.#site.start(`bookie${port}`, jvm.command(this.#site, words));
  }

  async #available(ports) {
    const expected = [...ports.map((port) => `127.0.0.1:${port}`).sort(), "readonly"];
    assert.deepEqual(await this.#site.keepers.children(this.presence), expected);
  }

  async #has(id, entries) {
    assert.equal(Number(await this.#ask("read", id)), entries);
  }

  async begin() {
    await this.#site.check("a new cluster is initialized", async () => assert.equal(await this.#ask("found"), "true"));
    for (const port of this.#ports) this.#start(port);
    await this.#site.soon("four bookies are available", () => this.isWhole());
  }

  isWhole() {
    return this.#available(this.#ports);
  }

  async #openLedger() {
    const id = await this.#ask("create");
    await this.#ask("add", ENTRIES);
    return id;
  }

  async write(round) {
    this.#ledgers[round] = await this.#openLedger();
    await this.#ask("close");
  }

  async holds() {
    for (const id of this.#ledgers) await this.#has(id, ENTRIES);
  }

  async features() {
    const id = await this.#openLedger();
    await this.#site.check("a reader fences the writer off", async () => {
      await this.#has(id, ENTRIES);
      await assert.rejects(this.#ask("add", 1), /LedgerFenced/);
    });
    await this.#ask("delete", id);
    await this.#site.check("a deleted ledger is gone", () => assert.rejects(this.#ask("read", id), /NoSuchLedger/));
  }

  async failover(work) {
    const [site, ask] = [this.#site, this.#ask];
    // Autorecovery runs only during this step, because it exits by design when it loses its ZooKeeper session.
    site.start(
      "recovery",
      jvm.command(site, ["org.apache.bookkeeper.replication.AutoRecoveryMain", "--conf", this.#file]),
    );
    const id = await this.#openLedger();
    const [, port] = /:(\d+)/.exec(await ask("where", id));
    await site.kill(`bookie${port}`);
    await site.check("the writer continues after a bookie is killed", () =>
      ask("add", ENTRIES).then(() => ask("close")),
    );
    await site.soon("the bookie's node is deleted", () =>
      this.#available(this.#ports.filter((other) => other !== Number(port))),
    );
    await site.soon("autorecovery moves all ledgers off it", async () => {
      for (const each of [id, ...this.#ledgers]) assert.doesNotMatch(await ask("where", each), new RegExp(`:${port}`));
      await this.#has(id, 2 * ENTRIES);
    });
    await site.check("autorecovery was elected auditor", async () =>
      assert.match(await ask("auditor"), /^127\.0\.0\.1:/),
    );
    await site.stop("recovery");
    await work();
    this.#start(port);
  }

  async end() {
    const site = this.#site;
    await site.stop(...this.#ports.map((port) => `bookie${port}`));
    await site.soon("the bookies stop, and their nodes are deleted", () => this.#available([]));
    await site.check("the cluster is removed", async () => {
      await this.#ask("nuke");
      assert.deepEqual(await site.keepers.children("/"), ["zookeeper"]);
    });
  }
}
