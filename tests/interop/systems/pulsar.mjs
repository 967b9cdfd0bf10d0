// Pulsar's metadata store, the layer through which brokers use ZooKeeper. Two processes use its caches, locks and
// leader election.

import assert from "node:assert/strict";
import { SESSION_MS } from "./deployment.mjs";
import { Jvm } from "./jvm.mjs";

const version = "4.0.6";
const jvm = new Jvm({
  program: "Metadata",
  artifacts: [`org.apache.pulsar:pulsar-metadata:${version}`],
  // Dependencies of the other metadata backends.
  without: ["jetcd-core-shaded", "rocksdbjni", "grpc-netty-shaded"],
});

export const pulsar = {
  name: "pulsar",
  title: "Pulsar's metadata store",
  version,
  about: "caches, versions, counters, locks; loss of the leader",
  security: { about: "TLS, SASL", tls: true, sasl: true },
  prepare: () => jvm.prepare(),
  at: (site) => new Stores(site),
};

class Stores {
  presence = "/brokers";
  #site;
  #brokers = [];

  constructor(site) {
    this.#site = site;
  }

  async #start(id) {
    const broker = jvm.client(this.#site, [this.#site.keepers.addresses.join(), SESSION_MS, id]);
    this.#brokers[id] = broker;
    await broker.ask("lock", `/brokers/${id}`);
    await broker.ask("elect");
  }

  #askAll(...order) {
    return Promise.all(this.#brokers.filter(Boolean).map(({ ask }) => ask(...order)));
  }

  async begin() {
    await this.#site.check("two brokers register", () => this.#start(0).then(() => this.#start(1)));
    await this.#site.soon("one of them leads", () => this.isWhole());
  }

  async isWhole() {
    assert.deepEqual((await this.#askAll("role")).sort(), ["Following", "Leading"]);
    assert.deepEqual(await this.#site.keepers.children(this.presence), ["0", "1"]);
  }

  write(round) {
    return this.#askAll("put", `/topics/${round}`, round);
  }

  async holds(rounds) {
    for (let round = 0; round < rounds; round++) {
      for (const value of await this.#askAll("cached", `/topics/${round}`)) assert.equal(value, String(round));
    }
    assert.equal((await this.#site.keepers.children("/topics")).length, rounds);
  }

  async features() {
    const site = this.#site;
    const [one, other] = this.#brokers;
    for (const value of ["old", "new"]) {
      await one.ask("put", "/policy", value);
      await site.soon(`the other's cache has the ${value} value`, async () =>
        assert.equal(await other.ask("cached", "/policy"), value),
      );
    }
    await site.check("an old version is refused", () =>
      assert.rejects(one.ask("putAtVersion", "/policy", 0), /BadVersion/),
    );
    await site.check("a lock has one owner", () => assert.rejects(other.ask("lock", "/brokers/0"), /LockBusy/));
    await site.check("a counter returns unique numbers", async () => assert.notEqual(...(await this.#askAll("count"))));
  }

  async failover(work) {
    const leader = (await this.#askAll("role")).indexOf("Leading");
    this.#brokers[leader].kill();
    this.#brokers[leader] = undefined;
    await this.#site.soon("the leader is killed: the other leads", async () =>
      assert.deepEqual(await this.#askAll("role"), ["Leading"]),
    );
    await work();
    await this.#start(leader);
  }

  end() {
    return this.#site.check("both close, and leave no topic and no leader", async () => {
      await this.#brokers[0].ask("delete", "/topics");
      await this.#askAll("close");
      assert.doesNotMatch(String(await this.#site.keepers.children("/")), /topics|leader/);
    });
  }
}
