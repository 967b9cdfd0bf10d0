// An attacker holds as many idle connections as possible to the quorum and election ports, and reconnects when they are
// closed. The ensemble must still commit writes, elect a new leader and let a server rejoin.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CreateMode, CreateRequest, ErrorCode, OPEN_ACL_UNSAFE, OpCode } from "@vivarium/core/protocol";
import { CheckingClient, type EnsembleMember } from "@vivarium/test-support/processes";
import { createEnsemble } from "../support/create-ensemble.ts";
import { IdleConnection } from "./idle-connection.ts";

const OPEN_FILES = 100;
/** Number of idle connections to each port of each server. */
const IDLE_CONNECTIONS = 100;
const SETTINGS = { tickTime: 500, preAllocSize: 64, snapCount: 20 };

async function write(port: number, name: string, count: number): Promise<void> {
  const client = await CheckingClient.connect({ port });
  const body = { data: null, acl: OPEN_ACL_UNSAFE, flags: CreateMode.PERSISTENT };
  for (let i = 0; i < count; i++) {
    const { err } = await client.request(OpCode.create, CreateRequest, { ...body, path: `/${name}${i}` });
    assert.equal(err, ErrorCode.OK);
  }
  client.destroy();
}

test("idle connections to the quorum and election ports do not block writes, elections or rejoining", {
  skip: process.platform !== "linux",
  timeout: 240_000,
}, async () => {
  const directory = mkdtempSync(join(tmpdir(), "vivarium-connection-flood-"));
  const ensemble = await createEnsemble(directory);
  const idleConnections: IdleConnection[] = [];
  const start = (member: EnsembleMember) => ensemble.start(member.id, { settings: SETTINGS, openFiles: OPEN_FILES });
  try {
    for (const member of ensemble.members) start(member);
    for (const { process } of ensemble.members) await process?.waitUntilServing();
    for (const {
      portSets: [{ quorum: quorumPort, election: electionPort }],
    } of ensemble.members) {
      for (let i = 0; i < IDLE_CONNECTIONS; i++)
        idleConnections.push(new IdleConnection(quorumPort), new IdleConnection(electionPort));
    }
    const first = await ensemble.leader();
    await write(first.port, "before", 60);
    await ensemble.kill(first.id);
    const second = await ensemble.leader();
    await write(second.port, "between", 60);
    start(first);
    await first.process?.waitUntilServing();
    await write(first.port, "after", 60);
    for (const { id, process } of ensemble.members) {
      assert.equal(process?.ended, false, `server ${id}`);
      assert.doesNotMatch(process?.output ?? "", / ERROR |EMFILE|could not accept/);
    }
  } catch (error) {
    console.error(ensemble.logTail);
    throw error;
  } finally {
    for (const idle of idleConnections) idle.close();
    await ensemble.killAll();
    rmSync(directory, { recursive: true, force: true });
  }
});
