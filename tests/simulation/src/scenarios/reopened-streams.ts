/**
 * Scenarios for the write stream of a connection that continues under a new leader. See "Reopening a stream" in
 * docs/internals/write-resolution.md. S3 is the first leader, and S2 the second.
 */
import assert from "node:assert/strict";
import { CreateMode } from "@vivarium/client";
import { openStream, outcomesOf, type Reply, type Request, summarizePackets } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { letsCommit, replaceLeader, SETTLE_MS } from "./leader-change.ts";
import {
  APPLIED_TWICE,
  append,
  appended,
  assertAppliedOnce,
  awaitNextTerm,
  delayOutput,
  loseRequests,
  OBSERVER_MASTER,
  openWith,
} from "./replay-steps.ts";
import type { Mutant, Scenario } from "./scenario.ts";

/** Opens a stream on a member, and changes the leader. */
async function staleStreamOn(serverId: number, settings: readonly string[] = []) {
  const { cluster, member } = await openWith(serverId, settings);
  const client = await cluster.rawSession(member);
  // Through an observer master, the reply can take longer than `call` waits.
  client.send(openStream());
  await cluster.until("the stream is open", () => client.replies.length > 0);
  const anchor = (client.replies[0] as Reply).zxid;
  client.take();
  await replaceLeader(cluster);
  assert.ok(!client.isClosed, "the connection continues");

  /** Resumes the session as a client that has no reply to `write`, and resends that if it is reported as not logged. */
  const resolveOn = async (server: ServerNode, write: Request): Promise<void> => {
    const moved = await cluster.rawSession(server, client.session);
    const outcomes = outcomesOf(await moved.call(openStream(anchor)));
    if (outcomes !== "unknown" && outcomes.length === 0) await moved.call(write);
  };
  return { cluster, member, client, resolveOn };
}

const STREAM_DROPPED: Mutant = {
  bug: "the member drops the stream",
  file: "requests/stream-reopener.ts",
  from: 'stream.state = "stale";',
  to: "connection.stream = null;",
  fails: APPLIED_TWICE,
};

const SEGMENTS_KEPT: Mutant = {
  bug: "the first write of a segment keeps the older segments",
  file: "extensions/outcome-history.ts",
  from: "this.#keepSegments(segment, 1);",
  to: "",
  fails: APPLIED_TWICE,
};

const SEGMENTS_KEPT_IF_LARGE: Mutant = {
  bug: "only a stored outcome drops the older segments",
  file: "extensions/outcome-history.ts",
  from: "this.#keepSegments(segment, 1);",
  to: "if (position !== LOST) this.#keepSegments(segment, 1);",
  fails: APPLIED_TWICE,
};

const lostReplies = [
  { what: "its first write", name: "a", mutants: [STREAM_DROPPED, SEGMENTS_KEPT] },
  {
    what: "a first write whose outcome is too large to store",
    name: "a".repeat(2000),
    mutants: [SEGMENTS_KEPT_IF_LARGE],
  },
].map(
  ({ what, name, mutants }): Scenario => ({
    about: [],
    title: `a stream is reopened, and the reply to ${what} is lost`,
    async run() {
      const { cluster, client, resolveOn } = await staleStreamOn(1, ["writeHistoryBytes=8192"]);
      client.send(append(name));
      await cluster.advance(SETTLE_MS);
      await resolveOn(cluster.leader, append(name));
      await assertAppliedOnce(cluster, name);
      await cluster.assertConverges();
    },
    mutants,
  }),
);

const MOVE_IGNORED: Mutant = {
  bug: "a stream is reopened after its session has moved",
  file: "requests/stream-reopener.ts",
  from: "connection.hasMoved",
  to: "false",
  fails: APPLIED_TWICE,
};

const OPEN_NOT_AWAITED: Mutant = {
  bug: "the member submits the write before it has applied its OPEN",
  file: "requests/stream-reopener.ts",
  from: 'stream.state = "reopening";',
  // The stream's ID is not known yet, so the write cannot carry it.
  to: "connection.stream = null; this.#host.wake(connection);",
  fails: APPLIED_TWICE,
};

const lateOpens = [
  { verdict: "refuses", serverId: 1, targetId: 2, settings: [], mutants: [] },
  {
    verdict: "accepts",
    serverId: 4,
    targetId: 1,
    settings: [OBSERVER_MASTER],
    mutants: [MOVE_IGNORED, OPEN_NOT_AWAITED],
  },
].map(
  ({ verdict, serverId, targetId, settings, mutants }): Scenario => ({
    about: [],
    title: `a client moves and resends its write, and then the leader ${verdict} the OPEN of its previous server`,
    async run() {
      const { cluster, member, client, resolveOn } = await staleStreamOn(serverId, settings);
      await awaitNextTerm(cluster);
      delayOutput(cluster, member);
      client.send(append("a"));
      await cluster.advance(SETTLE_MS);
      await resolveOn(cluster.servers[targetId - 1] as ServerNode, append("a"));
      cluster.heal();
      await cluster.advance(SETTLE_MS);
      await assertAppliedOnce(cluster, "a");
      assert.ok(client.isClosed && client.replies.length === 0, "the old connection is closed without a reply");
      await cluster.assertConverges();
    },
    mutants,
  }),
);

const secondLeaderChanges: readonly Scenario[] = [
  {
    about: [],
    title: "a member's OPEN is lost with the second leader",
    async run() {
      const { cluster, member, client } = await staleStreamOn(1);
      await awaitNextTerm(cluster);
      await loseRequests(cluster, member, () => client.sendBatch(append("a"), append("b")));
      assert.deepEqual(summarizePackets(client.packets), ["#2 OK", "#3 OK"]);
      assert.deepEqual(await appended(cluster), ["a", "b"]);
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "a member finds its OPEN in the tail of its log, and its client resends the write",
    async run() {
      const { cluster, member, client, resolveOn } = await staleStreamOn(1);
      await awaitNextTerm(cluster);
      client.send(append("a"));
      await cluster.holdBefore(cluster.leader, member, letsCommit);
      await replaceLeader(cluster);
      assert.ok(client.isClosed, "the connection is closed");
      await resolveOn(member, append("a"));
      await assertAppliedOnce(cluster, "a");
      await cluster.assertConverges();
    },
  },
];

const realClients = [1, 2].flatMap((changes) =>
  [false, true].map(
    (isWriting): Scenario => ({
      about: [],
      title: `@vivarium/client keeps its connection through ${changes === 1 ? "a leader change" : "two leader changes"}, ${isWriting ? "with writes in progress" : "and then writes"}`,
      async run() {
        const { cluster, member } = await openWith(1);
        const { zk } = await cluster.connect(member, undefined, { resolveWrites: true });
        const names: string[] = [];
        const write = (): Promise<unknown> => {
          names.push(`n${names.length}`);
          return zk.create(`/${names.at(-1)}-`, "", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
        };
        await cluster.waitFor(write());
        for (let change = 0; change < changes; change++) {
          const writes: Promise<unknown>[] = [];
          await loseRequests(cluster, member, () => isWriting && writes.push(write(), write()));
          await cluster.waitFor(Promise.all(writes));
        }
        await cluster.waitFor(Promise.all([write(), write()]));
        assert.equal(member.running.server.stats.connectionsKept, changes);
        assert.deepEqual(await appended(cluster), names);
        await cluster.assertConverges();
      },
    }),
  ),
);

export const scenarios: readonly Scenario[] = [...lostReplies, ...lateOpens, ...secondLeaderChanges, ...realClients];
