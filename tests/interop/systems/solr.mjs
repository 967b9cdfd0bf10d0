// A two-node SolrCloud with a two-shard collection that is replicated on both nodes.

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { freePorts, SESSION_MS, TIMEOUT_MS } from "./deployment.mjs";
import { Jvm } from "./jvm.mjs";
import { LOGIN } from "./security.mjs";

const version = "9.9.0";
const jvm = new Jvm({
  program: "SolrNode",
  artifacts: ["core", "solrj", "test-framework"].map((name) => `org.apache.solr:solr-${name}:${version}`),
});
const DOCUMENTS = 100;

export const solr = {
  name: "solr",
  title: "Solr",
  version,
  about: "a configset, a collection, an alias, a shard split; loss of the overseer",
  security: {
    about: "TLS, SASL, `SaslZkACLProvider`",
    tls: true,
    sasl: true,
    guards: { path: "/collections/books", scheme: "sasl" },
  },
  prepare: () => jvm.prepare(),
  at: async (deployment) => new Cloud(deployment, await freePorts(2)),
};

const configset = {
  "solrconfig.xml": `<config><luceneMatchVersion>9.12</luceneMatchVersion><schemaFactory class="ClassicIndexSchemaFactory"/>
    <updateHandler class="solr.DirectUpdateHandler2"><updateLog/></updateHandler>
    <requestHandler name="/select" class="solr.SearchHandler"/></config>`,
  "schema.xml": `<schema name="books" version="1.6">
    <fieldType name="string" class="solr.StrField"/><fieldType name="long" class="solr.LongPointField" docValues="true"/>
    <field name="id" type="string"/><field name="_version_" type="long"/><uniqueKey>id</uniqueKey></schema>`,
};

const solrXml = ({ isSecure }, port) => `<solr><metrics enabled="false"/><solrcloud>
  <str name="host">127.0.0.1</str><int name="hostPort">${port}</int><str name="hostContext">solr</str>
  <int name="zkClientTimeout">${SESSION_MS}</int>
  ${isSecure ? '<str name="zkACLProvider">org.apache.solr.common.cloud.SaslZkACLProvider</str>' : ""}
</solrcloud></solr>`;

class Cloud {
  presence = "/live_nodes";
  #deployment;
  #ports;

  /** @param {import("./deployment.mjs").Deployment} deployment */
  constructor(deployment, ports) {
    this.#deployment = deployment;
    this.#ports = ports;
  }

  #start(port) {
    const deployment = this.#deployment;
    const solrHome = dirname(deployment.file(`node${port}/solr.xml`, solrXml(deployment, port)));
    const properties = {
      zkHost: deployment.zookeeper.addresses.join(),
      "solr.install.dir": deployment.dir,
      "solr.authorization.superuser": LOGIN.user,
    };
    deployment.start(`node${port}`, jvm.command(deployment, ["SolrNode", solrHome, port], properties));
  }

  get #running() {
    return this.#ports.filter((port) => this.#deployment.isRunning(`node${port}`));
  }

  /**
   * @param {string} path
   * @param {{port?: number, body?: string | Buffer, type?: string}} [options]
   */
  async #call(path, { port = this.#running[0], body, type = "application/json" } = {}) {
    const post = body && { method: "POST", body, headers: { "content-type": type } };
    const response = await fetch(`http://127.0.0.1:${port}/solr/${path}`, {
      ...post,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const text = await response.text();
    assert.ok(response.ok, text.slice(0, 600));
    return JSON.parse(text);
  }

  #admin(action, parameters, options) {
    return this.#call(`admin/collections?${new URLSearchParams({ action, ...parameters })}`, options);
  }

  async #countDocuments(name, port) {
    return (await this.#call(`${name}/select?q=*:*&rows=0`, { port })).response.numFound;
  }

  async #assertLiveNodes(count) {
    assert.equal((await this.#deployment.zookeeper.children(this.presence)).length, count);
  }

  async begin() {
    const deployment = this.#deployment;
    for (const port of this.#ports) this.#start(port);
    await deployment.eventually("two nodes are live", () => this.assertHealthy());
    for (const [file, body] of Object.entries(configset)) {
      const path = `admin/configs?action=UPLOAD&name=books&filePath=${file}`;
      await deployment.check(`${file} is uploaded`, () => this.#call(path, { body, type: "application/octet-stream" }));
    }
    const collection = { name: "books", numShards: 2, replicationFactor: 2, "collection.configName": "books" };
    // On a busy machine, creating the first cores can time out. Solr then rolls the collection back, so retry.
    await deployment.eventually("a collection is created", () => this.#admin("CREATE", collection));
  }

  async assertHealthy() {
    await this.#assertLiveNodes(2);
    for (const port of this.#ports) {
      const { cluster } = await this.#admin("CLUSTERSTATUS", {}, { port });
      for (const { health, shards } of Object.values(cluster.collections)) {
        assert.equal(health, "GREEN");
        for (const { state } of Object.values(shards)) assert.match(state, /^(in)?active$/);
      }
    }
  }

  async write(round) {
    const documents = Array.from({ length: DOCUMENTS }, (_, index) => ({ id: `${round}-${index}` }));
    await this.#call("books/update?commit=true", { body: JSON.stringify(documents) });
    await this.#admin("COLLECTIONPROP", { name: "books", propertyName: "round", propertyValue: round });
  }

  async assertWritten(rounds) {
    for (const port of this.#running) assert.equal(await this.#countDocuments("books", port), rounds * DOCUMENTS);
    const { round } = await this.#deployment.zookeeper.json("/collections/books/collectionprops.json");
    assert.equal(Number(round), rounds - 1);
  }

  async features() {
    await this.#admin("CREATEALIAS", { name: "shelf", collections: "books" });
    await this.#deployment.eventually("an alias works on the other node", async () =>
      assert.equal(await this.#countDocuments("shelf", this.#ports[1]), await this.#countDocuments("books")),
    );
    await this.#admin("DELETEALIAS", { name: "shelf" });
    await this.#deployment.check("the overseer responds through its queue", async () =>
      assert.match((await this.#admin("OVERSEERSTATUS")).leader, /_solr$/),
    );
    await this.#admin("CLUSTERPROP", { name: "maxCoresPerNode", val: 50 });
    await this.#deployment.eventually("a property of the cluster reaches the other node", async () => {
      const { cluster } = await this.#admin("CLUSTERSTATUS", {}, { port: this.#ports[1] });
      assert.equal(cluster.properties.maxCoresPerNode, "50");
    });
    await this.#admin("SPLITSHARD", { collection: "books", shard: "shard1" });
    await this.#deployment.eventually("a shard is split", () => this.assertHealthy());
  }

  async failover(work) {
    const overseer = async () =>
      /:(\d+)_solr/.exec((await this.#deployment.zookeeper.json("/overseer_elect/leader")).id)[1];
    const port = await overseer();
    await this.#deployment.kill(`node${port}`);
    await this.#deployment.eventually("the second node becomes overseer after the overseer is killed", async () =>
      assert.notEqual(await overseer(), port),
    );
    await work();
    this.#start(port);
  }

  async end() {
    const deployment = this.#deployment;
    await this.#admin("DELETE", { name: "books" });
    await deployment.eventually("a deleted collection is removed from ZooKeeper", async () =>
      assert.deepEqual(await deployment.zookeeper.children("/collections"), []),
    );
    await deployment.stop(...this.#ports.map((port) => `node${port}`));
    await deployment.eventually("no live node remains after both nodes stop", () => this.#assertLiveNodes(0));
  }
}
