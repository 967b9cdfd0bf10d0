// A two-node SolrCloud with a two-shard collection that is replicated on both nodes.

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { freePorts, PATIENCE_MS, SESSION_MS } from "./deployment.mjs";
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
  at: async (site) => new Cloud(site, await freePorts(2)),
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
  #site;
  #ports;

  constructor(site, ports) {
    this.#site = site;
    this.#ports = ports;
  }

  #start(port) {
    const site = this.#site;
    const home = dirname(site.file(`node${port}/solr.xml`, solrXml(site, port)));
    const properties = {
      zkHost: site.keepers.addresses.join(),
      "solr.install.dir": site.dir,
      "solr.authorization.superuser": LOGIN.user,
    };
    site.start(`node${port}`, jvm.command(site, ["SolrNode", home, port], properties));
  }

  get #running() {
    return this.#ports.filter((port) => this.#site.isRunning(`node${port}`));
  }

  async #call(path, { port = this.#running[0], body, type = "application/json" } = {}) {
    const post = body && { method: "POST", body, headers: { "content-type": type } };
    const response = await fetch(`http://127.0.0.1:${port}/solr/${path}`, {
      ...post,
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    const text = await response.text();
    assert.ok(response.ok, text.slice(0, 600));
    return JSON.parse(text);
  }

  #admin(action, parameters, options) {
    return this.#call(`admin/collections?${new URLSearchParams({ action, ...parameters })}`, options);
  }

  async #found(name, port) {
    return (await this.#call(`${name}/select?q=*:*&rows=0`, { port })).response.numFound;
  }

  async #live(count) {
    assert.equal((await this.#site.keepers.children(this.presence)).length, count);
  }

  async begin() {
    const site = this.#site;
    for (const port of this.#ports) this.#start(port);
    await site.soon("two nodes are live", () => this.isWhole());
    for (const [file, body] of Object.entries(configset)) {
      const path = `admin/configs?action=UPLOAD&name=books&filePath=${file}`;
      await site.check(`${file} is uploaded`, () => this.#call(path, { body, type: "application/octet-stream" }));
    }
    const collection = { name: "books", numShards: 2, replicationFactor: 2, "collection.configName": "books" };
    // On a busy machine, creating the first cores can time out. Solr then rolls the collection back, so retry.
    await site.soon("a collection is created", () => this.#admin("CREATE", collection));
  }

  async isWhole() {
    await this.#live(2);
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

  async holds(rounds) {
    for (const port of this.#running) assert.equal(await this.#found("books", port), rounds * DOCUMENTS);
    const { round } = await this.#site.keepers.json("/collections/books/collectionprops.json");
    assert.equal(Number(round), rounds - 1);
  }

  async features() {
    await this.#admin("CREATEALIAS", { name: "shelf", collections: "books" });
    await this.#site.soon("an alias works on the other node", async () =>
      assert.equal(await this.#found("shelf", this.#ports[1]), await this.#found("books")),
    );
    await this.#admin("DELETEALIAS", { name: "shelf" });
    await this.#site.check("the overseer responds through its queue", async () =>
      assert.match((await this.#admin("OVERSEERSTATUS")).leader, /_solr$/),
    );
    await this.#admin("CLUSTERPROP", { name: "maxCoresPerNode", val: 50 });
    await this.#site.soon("a property of the cluster reaches the other node", async () => {
      const { cluster } = await this.#admin("CLUSTERSTATUS", {}, { port: this.#ports[1] });
      assert.equal(cluster.properties.maxCoresPerNode, "50");
    });
    await this.#admin("SPLITSHARD", { collection: "books", shard: "shard1" });
    await this.#site.soon("a shard is split", () => this.isWhole());
  }

  async failover(work) {
    const overseer = async () => /:(\d+)_solr/.exec((await this.#site.keepers.json("/overseer_elect/leader")).id)[1];
    const port = await overseer();
    await this.#site.kill(`node${port}`);
    await this.#site.soon("the overseer is killed: the other takes over", async () =>
      assert.notEqual(await overseer(), port),
    );
    await work();
    this.#start(port);
  }

  async end() {
    const site = this.#site;
    await this.#admin("DELETE", { name: "books" });
    await site.soon("a deleted collection is removed from ZooKeeper", async () =>
      assert.deepEqual(await site.keepers.children("/collections"), []),
    );
    await site.stop(...this.#ports.map((port) => `node${port}`));
    await site.soon("nodes stop, and none is live", () => this.#live(0));
  }
}
