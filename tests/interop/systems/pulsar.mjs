// Pulsar's metadata store, the layer through which brokers use ZooKeeper. Two processes use its caches, locks and
// leader election.

import assert from "node:assert/strict";
import { SESSION_MS } from "./deployment.mjs";
import { Jvm } from "./jvm.mjs";

const version = "4.0.6";
const jvm = new Jvm({
  program: "Metadata",
  artifacts: [`org.apache.pulsar:pulsar-metadata:${version}`],
  // Exclude the dependencies that only the other metadata backends need.
  without: ["jetcd-core-shaded", "rocksdbjni", "grpc-netty-shaded"],
});

export const pulsar = {
  name: "pulsar",
  title: "Pulsar's metadata store",
  version,
  about: "caches, versions, counters, locks; loss of the leader",
  security: { about: "TLS, SASL", tls: true, sasl: true },
  prepare: () => jvm.prepare(),
  at: (deployment) => new Stores(deployment),
};

class Stores {
  presence = "/brokers";
  #deployment;
  #brokers = [];

  /** @param {import("./deployment.mjs").Deployment} deployment */
  constructor(deployment) {
    this.#deployment = deployment;
  }

  async #start(id) {
    const broker = jvm.client(this.#deployment, [this.#deployment.zookeeper.addresses.join(), SESSION_MS, id]);
    this.#brokers[id] = broker;
    await broker.call("lock", `/brokers/${id}`);
    await broker.call("elect");
  }

  #callAll(...request) {
    return Promise.all(this.#brokers.filter(Boolean).map(({ call }) => call(...request)));
  }

  async begin() {
    await this.#deployment.check("two brokers register", () => this.#start(0).then(() => this.#start(1)));
    await this.#deployment.eventually("one broker becomes leader", () => this.assertHealthy());
  }

  async assertHealthy() {
    assert.deepEqual((await this.#callAll("role")).sort(), ["Following", "Leading"]);
    assert.deepEqual(await this.#deployment.zookeeper.children(this.presence), ["0", "1"]);
  }

  write(round) {
    return this.#callAll("put", `/topics/${round}`, round);
  }

  async assertWritten(rounds) {
    for (let round = 0; round < rounds; round++) {
      for (const value of await this.#callAll("cached", `/topics/${round}`)) assert.equal(value, String(round));
    }
    assert.equal((await this.#deployment.zookeeper.children("/topics")).length, rounds);
  }

  async features() {
    const deployment = this.#deployment;
    const [firstBroker, secondBroker] = this.#brokers;
    for (const value of ["old", "new"]) {
      await firstBroker.call("put", "/policy", value);
      await deployment.eventually(`the second broker's cache has the ${value} value`, async () =>
        assert.equal(await secondBroker.call("cached", "/policy"), value),
      );
    }
    await deployment.check("a write with an outdated version is rejected", () =>
      assert.rejects(firstBroker.call("putAtVersion", "/policy", 0), /BadVersion/),
    );
    await deployment.check("the second broker cannot acquire a lock that the first broker holds", () =>
      assert.rejects(secondBroker.call("lock", "/brokers/0"), /LockBusy/),
    );
    await deployment.check("a counter returns unique numbers", async () => {
      const [first, second] = await this.#callAll("count");
      assert.notEqual(first, second);
    });
  }

  async failover(work) {
    const leader = (await this.#callAll("role")).indexOf("Leading");
    this.#brokers[leader].kill();
    this.#brokers[leader] = undefined;
    await this.#deployment.eventually("the second broker becomes leader after the leading broker is killed", async () =>
      assert.deepEqual(await this.#callAll("role"), ["Leading"]),
    );
    await work();
    await this.#start(leader);
  }

  end() {
    return this.#deployment.check("no topic or leader node remains after both brokers close", async () => {
      await this.#brokers[0].call("delete", "/topics");
      await this.#callAll("close");
      assert.doesNotMatch(String(await this.#deployment.zookeeper.children("/")), /topics|leader/);
    });
  }
}
