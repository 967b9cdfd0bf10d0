// One session is connected to two servers at once, and both connections number their xids from 1. kazoo does this when
// its connection breaks with requests in flight. Neither connection may receive the other's reply, and no server may
// crash.
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { decode } from "@vivarium/core/jute";
import {
  Create2Response,
  CreateMode,
  CreateRequest,
  DeleteRequest,
  ErrorCode,
  OPEN_ACL_UNSAFE,
  OpCode,
} from "@vivarium/core/protocol";
import type { Reply } from "@vivarium/test-support";
import { CheckingClient, ConnectionLost } from "@vivarium/test-support/processes";
import { createEnsemble } from "../support/create-ensemble.ts";

/** The number of attempts. Only about one round in ten hits the race that could crash a server. */
const ROUNDS = 20;
const DELETES = 400;
const SETTINGS = { tickTime: 500, preAllocSize: 0 };

const create = (client: CheckingClient, path: string, xid?: number): Promise<Reply> => {
  const body = { path, data: null, acl: OPEN_ACL_UNSAFE, flags: CreateMode.PERSISTENT };
  return client.request(OpCode.create2, CreateRequest, body, xid);
};

/**
 * Returns the replies received before the connection closed. A server closes the connection of a session that has
 * moved.
 */
async function collectReplies(requests: readonly Promise<Reply>[]): Promise<Reply[]> {
  const settled = await Promise.allSettled(requests);
  for (const one of settled) if (one.status === "rejected") assert.ok(one.reason instanceof ConnectionLost, one.reason);
  return settled.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
}

test("a session connected to two servers with the same xids never receives the wrong reply", {
  timeout: 240_000,
}, async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "vivarium-doubled-session-"));
  await using ensemble = await createEnsemble(directory.path);
  try {
    for (const member of ensemble.members) ensemble.start(member.id, { settings: SETTINGS });
    const leader = await ensemble.leader();
    for (const { process } of ensemble.members) await process?.waitUntilServing();
    const [one, two] = ensemble.members.filter((member) => member !== leader).map(({ port }) => port) as [
      number,
      number,
    ];
    const writer = await CheckingClient.connect({ port: leader.port });
    const { session } = await CheckingClient.connect({ port: one });
    const portPairs = [
      [one, leader.port],
      [leader.port, two],
      [one, two],
    ] as const;
    let created = 0;
    for (let round = 0; round < ROUNDS; round++) {
      const names = Array.from({ length: DELETES }, (_, i) => `/n${i}`);
      await collectReplies(names.map((name) => create(writer, name)));
      const [first, second] = portPairs[round % portPairs.length] as (typeof portPairs)[number];
      const creator = await CheckingClient.connect({ port: first, session });
      const deleter = await CheckingClient.connect({ port: second, session });
      const deletes = names.map((path) => deleter.request(OpCode.delete, DeleteRequest, { path, version: -1 }));
      const path = `/round${round}`;
      const [reply] = await collectReplies([create(creator, path, 1 + (round % DELETES))]);
      if (reply !== undefined) {
        assert.equal(reply.err, ErrorCode.OK);
        assert.equal(decode(Create2Response, reply.body).path, path);
        created++;
      }
      for (const { err } of await collectReplies(deletes)) assert.equal(err, ErrorCode.OK);
      for (const client of [creator, deleter]) client.destroy();
      assert.ok(
        ensemble.members.every(({ process }) => process?.ended === false),
        `round ${round}`,
      );
    }
    assert.ok(created < ROUNDS, "the session moved in some rounds");
    for (const { process } of ensemble.members) assert.doesNotMatch(process?.output ?? "", / ERROR /);
  } catch (error) {
    console.error(ensemble.logTail);
    throw error;
  }
});
