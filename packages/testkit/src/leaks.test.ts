/** Leak detection, including the absence of false positives. */
import assert from "node:assert/strict";
import { CreateMode, connect } from "@vivarium/client";
import { serverTest } from "./node-test.ts";

for (const time of ["real", "virtual"] as const) {
  const test = serverTest({ time, checkLeaks: false });

  test(`${time} time: a client that cleans up leaks nothing`, async ({ server, client }) => {
    const unmanagedClient = await connect(server.connectString, server.clientOptions);
    await unmanagedClient.create("/e", null, { mode: CreateMode.EPHEMERAL });
    const watch = await unmanagedClient.addWatch("/e");
    await unmanagedClient.getData("/e", { watch: () => {} });
    await client.exists("/");
    await watch.close();
    await unmanagedClient.close();
    await server.assertNoLeaks();
    assert.deepEqual(server.leaks(), { sessions: [], ephemerals: [], watches: [], sockets: [] });
  });

  test(`${time} time: every leak is reported`, async ({ server }) => {
    const unmanagedClient = await connect(server.connectString, server.clientOptions);
    await unmanagedClient.create("/a");
    await unmanagedClient.create("/a/e", null, { mode: CreateMode.EPHEMERAL });
    await unmanagedClient.getData("/a", { watch: () => {} });
    await unmanagedClient.getChildren("/a", { watch: () => {} });
    await unmanagedClient.addWatch("/z", { listener: () => {} });
    const { sessions, ephemerals, watches, sockets } = server.leaks();
    assert.deepEqual([sessions, ephemerals, watches], [[unmanagedClient.session.id], ["/a/e"], ["/a", "/z"]]);
    assert.match(sockets.join(), /^127\.0\.0\.1:\d+$/);
    const id = unmanagedClient.session.id.toString(16);
    await assert.rejects(server.assertNoLeaks(), {
      message: `left behind on the test server: 1 session (0x${id}); 1 ephemeral node (/a/e); 2 watches (/a, /z); 1 socket (${sockets[0]})`,
    });
    await unmanagedClient.close();
    await server.assertNoLeaks();
  });

  test(`${time} time: clients from server.connect can leak nodes and watches, but not sessions or sockets`, async ({
    server,
    client,
  }) => {
    await client.create("/e", null, { mode: CreateMode.EPHEMERAL });
    await client.exists("/x", { watch: () => {} });
    assert.deepEqual(server.leaks(), { sessions: [], ephemerals: ["/e"], watches: ["/x"], sockets: [] });
    await server.reset();
    await server.assertNoLeaks();
  });

  test(`${time} time: a dead client's session is a leak until it expires`, async ({ server }) => {
    const { clock, random } = server.clientOptions;
    const unmanagedClient = await connect(server.connectString, server.clientOptions);
    const { id } = unmanagedClient.session;
    server.dropNextRequest("close");
    await unmanagedClient.close();
    assert.deepEqual([clock, random], [server.clientOptions.clock, server.clientOptions.random]);
    assert.deepEqual(server.leaks().sessions, [id]);
    await server.expireSession(id);
    await server.assertNoLeaks();
  });
}
