// Apache Kafka in ZooKeeper mode, under a chroot: two brokers, one of which is the controller.

import assert from "node:assert/strict";
import { join } from "node:path";
import { PASSWORD } from "../tls/stores.mjs";
import { freePorts, SESSION_MS } from "./deployment.mjs";
import { Jvm } from "./jvm.mjs";
import { STORES } from "./security.mjs";

const version = "3.9.1";
const jvm = new Jvm({ program: "Topics", artifacts: [`org.apache.kafka:kafka_2.13:${version}`] });
const MESSAGES = 500;
const DAY_MS = 86_400_000;

export const kafka = {
  name: "kafka",
  title: "Kafka",
  version,
  about: "topics, groups, SCRAM, ACLs, quotas, reassignment; loss of the controller",
  security: {
    about: "TLS, SASL, `zookeeper.set.acl`",
    tls: true,
    sasl: true,
    guards: { path: "/kafka/brokers/topics/events", scheme: "sasl" },
  },
  prepare: () => jvm.prepare(),
  at: async (site) => new Brokers(site, await freePorts(4)),
};

const settings = {
  "zookeeper.session.timeout.ms": SESSION_MS,
  "zookeeper.connection.timeout.ms": 60_000,
  "sasl.enabled.mechanisms": "SCRAM-SHA-256",
  "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config":
    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
  "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
  "super.users": "User:ANONYMOUS",
  "auto.create.topics.enable": false,
  "offsets.topic.num.partitions": 2,
  "offsets.topic.replication.factor": 2,
  "group.initial.rebalance.delay.ms": 0,
  "log.cleaner.dedupe.buffer.size": 8 << 20,
  "controlled.shutdown.max.retries": 1,
};

const secureSettings = {
  "zookeeper.set.acl": true,
  "zookeeper.ssl.client.enable": true,
  "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
  "zookeeper.ssl.keystore.location": STORES.keyStore,
  "zookeeper.ssl.keystore.password": PASSWORD,
  "zookeeper.ssl.truststore.location": STORES.trustStore,
  "zookeeper.ssl.truststore.password": PASSWORD,
};

class Brokers {
  presence = "/kafka/brokers/ids";
  #site;
  #open;
  #withLogin;
  #zookeeper;
  #ask;
  #partitions = 4;

  constructor(site, ports) {
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.#site = site;
    this.#open = addresses.slice(0, 2);
    this.#withLogin = addresses.slice(2);
    this.#zookeeper = `${site.keepers.addresses}/kafka`;
    this.#ask = jvm.client(site, [this.#open.join(), this.#withLogin.join(), this.#zookeeper]).ask;
  }

  #start(id) {
    const site = this.#site;
    const file = site.file(`broker${id}.properties`, {
      ...settings,
      ...(site.isSecure && secureSettings),
      "broker.id": id,
      "zookeeper.connect": this.#zookeeper,
      listeners: `PLAINTEXT://${this.#open[id]},SASL_PLAINTEXT://${this.#withLogin[id]}`,
      "log.dirs": join(site.dir, `data${id}`),
    });
    site.start(`broker${id}`, jvm.command(site, ["kafka.Kafka", file]));
  }

  async #registered(...ids) {
    assert.deepEqual(await this.#site.keepers.children(this.presence), ids.map(String));
  }

  async #inSync(partitions) {
    assert.equal(Number(await this.#ask("inSync")), partitions);
  }

  async begin() {
    for (const id of [0, 1]) this.#start(id);
    await this.#site.soon("two brokers are registered", () => this.#registered(0, 1));
    await this.#site.soon("a topic is created", () => this.#ask("create", this.#partitions));
    await this.#site.soon("its replicas are in sync", () => this.isWhole());
  }

  async isWhole() {
    await this.#registered(0, 1);
    await this.#inSync(this.#partitions);
  }

  async write(round) {
    await this.#ask("produce", round * MESSAGES, MESSAGES);
    // Producing messages does not involve ZooKeeper, but changing a setting does.
    await this.#ask("configure", "retention.ms", DAY_MS + round);
  }

  async holds(rounds) {
    assert.equal(Number(await this.#ask("consume", rounds * MESSAGES)), rounds * MESSAGES);
    const { config } = await this.#site.keepers.json("/kafka/config/topics/events");
    assert.equal(Number(config["retention.ms"]), DAY_MS + rounds - 1);
  }

  async features() {
    const [site, ask] = [this.#site, this.#ask];
    const refused = (password, why) => () => assert.rejects(ask("produceAsAlice", password), why);
    this.#partitions = 6;
    await ask("grow", this.#partitions);
    await site.soon("partitions are added", () => this.isWhole());
    await site.check("a quota is set", async () => assert.match(await ask("limit", "bob", 12345), /12345/));
    await ask("configureBrokers", "message.max.bytes", 2_000_000);
    await site.soon("a default reaches both brokers", async () => {
      for (const id of [0, 1]) assert.equal(await ask("settingOf", id, "message.max.bytes"), "2000000");
    });
    await ask("configureDirectly", "users", "alice", "SCRAM-SHA-256=[password=right]");
    await site.soon(
      "a user written to ZooKeeper authenticates but is not authorized",
      refused("right", /TopicAuthorization/),
    );
    await site.check("a wrong password is refused", refused("wrong", /SaslAuthentication/));
    await ask("allow");
    await site.soon("an ACL lets the user write", () => ask("produceAsAlice", "right"));
    await ask("forbid");
    await site.soon("without the ACL the user is rejected again", refused("right", /TopicAuthorization/));
    await ask("reassign", 1);
    await site.soon("a partition is reassigned", () => this.#inSync(this.#partitions - 1));
    await ask("reassign", 2);
    await site.soon("the partition is reassigned back", () => this.isWhole());
  }

  async failover(work) {
    const site = this.#site;
    const controller = async () => (await site.keepers.json("/kafka/controller")).brokerid;
    const id = await controller();
    await site.kill(`broker${id}`);
    await site.soon("the controller is killed: the other takes over", async () => {
      assert.equal(await controller(), 1 - id);
      await this.#registered(1 - id);
    });
    await work();
    this.#start(id);
    await site.soon("the broker rejoins and leads its preferred partitions", async () => {
      await this.isWhole();
      assert.equal(Number(await this.#ask("electPreferred")), this.#partitions);
    });
  }

  async end() {
    const site = this.#site;
    await this.#ask("delete");
    await site.soon("a deleted topic is removed from ZooKeeper", async () => {
      assert.deepEqual(await site.keepers.children("/kafka/brokers/topics"), ["__consumer_offsets"]);
      assert.deepEqual(await site.keepers.children("/kafka/admin/delete_topics"), []);
    });
    await site.check("the brokers stop, and their nodes are deleted immediately", () =>
      site.stop("broker1", "broker0").then(() => this.#registered()),
    );
  }
}
