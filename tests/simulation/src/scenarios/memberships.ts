/** Section G: memberships that are read at the start, and those that change while servers come, go and die. */
import assert from "node:assert/strict";
import { QuorumPacketType } from "@vivarium/core/protocol";
import { readSmallFile } from "@vivarium/server/internal/storage";
import { CLIENT_PORT, OPERATOR } from "../ensemble/zoo-cfg.ts";
import { membership, settingsOf } from "./cast.ts";
import type { Scenario } from "./scenario.ts";
import { Stage } from "./stage.ts";

export const scenarios: readonly Scenario[] = [
  {
    about: ["observer-promoted-to-participant"],
    title: "an observer loses its power just when it has stored the epoch of its sync",
    async play(rules) {
      const stage = await Stage.open({ rules, observers: 1 });
      const [s1, s2, s3] = stage.three;
      const observer = stage.servers[3] as typeof s1;
      await stage.write(s3, "/before");
      stage.kill(observer);
      await stage.write(s3, "/missed");
      stage.kill(s1, s2, s3);
      stage.start(s1, s2, s3);
      await stage.serving(s1, s2, s3);
      stage.disks.crashWhenStored(observer, /currentEpoch/);
      stage.disks.slow(observer, 200, /log\./);
      stage.start(observer);
      await stage.until("it dies", () => observer.isDown);
      // Whoever makes it a voter now gives it the vote of an epoch whose beginning it must have.
      assert.notDeepEqual(
        await stage.disks.filesWith(observer, "/missed"),
        [],
        "its files have what its epoch began with",
      );
      await stage.agree();
    },
    mutants: [{ without: "epochAfterData", fails: /its files have what its epoch began with/ }],
  },
  {
    about: ["ZOOKEEPER-3829", "ZOOKEEPER-3830", "ZOOKEEPER-3814", "ZOOKEEPER-3842", "ZOOKEEPER-2819"],
    title: "a fourth server comes, and one after the other gets the membership that it has",
    async play(rules) {
      const stage = new Stage({ rules, servers: 4 });
      const [s1, s2, s3, s4] = stage.servers as [Server, Server, Server, Server];
      for (const server of [s1, s2, s3]) server.configText = zooCfg(server, [1, 2, 3]);
      stage.start(s1, s2, s3);
      await stage.serving(s1, s2, s3);
      await stage.write(s3, "/of-three");
      stage.start(s4);
      await stage.serving(s4);
      for (const server of [s1, s2, s3]) {
        stage.kill(server);
        server.configText = zooCfg(server, [1, 2, 3, 4]);
        stage.start(server);
        await stage.serving(server);
        await stage.write(server, `/through-${server.name}`);
      }
      await stage.write(s4, "/of-four");
      stage.kill(s3, s4);
      await stage.pass(3000);
      assert.ok(!s1.isServing && !s2.isServing, "two of four are no quorum");
      await stage.agree();
    },
    mutants: [
      {
        broken: "the membership of a server's first start goes on to count",
        file: "ensemble/configured-membership.ts",
        from: "const { id, joiner, membership: inForce } = config;",
        to: `const { id, joiner, membership } = config;
          const inForce =
            (globalThis.firstMemberships ??= new Map()).get(id) ??
            globalThis.firstMemberships.set(id, membership).get(id);`,
        fails: /two of four are no quorum/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2172"],
    title: "the members change while a follower is being brought into step",
    async play(rules) {
      const stage = await Stage.open({ rules, config: changing });
      const [s1, s2, s3] = stage.three;
      stage.kill(s1);
      await stage.write(s3, "/missed");
      stage.disks.slow(s1, 500, /currentEpoch/);
      stage.start(s1);
      // NEWLEADER has come; its acknowledgement waits for the disk.
      await stage.pass(100);
      await change(stage, s2, "");
      assert.ok(!s1.isServing);
      await stage.serving();
      await stage.pass(100);
      assert.deepEqual(await namedFile(stage, s1), await namedFile(stage, s3), "it goes by the new membership");
      await stage.agree();
    },
    mutants: [{ without: "changeDuringSync", fails: /it goes by the new membership/ }],
  },
  {
    about: ["ZOOKEEPER-1324"],
    title: "a leader dies when a change of the members is in all logs, and only it knows that it is committed",
    async play(rules) {
      const stage = await Stage.open({ rules, config: changing });
      const [s1, s2, s3] = stage.three;
      const held = [s1, s2].map((to) =>
        stage.holdingBefore(s3, to, ({ type }) => type === QuorumPacketType.COMMITANDACTIVATE),
      );
      change(stage, s3, lineOf(s3, "observer")).catch(() => {});
      await stage.until("it is committed", () => held.every((packet) => packet() !== null));
      for (const other of [s1, s2]) stage.reset(s3, other);
      stage.kill(s3);
      stage.heal();
      await stage.serving(s1, s2);
      await stage.pass(100);
      assert.match(
        (await namedFile(stage, s1))[1] ?? "",
        /^server\.3=.*:observer/m,
        "the next leader completes the change",
      );
      await stage.agree();
      assert.equal(s3.role, "observer");
    },
    mutants: [{ without: "newLeaderCompletesChange", fails: /the next leader completes the change/ }],
  },
  {
    about: ["discovery-quorums-ignore-pending-config"],
    title: "three of five are cut off as two of them lose their votes, and only one of the three has heard of it",
    async play(rules) {
      const stage = await Stage.open({ rules, servers: 5, config: changing });
      const [s1, s2, s3, s4, s5] = stage.servers as [Server, Server, Server, Server, Server];
      const { PROPOSAL, COMMITANDACTIVATE } = QuorumPacketType;
      for (const other of [s2, s3]) stage.holdingBefore(s5, other, ({ type }) => type === PROPOSAL);
      stage.holdingBefore(s5, s1, ({ type }) => type === COMMITANDACTIVATE);
      await change(stage, s5, `${lineOf(s1, "observer")},${lineOf(s2, "observer")}`);
      for (const old of [s1, s2, s3]) for (const other of [s4, s5]) stage.cut(old, other);
      await stage.write(s4, "/of-two-of-three");
      // They were a quorum once: an epoch of theirs would count more than what is written without them.
      await stage.pass(20_000);
      stage.kill(s4, s5);
      await stage.agree();
    },
    mutants: [
      {
        broken: "the next membership counts neither in elections nor in discovery",
        file: "zab/discovery.ts",
        from: "return this.#rules.discoverByBothMemberships ? membership.hasQuorum(isIn) : membership.committed.hasQuorum(isIn);",
        to: "return membership.committed.hasQuorum(isIn);",
        also: [
          {
            file: "zab/fast-leader-election.ts",
            from: "return this.#options.membership.hasQuorum(this.#supporters(votes, vote));",
            to: "return this.#options.membership.committed.hasQuorum(this.#supporters(votes, vote));",
          },
        ],
        fails: /up to epoch \d+ and zxid 0x100000002, which this ensemble, .* has never had/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2778", "ZOOKEEPER-2080"],
    title: "a follower is to be reached for elections where another program listens, and the members change again",
    async play(rules) {
      const stage = await Stage.open({ rules, config: changing });
      const [s1, s2, s3] = stage.three;
      const other = await stage.answer(s1.machine.network.listen({ port: 3999 }, () => {}));
      await change(stage, s3, lineOf(s1, "participant").replace("3888", "3999"));
      await change(stage, s3, lineOf(s2, "observer"));
      await stage.write(s3, "/with-it");
      await stage.answer(other.close());
      await stage.agree();
    },
    mutants: [
      {
        broken: "whoever changes the membership waits for who has the election port",
        file: "ensemble/membership-keeper.ts",
        from: "this.#movePorts();",
        to: "this.#write(() => this.#options.moveElectionPort());",
        fails: /answer/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2865"],
    title: "members become observers and voters again, and all servers keep the same files",
    async play(rules) {
      const stage = await Stage.open({ rules, config: changing });
      const { servers } = stage;
      for (const server of servers) {
        for (const role of ["observer", "participant"]) {
          await change(stage, stage.leader, lineOf(server, role));
          await stage.serving();
          await stage.pass(100);
          const [first, ...others] = await Promise.all(servers.map((each) => namedFile(stage, each)));
          for (const other of others) assert.deepEqual(other, first, "the same file on all servers");
        }
      }
      await stage.agree();
    },
    mutants: [
      {
        broken: "a server's own line is missing in its file",
        file: "ensemble/membership-files.ts",
        from: "bytesOf(dynamicFileText(membership))",
        to: "bytesOf(dynamicFileText({ ...membership, members: membership.members.filter(({ id }) => id !== self.id) }))",
        fails: /the same file on all servers/,
      },
    ],
  },
  {
    about: ["reconfiguration-on-full-disks"],
    title: "the disks of two servers are full as the third becomes an observer, and they start again",
    async play(rules) {
      const stage = await Stage.open({ rules, config: changing });
      const [s1, s2, s3] = stage.three;
      let failures = 0;
      const isFull = (operation: string, path: string) => operation === "write" && path.startsWith("/conf/");
      for (const server of [s2, s3]) {
        stage.disks.fail(server, (operation, path) => (isFull(operation, path) && ++failures > 0 ? "ENOSPC" : null));
      }
      change(stage, s1, lineOf(s1, "observer")).catch(() => {});
      await stage.until("both want to write it down", () => failures > 1);
      await stage.pass(100);
      stage.disks.mend();
      stage.isolate(s1);
      await stage.givesUp(s1);
      stage.kill(s2, s3);
      stage.start(s2, s3);
      await stage.serving(s2, s3);
      await stage.agree();
    },
    mutants: [
      {
        broken: "they go on without having it on disk",
        file: "ensemble/membership-keeper.ts",
        from: "if (!FORBIDDEN.includes(code)) throw error;",
        to: "if (!FORBIDDEN.includes(code)) return;",
        fails: /serv/,
      },
    ],
  },
  {
    about: ["removed-server-is-the-only-witness"],
    title: "the power fails everywhere when only the server that has left knows that it has",
    async play(rules) {
      const stage = await Stage.open({ rules, servers: 2, config: () => [...changing(), "standaloneEnabled=false"] });
      const [s1, s2] = stage.servers as [Server, Server];
      stage.holdingBefore(s2, s1, ({ type }) => type === QuorumPacketType.COMMITANDACTIVATE);
      await change(stage, s2, "", "2");
      await stage.pass(100);
      assert.doesNotMatch((await namedFile(stage, s2))[1] ?? "", /server\.2/);
      stage.kill(s1, s2);
      // Server 1 still needs a quorum of both, and so the word of the other one.
      await stage.agree();
    },
    mutants: [
      {
        broken: "a server that is no member cannot start",
        file: "ensemble/membership-files.ts",
        from: "if (listed === undefined) {",
        to: "if (false) {",
        fails: /a server starts from its own files/,
      },
    ],
  },
];

const changing = (): string[] => [
  "reconfigEnabled=true",
  `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`,
];

const lineOf = ({ id, machine: { address } }: Server, role: string): string =>
  `server.${id}=${address}:2888:3888:${role};${address}:${CLIENT_PORT}`;

async function change(stage: Stage, by: Server, joining: string, leaving = ""): Promise<void> {
  const { zk } = await stage.connect(by);
  await stage.answer(zk.addAuth("digest", OPERATOR.password));
  // Whoever changes the leader may lose the answer with it.
  await stage.answer(zk.reconfig({ joining, leaving }).catch((error) => assert.match(String(error), /CONNECTIONLOSS/)));
}

/** The file that a server's zoo.cfg names, and what is in it. */
async function namedFile(stage: Stage, server: Server): Promise<[name: string | undefined, text: string | null]> {
  const { disk } = server.machine;
  const config = await stage.answer(readSmallFile(disk, "/conf/zoo.cfg"));
  const name = /^dynamicConfigFile=(.*)$/m.exec(config ?? "")?.[1];
  return [name, name === undefined ? null : await stage.answer(readSmallFile(disk, name))];
}

type Server = Stage["leader"];

const zooCfg = ({ id }: Server, ids: readonly number[]): string =>
  [...settingsOf(id), ...membership(ids, () => false)].join("\n");
