/** An idle client must hold little memory, because a gateway has one for each identity. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Writer } from "@vivarium/core/jute";
import { ReplyHeader, Stat } from "@vivarium/core/protocol";
import type { Connection, ConnectOptions } from "@vivarium/core/runtime";
import { CLIENT_ADDRESS, startNamedServers } from "./testing/harness.ts";
import { type ScriptedServer, sampleStat } from "./testing/scripted-server.ts";

/** Returns a connected client, and its end of the connection. */
async function connectedClient() {
  const { clock, network, servers, open } = await startNamedServers();
  const connections: Connection[] = [];
  const connect = (target: ConnectOptions): Connection => {
    const connection = network.host(CLIENT_ADDRESS).connect(target);
    connections.push(connection);
    return connection;
  };
  const zk = open("10.0.0.1:2181", 1, { network: { connect } });
  await clock.run(1);
  return { zk, clock, server: servers[0] as ScriptedServer, connection: connections[0] as Connection };
}

for (const [title, sizeBytes, status] of [
  ["has sent", 200_000, "fulfilled"],
  ["has refused to send", 2_000_000, "rejected"],
] as const) {
  test(`a client does not keep the buffer of a large request that it ${title}`, async (t) => {
    const { zk, clock, connection } = await connectedClient();
    // As with a TCP socket, the write is complete when it returns.
    Object.defineProperty(connection, "bufferedBytes", { get: () => 0, set() {} });
    const [outcome] = await clock.runUntil(Promise.allSettled([zk.setData("/a", Buffer.alloc(sizeBytes))]));
    assert.equal(outcome.status, status);
    const { mock } = t.mock.method(connection, "write");
    await clock.runUntil(zk.setData("/a", ""));
    const keptBytes = mock.calls[0]?.arguments[0].buffer.byteLength ?? Number.NaN;
    assert.ok(keptBytes <= 64 << 10, `the output buffer has ${keptBytes} bytes`);
  });
}

function deliverStatReply(connection: Connection, xid: number): WeakRef<ArrayBufferLike> {
  const writer = new Writer();
  const sizeAt = writer.claim(4);
  ReplyHeader.write(writer, { xid, zxid: 1, err: 0 });
  Stat.write(writer, sampleStat);
  writer.setSize(sizeAt);
  const chunk = Uint8Array.from(writer.written());
  connection.onData(chunk);
  return new WeakRef(chunk.buffer);
}

test("a client does not keep the chunk of its last reply", async () => {
  const { zk, clock, server, connection } = await connectedClient();
  server.responds = false;
  const reply = zk.exists("/a");
  await clock.run(1);
  const chunk = deliverStatReply(connection, server.received.at(-1)?.xid ?? Number.NaN);
  assert.deepEqual(await clock.runUntil(reply), sampleStat);
  await nextTurn();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  assert.equal(chunk.deref(), undefined);
  await clock.runUntil(zk.close());
});
