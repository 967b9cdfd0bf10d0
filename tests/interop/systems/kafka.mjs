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
  at: async (deployment) => new Brokers(deployment, await freePorts(4)),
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
  #deployment;
  #plaintextAddresses;
  #saslAddresses;
  #connectString;
  #call;
  #partitions = 4;

  /** @param {import("./deployment.mjs").Deployment} deployment */
  constructor(deployment, ports) {
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.#deployment = deployment;
    this.#plaintextAddresses = addresses.slice(0, 2);
    this.#saslAddresses = addresses.slice(2);
    this.#connectString = `${deployment.zookeeper.addresses}/kafka`;
    this.#call = jvm.client(deployment, [
      this.#plaintextAddresses.join(),
      this.#saslAddresses.join(),
      this.#connectString,
    ]).call;
  }

  #start(id) {
    const deployment = this.#deployment;
    const file = deployment.file(`broker${id}.properties`, {
      ...settings,
      ...(deployment.isSecure && secureSettings),
      "broker.id": id,
      "zookeeper.connect": this.#connectString,
      listeners: `PLAINTEXT://${this.#plaintextAddresses[id]},SASL_PLAINTEXT://${this.#saslAddresses[id]}`,
      "log.dirs": join(deployment.dir, `data${id}`),
    });
    deployment.start(`broker${id}`, jvm.command(deployment, ["kafka.Kafka", file]));
  }

  async #assertRegistered(...ids) {
    assert.deepEqual(await this.#deployment.zookeeper.children(this.presence), ids.map(String));
  }

  async #assertInSync(partitions) {
    assert.equal(Number(await this.#call("inSync")), partitions);
  }

  async begin() {
    for (const id of [0, 1]) this.#start(id);
    await this.#deployment.eventually("two brokers are registered", () => this.#assertRegistered(0, 1));
    await this.#deployment.eventually("a topic is created", () => this.#call("create", this.#partitions));
    await this.#deployment.eventually("its replicas are in sync", () => this.assertHealthy());
  }

  async assertHealthy() {
    await this.#assertRegistered(0, 1);
    await this.#assertInSync(this.#partitions);
  }

  async write(round) {
    await this.#call("produce", round * MESSAGES, MESSAGES);
    // Producing messages does not involve ZooKeeper, but changing a setting does.
    await this.#call("configure", "retention.ms", DAY_MS + round);
  }

  async assertWritten(rounds) {
    assert.equal(Number(await this.#call("consume", rounds * MESSAGES)), rounds * MESSAGES);
    const { config } = await this.#deployment.zookeeper.json("/kafka/config/topics/events");
    assert.equal(Number(config["retention.ms"]), DAY_MS + rounds - 1);
  }

  async features() {
    const [deployment, call] = [this.#deployment, this.#call];
    const expectRejection = (password, errorPattern) => () =>
      assert.rejects(call("produceAsAlice", password), errorPattern);
    this.#partitions = 6;
    await call("grow", this.#partitions);
    await deployment.eventually("partitions are added", () => this.assertHealthy());
    await deployment.check("a quota is set", async () => assert.match(await call("limit", "bob", 12345), /12345/));
    await call("configureBrokers", "message.max.bytes", 2_000_000);
    await deployment.eventually("a changed cluster-wide default setting reaches both brokers", async () => {
      for (const id of [0, 1]) assert.equal(await call("settingOf", id, "message.max.bytes"), "2000000");
    });
    await call("configureDirectly", "users", "alice", "SCRAM-SHA-256=[password=right]");
    await deployment.eventually(
      "a user written to ZooKeeper authenticates but is not authorized",
      expectRejection("right", /TopicAuthorization/),
    );
    await deployment.check("a wrong password is refused", expectRejection("wrong", /SaslAuthentication/));
    await call("allow");
    await deployment.eventually("an ACL lets the user write", () => call("produceAsAlice", "right"));
    await call("forbid");
    await deployment.eventually(
      "without the ACL the user is rejected again",
      expectRejection("right", /TopicAuthorization/),
    );
    await call("reassign", 1);
    await deployment.eventually("a partition is reassigned", () => this.#assertInSync(this.#partitions - 1));
    await call("reassign", 2);
    await deployment.eventually("the partition is reassigned back", () => this.assertHealthy());
  }

  async failover(work) {
    const deployment = this.#deployment;
    const controller = async () => (await deployment.zookeeper.json("/kafka/controller")).brokerid;
    const id = await controller();
    await deployment.kill(`broker${id}`);
    await deployment.eventually("the second broker becomes controller after the controller is killed", async () => {
      assert.equal(await controller(), 1 - id);
      await this.#assertRegistered(1 - id);
    });
    await work();
    this.#start(id);
    await deployment.eventually("the broker rejoins and leads its preferred partitions", async () => {
      await this.assertHealthy();
      assert.equal(Number(await this.#call("electPreferred")), this.#partitions);
    });
  }

  async end() {
    const deployment = this.#deployment;
    await this.#call("delete");
    await deployment.eventually("a deleted topic is removed from ZooKeeper", async () => {
      assert.deepEqual(await deployment.zookeeper.children("/kafka/brokers/topics"), ["__consumer_offsets"]);
      assert.deepEqual(await deployment.zookeeper.children("/kafka/admin/delete_topics"), []);
    });
    await deployment.check("the brokers stop, and their nodes are deleted immediately", () =>
      deployment.stop("broker1", "broker0").then(() => this.#assertRegistered()),
    );
  }
}
