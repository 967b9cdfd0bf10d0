import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryNetwork, VirtualClock } from "@vivarium/core/runtime";
import { ZooKeeper } from "./index.ts";
import { ScriptedServer } from "./testing/scripted-server.ts";

// Idle clients must hold little memory: the HTTP gateway keeps up to 1,000 of them inside a server's process, and their
// buffers are not charged to the server's memory budget.
test("an idle client sends its pings from a small buffer", async () => {
  const clock = new VirtualClock();
  const network = new MemoryNetwork({ clock });
  await ScriptedServer.start({ network, timeoutMs: 6000 });
  const host = network.host("10.0.1.1");
  const bufferSizes: number[] = [];
  const zk = new ZooKeeper("10.0.0.1:2181", {
    clock,
    network: {
      connect(options) {
        const connection = host.connect(options);
        const write = connection.write.bind(connection);
        connection.write = (bytes) => {
          bufferSizes.push(bytes.buffer.byteLength);
          return write(bytes);
        };
        return connection;
      },
    },
  });
  await clock.run(10_000);
  assert.ok(bufferSizes.length > 3);
  assert.deepEqual(new Set(bufferSizes), new Set([1024]));
  await Promise.all([zk.close(), clock.run(100)]);
});
