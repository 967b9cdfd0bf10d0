/** Section F: sessions, their ephemerals, and watches. S3 leads at first. */
import assert from "node:assert/strict";
import { CREATOR_ALL_ACL, CreateMode } from "@vivarium/client";
import { closeSession, create, ping, type RawClient } from "@vivarium/test-support";
import type { Scenario } from "./scenario.ts";
import { Stage } from "./stage.ts";

const NONE = -1;

export const scenarios: readonly Scenario[] = [
  {
    about: ["ZOOKEEPER-1367"],
    title: "a leader got a session by its own sync, and nobody takes the session up",
    async play(rules) {
      const stage = await Stage.open({ rules });
      const [s1, s2, s3] = stage.three;
      await stage.write(s3, "/before");
      stage.kill(s2);
      const client = await stage.rawSession(s1, null, 2000);
      createEphemeral(client, "/ephemeral");
      await stage.until("it is created", () => client.replies.length > 0);
      stage.start(s2);
      await stage.serving(s2);
      stage.kill(s3);
      await stage.serving(s1, s2);
      assert.equal(stage.leader, s2);
      const isGone = (): boolean => s2.running.server.tree.nodes.findPath("/ephemeral") === NONE;
      await stage.until("the session has expired", isGone, 5000);
      await stage.agree();
    },
    mutants: [
      {
        broken: "a leader watches over the sessions that it sees begin",
        file: "ensemble/leader-term.ts",
        from: "sessions.adopt(server.tree.sessions, this.#nowMs);",
        to: "",
        fails: /the session has expired: not within/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-1496"],
    title: "a session asks for an ephemeral while its end is being agreed on",
    async play(rules) {
      const stage = await Stage.open({ rules });
      const [s1, , s3] = stage.three;
      const client = await stage.rawSession(s1, null, 800);
      for (const server of stage.servers) stage.disks.slow(server, 100, /log\./);
      await stage.until("it expires", () => stage.said(s3, "session expired") > 0, 5000);
      createEphemeral(client, "/ephemeral");
      await stage.pass(500);
      await stage.agree();
      assert.equal(await stage.read(s1, "/ephemeral"), null);
    },
    mutants: [
      {
        broken: "the session is good until its end is applied",
        file: "sessions/session-tracker.ts",
        from: "for (const session of due) session.closing = true;",
        to: "",
        also: [
          {
            file: "requests/leader-path.ts",
            from: "if (write.type === OpCode.closeSession) this.#sessions.setClosing(write.sessionId);",
            to: "",
          },
        ],
        fails: /a closed session creates nothing/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2926", "ZOOKEEPER-3471"],
    title: "a client of a local session gets an ephemeral, stays, moves, and falls silent",
    async play(rules) {
      const config = (): string[] => ["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true"];
      const stage = await Stage.open({ rules, config });
      const [s1, s2] = stage.three;
      const client = await stage.rawSession(s1, null, 800);
      createEphemeral(client, "/ephemeral");
      await stage.until("it is created", () => client.replies[0]?.err === 0);
      await stayAlive(stage, client, 2000);
      assert.ok(!client.isClosed, "the session lives on where it is");
      const moved = await stage.rawSession(s2, client.session, 800);
      await stayAlive(stage, moved, 2000);
      assert.equal(await stage.read(s1, "/ephemeral"), "");
      const isGone = (): boolean => s1.running.server.tree.nodes.findPath("/ephemeral") === NONE;
      await stage.until("the session has expired", isGone, 5000);
      await stage.agree();
    },
    mutants: [
      {
        broken: "its first server goes on watching over it alone",
        file: "sessions/sessions.ts",
        from: "this.#locals.remove(session.id);",
        to: "",
        fails: /the session lives on where it is/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-558"],
    title: "a client closes its session and waits",
    async play(rules) {
      const stage = await Stage.open({ rules });
      for (const server of stage.servers) {
        const client = await stage.rawSession(server);
        const xid = client.send(closeSession);
        await stage.until("the connection is closed", () => client.isClosed, 1000);
        assert.equal(client.replyTo(xid)?.err, 0, "the answer came first");
      }
      await stage.agree();
    },
    mutants: [
      {
        broken: "the connection stays open",
        file: "requests/reply-to-write.ts",
        from: 'if (request.type === OpCode.closeSession) connection.close("closed by its client");',
        to: "",
        fails: /the connection is closed: not within/,
      },
      {
        broken: "the connection is closed without an answer",
        file: "requests/reply-to-write.ts",
        from: "connection.outlet.finishReply(at, request.xid, zxid, err);",
        to: `if (request.type === OpCode.closeSession) connection.outlet.out.truncate(at);
          else connection.outlet.finishReply(at, request.xid, zxid, err);`,
        fails: /the answer came first/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-1412"],
    title: "a client sets a watch, loses its connection, and misses the next change",
    async play(rules) {
      const stage = await Stage.open({ rules });
      const [s1, s2] = stage.three;
      const writer = await stage.connect(s2);
      await stage.answer(writer.zk.create("/n", "old"));
      const { zk, machine } = await stage.connect(s1);
      await stage.pass(20);
      let events = 0;
      await stage.answer(zk.getData("/n", { watch: () => events++ }));
      const { network } = stage.world;
      network.cut(machine, s1.machine);
      network.reset(machine, s1.machine);
      await stage.answer(writer.zk.setData("/n", "new"));
      await stage.pass(20);
      network.heal(machine, s1.machine);
      await stage.until("the change is told", () => events > 0, 5000);
      await stage.agree();
    },
    mutants: [
      {
        broken: "answers carry the zxid of what is under way",
        file: "service/zookeeper-server.ts",
        from: "lastProcessedZxid: () => tree.lastProcessedZxid,",
        to: "lastProcessedZxid: () => tree.lastProcessedZxid + 1,",
        fails: /the change is told: not within/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-4799"],
    title: "a watch waits for a node that its client may not read",
    async play(rules) {
      const stage = await Stage.open({ rules });
      const [s1, s2] = stage.three;
      const stranger = await stage.connect(s1);
      let events = 0;
      await stage.answer(stranger.zk.exists("/secret", { watch: () => events++ }));
      const owner = await stage.connect(s2);
      await stage.answer(owner.zk.addAuth("digest", "me:secret"));
      await stage.answer(owner.zk.create("/secret", "", { acl: CREATOR_ALL_ACL }));
      await stage.pass(100);
      assert.equal(events, 0, "nobody hears of what he may not see");
      await stage.agree();
    },
    mutants: [
      {
        broken: "whoever watches is told",
        file: "service/zookeeper-server.ts",
        from: "return acl !== undefined && this.auth.checkACL(acl, Perms.READ, authInfo);",
        to: "return true;",
        fails: /nobody hears of what he may not see/,
      },
    ],
  },
  {
    about: ["ttl-nodes-with-extended-types-disabled"],
    title: "a leader does not know TTL nodes, and takes one for the ephemeral of a session that is gone",
    async play(rules) {
      const stage = new Stage({ rules, config: (id) => (id === 3 ? [] : ["extendedTypesEnabled=true"]) });
      const [s1, s2, s3] = stage.three;
      stage.start(s1, s2);
      await stage.serving(s1, s2);
      const { zk } = await stage.connect(s2);
      await stage.answer(zk.create("/ttl", "", { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: 1_000_000 }));
      stage.start(s3);
      await stage.serving(s3);
      stage.kill(s1, s2);
      await stage.givesUp(s3);
      stage.start(s1);
      await stage.serving(s1, s3);
      assert.equal(stage.leader, s3);
      await stage.write(s1, "/after");
      const [one, other] = [s1, s3].map(({ running }) => running.server.tree.digest());
      assert.equal(one, other, "what it does about that, all do");
    },
    mutants: [
      {
        broken: "it deletes the node in its own tree",
        file: "ensemble/leader-term.ts",
        from: "server.sessionEnds.closeOrphaned();",
        to: "server.tree.removeOrphanedEphemerals();",
        fails: /what it does about that, all do|the tree differs|equal digest/,
      },
    ],
  },
];

async function stayAlive(stage: Stage, client: RawClient, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 200) {
    client.send(ping);
    await stage.pass(200);
  }
}

function createEphemeral(client: RawClient, path: string): number {
  return client.send(create(path, { mode: CreateMode.EPHEMERAL }));
}
