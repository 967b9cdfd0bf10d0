/** Scenarios for static membership changes, and for dynamic reconfiguration while servers join, leave and crash. */
import assert from "node:assert/strict";
import { ConnectionLossError } from "@vivarium/client";
import { QuorumPacketType } from "@vivarium/core/protocol";
import { readSmallFile } from "@vivarium/server/internal/storage";
import { CLIENT_PORT, OPERATOR } from "../ensemble/zoo-cfg.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { membership, settingsOf } from "./topology.ts";

export const scenarios: readonly Scenario[] = [
  {
    about: ["observer-promoted-to-participant"],
    title: "an observer loses power right after storing the epoch of its sync",
    async run() {
      const cluster = await SimulatedCluster.open({ observers: 1 });
      const [s1, s2, s3] = cluster.firstThree;
      const observer = cluster.servers[3] as typeof s1;
      await cluster.write(s3, "/before");
      cluster.kill(observer);
      await cluster.write(s3, "/missed");
      cluster.kill(s1, s2, s3);
      cluster.start(s1, s2, s3);
      await cluster.waitUntilServing(s1, s2, s3);
      cluster.disks.crashWhenStored(observer, /currentEpoch/);
      cluster.disks.setSyncLatency(observer, 200, /log\./);
      cluster.start(observer);
      await cluster.until("the server crashes", () => observer.isDown);
      // If the observer were promoted to a voter now, it would vote with this epoch, so it must have the epoch's
      // initial history.
      assert.notDeepEqual(
        await cluster.disks.filesWith(observer, "/missed"),
        [],
        "its files contain the initial history of its epoch",
      );
      await cluster.assertConverges();
    },
    mutants: [{ without: "epochAfterData", fails: /its files contain the initial history of its epoch/ }],
  },
  {
    about: ["ZOOKEEPER-3829", "ZOOKEEPER-3830", "ZOOKEEPER-3814", "ZOOKEEPER-3842", "ZOOKEEPER-2819"],
    title: "a fourth server is added by a rolling restart",
    async run() {
      const cluster = new SimulatedCluster({ servers: 4 });
      const [s1, s2, s3, s4] = cluster.servers as [Server, Server, Server, Server];
      for (const server of [s1, s2, s3]) server.configText = zooCfg(server, [1, 2, 3]);
      cluster.start(s1, s2, s3);
      await cluster.waitUntilServing(s1, s2, s3);
      await cluster.write(s3, "/of-three");
      cluster.start(s4);
      await cluster.waitUntilServing(s4);
      for (const server of [s1, s2, s3]) {
        cluster.kill(server);
        server.configText = zooCfg(server, [1, 2, 3, 4]);
        cluster.start(server);
        await cluster.waitUntilServing(server);
        await cluster.write(server, `/through-${server.name}`);
      }
      await cluster.write(s4, "/of-four");
      cluster.kill(s3, s4);
      await cluster.advance(3000);
      assert.ok(!s1.isServing && !s2.isServing, "two of four are no quorum");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "a server keeps using the membership of its first start",
        file: "ensemble/membership/configured-membership.ts",
        from: "const { id, joiner, membership: active } = config;",
        to: `const { id, joiner, membership } = config;
          const active =
            (globalThis.firstMemberships ??= new Map()).get(id) ??
            globalThis.firstMemberships.set(id, membership).get(id);`,
        fails: /two of four are no quorum/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2172"],
    title: "the membership changes while a follower is syncing",
    async run() {
      const cluster = await SimulatedCluster.open({ config: reconfigSettings });
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.write(s3, "/missed");
      cluster.disks.setSyncLatency(s1, 500, /currentEpoch/);
      cluster.start(s1);
      // The follower has received NEWLEADER, and its acknowledgement is waiting for the slow disk.
      await cluster.advance(100);
      await reconfigure(cluster, s2, "");
      assert.ok(!s1.isServing);
      await cluster.waitUntilServing();
      await cluster.advance(100);
      assert.deepEqual(
        await dynamicConfigOf(cluster, s1),
        await dynamicConfigOf(cluster, s3),
        "it uses the new membership",
      );
      await cluster.assertConverges();
    },
    mutants: [{ without: "changeDuringSync", fails: /it uses the new membership/ }],
  },
  {
    about: ["ZOOKEEPER-1324"],
    title: "a leader dies when a reconfiguration is in all logs, but only the leader knows that it is committed",
    async run() {
      const cluster = await SimulatedCluster.open({ config: reconfigSettings });
      const [s1, s2, s3] = cluster.firstThree;
      const heldPackets = [s1, s2].map((to) =>
        cluster.startHoldingBefore(s3, to, ({ type }) => type === QuorumPacketType.COMMITANDACTIVATE),
      );
      reconfigure(cluster, s3, serverLineOf(s3, "observer")).catch(() => {});
      await cluster.until("it is committed", () => heldPackets.every((packet) => packet() !== null));
      for (const other of [s1, s2]) cluster.reset(s3, other);
      cluster.kill(s3);
      cluster.heal();
      await cluster.waitUntilServing(s1, s2);
      await cluster.advance(100);
      assert.match(
        (await dynamicConfigOf(cluster, s1))[1] ?? "",
        /^server\.3=.*:observer/m,
        "the next leader completes the change",
      );
      await cluster.assertConverges();
      assert.equal(s3.role, "observer");
    },
    mutants: [{ without: "newLeaderCompletesChange", fails: /the next leader completes the change/ }],
  },
  {
    about: ["discovery-quorums-ignore-pending-config"],
    title:
      "three of five servers are partitioned while two of them become observers, and only one of the three has the proposal",
    async run() {
      const cluster = await SimulatedCluster.open({ servers: 5, config: reconfigSettings });
      const [s1, s2, s3, s4, s5] = cluster.servers as [Server, Server, Server, Server, Server];
      const { PROPOSAL, COMMITANDACTIVATE } = QuorumPacketType;
      for (const other of [s2, s3]) cluster.startHoldingBefore(s5, other, ({ type }) => type === PROPOSAL);
      cluster.startHoldingBefore(s5, s1, ({ type }) => type === COMMITANDACTIVATE);
      await reconfigure(cluster, s5, `${serverLineOf(s1, "observer")},${serverLineOf(s2, "observer")}`);
      for (const old of [s1, s2, s3]) for (const other of [s4, s5]) cluster.partition(old, other);
      await cluster.write(s4, "/of-two-of-three");
      // Servers 1 to 3 are a quorum of the old membership. If they started an epoch, it would override the writes of
      // servers 4 and 5.
      await cluster.advance(20_000);
      cluster.kill(s4, s5);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the next membership counts neither in elections nor in discovery",
        file: "zab/discovery.ts",
        from: "this.#membership.hasQuorum(",
        to: "this.#membership.committed.hasQuorum(",
        also: [
          {
            file: "zab/fast-leader-election.ts",
            from: "return this.#options.membership.hasQuorum(this.#supporters(votes, vote));",
            to: "return this.#options.membership.committed.hasQuorum(this.#supporters(votes, vote));",
          },
        ],
        // The leader refuses a server whose history has forked at this zxid.
        fails: /a healthy server logs no error: .*0x100000002/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2778", "ZOOKEEPER-2080"],
    title: "a follower's new election port is in use, and the membership changes again",
    async run() {
      const cluster = await SimulatedCluster.open({ config: reconfigSettings });
      const [s1, s2, s3] = cluster.firstThree;
      const other = await cluster.waitFor(s1.machine.network.listen({ port: 3999 }, () => {}));
      await reconfigure(cluster, s3, serverLineOf(s1, "participant").replace("3888", "3999"));
      await reconfigure(cluster, s3, serverLineOf(s2, "observer"));
      await cluster.write(s3, "/with-it");
      await cluster.waitFor(other.close());
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-2865"],
    title: "members become observers and voters again, and all servers keep the same files",
    async run() {
      const cluster = await SimulatedCluster.open({ config: reconfigSettings });
      const { servers } = cluster;
      for (const server of servers) {
        for (const role of ["observer", "participant"]) {
          await reconfigure(cluster, cluster.leader, serverLineOf(server, role));
          await cluster.waitUntilServing();
          await cluster.advance(100);
          const [first, ...others] = await Promise.all(servers.map((member) => dynamicConfigOf(cluster, member)));
          for (const other of others) assert.deepEqual(other, first, "the same file on all servers");
        }
      }
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "a server's own line is missing in its file",
        file: "ensemble/membership/membership-files.ts",
        from: "bytesOf(dynamicFileText(membership))",
        to: "bytesOf(dynamicFileText({ ...membership, members: membership.members.filter(({ id }) => id !== self.id) }))",
        fails: /the same file on all servers/,
      },
    ],
  },
  {
    about: ["reconfiguration-on-full-disks"],
    title: "the disks of two servers are full while the third becomes an observer, and they restart",
    async run() {
      const cluster = await SimulatedCluster.open({ config: reconfigSettings });
      const [s1, s2, s3] = cluster.firstThree;
      let failures = 0;
      const isFull = (operation: string, path: string) => operation === "write" && path.startsWith("/conf/");
      for (const server of [s2, s3]) {
        cluster.disks.fail(server, (operation, path) => (isFull(operation, path) && ++failures > 0 ? "ENOSPC" : null));
      }
      reconfigure(cluster, s1, serverLineOf(s1, "observer")).catch(() => {});
      await cluster.until("both servers try to write the membership", () => failures > 1);
      await cluster.advance(100);
      cluster.disks.clearFaults();
      cluster.isolate(s1);
      await cluster.waitUntilNotServing(s1);
      cluster.kill(s2, s3);
      cluster.start(s2, s3);
      await cluster.waitUntilServing(s2, s3);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "they continue without the membership on disk",
        file: "ensemble/membership/membership-applier.ts",
        from: "if (!READ_ONLY_CODES.includes(code)) throw error;",
        to: "if (!READ_ONLY_CODES.includes(code)) return;",
        fails: /serv/,
      },
    ],
  },
  {
    about: ["removed-server-is-the-only-witness"],
    title: "all servers lose power when only the removed server knows that its removal is committed",
    async run() {
      const cluster = await SimulatedCluster.open({
        servers: 2,
        config: () => [...reconfigSettings(), "standaloneEnabled=false"],
      });
      const [s1, s2] = cluster.servers as [Server, Server];
      cluster.startHoldingBefore(s2, s1, ({ type }) => type === QuorumPacketType.COMMITANDACTIVATE);
      await reconfigure(cluster, s2, "", "2");
      await cluster.advance(100);
      assert.doesNotMatch((await dynamicConfigOf(cluster, s2))[1] ?? "", /server\.2/);
      cluster.kill(s1, s2);
      // Server 1 still uses the old membership, so it needs the vote of server 2.
      await cluster.assertConverges();
    },
  },
];

const reconfigSettings = (): string[] => [
  "reconfigEnabled=true",
  `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`,
];

const serverLineOf = ({ id, machine: { address } }: Server, role: string): string =>
  `server.${id}=${address}:2888:3888:${role};${address}:${CLIENT_PORT}`;

async function reconfigure(cluster: SimulatedCluster, server: Server, joining: string, leaving = ""): Promise<void> {
  const { zk } = await cluster.connect(server);
  await cluster.waitFor(zk.addAuth("digest", OPERATOR.password));
  // The reply may be lost if the change replaces the leader.
  await cluster.waitFor(
    zk.reconfig({ joining, leaving }).catch((error) => assert.ok(error instanceof ConnectionLossError, error)),
  );
}

/** Returns the name and contents of the dynamic configuration file that a server's zoo.cfg refers to. */
async function dynamicConfigOf(
  cluster: SimulatedCluster,
  server: Server,
): Promise<[name: string | undefined, text: string | null]> {
  const { disk } = server.machine;
  const config = await cluster.waitFor(readSmallFile(disk, "/conf/zoo.cfg"));
  const name = /^dynamicConfigFile=(.*)$/m.exec(config ?? "")?.[1];
  return [name, name === undefined ? null : await cluster.waitFor(readSmallFile(disk, name))];
}

type Server = SimulatedCluster["leader"];

const zooCfg = ({ id }: Server, ids: readonly number[]): string =>
  [...settingsOf(id), ...membership(ids, () => false)].join("\n");
