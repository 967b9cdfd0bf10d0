// An attacker holds as many idle connections as possible to the HTTP ports. ZooKeeper clients must still be able to
// connect and write, and the server must have enough file descriptors left for its data files.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CreateMode, CreateRequest, ErrorCode, OPEN_ACL_UNSAFE, OpCode } from "@vivarium/core/protocol";
import { CheckingClient, freePort, ServerProcess } from "@vivarium/test-support/processes";
import { IdleConnection } from "./idle-connection.ts";

/**
 * The server's file descriptor limit. It cannot be much lower, because loading the gateway's dependencies opens about
 * 200 files at once.
 */
const OPEN_FILES = 400;
/** Number of idle connections to each port. */
const IDLE_CONNECTIONS = 500;
const SNAP_COUNT = 20;

test("idle connections to the HTTP ports do not prevent ZooKeeper clients from connecting and writing", {
  skip: process.platform !== "linux",
  timeout: 120_000,
}, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "vivarium-http-flood-"));
  const [port, httpPort, adminPort] = [await freePort(), await freePort(), await freePort()];
  const http = { "gateway.port": httpPort, "admin.enableServer": "true", "admin.serverPort": adminPort };
  const settings = { ...http, preAllocSize: 64, snapCount: SNAP_COUNT };
  const server = new ServerProcess({ dataDir, port, settings, openFiles: OPEN_FILES });
  const idleConnections: IdleConnection[] = [];
  try {
    await server.waitForOutput("gateway: listening");
    for (let i = 0; i < IDLE_CONNECTIONS; i++)
      idleConnections.push(new IdleConnection(httpPort), new IdleConnection(adminPort));
    await server.waitForOutput("could not accept a connection for HTTP");
    const client = await CheckingClient.connect({ port });
    const body = { data: null, acl: OPEN_ACL_UNSAFE, flags: CreateMode.PERSISTENT };
    for (let i = 0; i < 5 * SNAP_COUNT; i++) {
      const { err } = await client.request(OpCode.create, CreateRequest, { ...body, path: `/n${i}` });
      assert.equal(err, ErrorCode.OK);
    }
    client.destroy();
    assert.doesNotMatch(server.output, / ERROR |EMFILE/);
  } finally {
    for (const idle of idleConnections) idle.close();
    await server.kill();
    rmSync(dataDir, { recursive: true, force: true });
  }
});
