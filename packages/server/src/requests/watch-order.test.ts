// A client receives a watch event before it can read the change, no matter which session made it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AddWatchMode, CreateMode, EventType, Perms } from "@vivarium/core/protocol";
import {
  addWatch,
  auth,
  closeSession,
  create,
  dataOf,
  exists,
  getChildren,
  getData,
  type Packet,
  remove,
  setData,
  summarizePackets,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

test("the event for a client's own write arrives before the reply", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  await client.call(exists("/a", true));
  await client.call(getChildren("/", true));
  client.take();
  await client.call(create("/a"));
  assert.deepEqual(summarizePackets(client.take()), ["event 1 /a", "event 4 /", "#3 OK"]);
  await client.call(getData("/a", true));
  client.take();
  await client.call(setData("/a", "x"));
  assert.deepEqual(summarizePackets(client.take()), ["event 3 /a", "#5 OK"]);
  await client.call(setData("/a", "y"));
  assert.deepEqual(summarizePackets(client.take()), ["#6 OK"], "a watch fires once");
  await bed.stop();
});

test("no reply shows another session's change before its event, whenever the read is sent", async () => {
  const bed = await TestBed.start();
  const [writer, reader] = [await bed.client(), await bed.client()];
  await writer.call(create("/a", { data: "old" }));
  await reader.call(getData("/a", true));
  reader.take();
  bed.disk.syncDelayMs = 10;
  writer.send(setData("/a", "new"));
  for (let ms = 0; ms < 30; ms++) {
    reader.send(getData("/a"));
    reader.send(exists("/a"));
    await bed.clock.run(1);
  }
  const packets = reader.take();
  const eventAt = packets.findIndex(({ kind }) => kind === "event");
  const isNew = (packet: Packet) => packet.kind === "reply" && packet.body.length > 68 && dataOf(packet) === "new";
  const firstNew = packets.findIndex(isNew);
  assert.ok(eventAt > 0, "some replies still showed the old data");
  assert.ok(firstNew > eventAt);
  assert.equal(packets[eventAt]?.zxid, bed.server.lastProcessedZxid, "the event carries the zxid of its transaction");
  bed.disk.syncDelayMs = 0;
  await bed.stop();
});

test("when a session closes, watchers get an event for each of its ephemerals, with the zxid of the close", async () => {
  const bed = await TestBed.start();
  const [owner, watcher] = [await bed.client(), await bed.client()];
  await owner.call(create("/e1", { mode: CreateMode.EPHEMERAL }));
  await owner.call(create("/e2", { mode: CreateMode.EPHEMERAL }));
  await watcher.call(addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE));
  watcher.take();
  await owner.call(closeSession);
  const events = watcher.take();
  assert.deepEqual(summarizePackets(events).toSorted(), [
    `event ${EventType.NodeDeleted} /e1`,
    `event ${EventType.NodeDeleted} /e2`,
  ]);
  assert.deepEqual(
    events.map(({ zxid }) => zxid),
    [bed.server.lastProcessedZxid, bed.server.lastProcessedZxid],
  );
  await bed.stop();
});

test("an event for a node that the watcher may not read is not delivered, but consumes the watch", async () => {
  const bed = await TestBed.start();
  const [owner, other] = [await bed.client(), await bed.client()];
  await owner.call(auth("digest", "owner:secret"));
  await other.call(exists("/a", true));
  other.take();
  await owner.call(create("/a", { acl: [{ perms: Perms.ALL, id: { scheme: "auth", id: "" } }] }));
  assert.deepEqual(other.take(), []);
  await owner.call(remove("/a"));
  await bed.settle();
  assert.deepEqual(other.take(), []);
  assert.equal(bed.server.tree.watches.size, 0);
  await bed.stop();
});

test("watches are removed when their connection closes, even though the session stays alive", async () => {
  const bed = await TestBed.start();
  const [first, writer] = [await bed.client(), await bed.client()];
  await first.call(exists("/a", true));
  await first.call(addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE));
  assert.ok(bed.server.tree.watches.size > 0);
  first.connection.destroy();
  await bed.settle();
  assert.equal(bed.server.tree.watches.size, 0);
  const second = await bed.client(first.session);
  await writer.call(create("/a"));
  assert.deepEqual(second.take(), []);
  await bed.stop();
});
