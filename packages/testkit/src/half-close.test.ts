// The server reuses its output buffers. Only a real socket shows that it does so too early, because an in-memory connection copies.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectPlainly } from "node:net";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { encode } from "@vivarium/core/jute";
import {
  AddWatchMode,
  ConnectRequest,
  EventType,
  KeeperState,
  ReplyHeader,
  RequestHeader,
  WatcherEvent,
} from "@vivarium/core/protocol";
import { addWatch } from "@vivarium/test-support";
import { TestServer } from "./index.ts";

const LONG_PATH = `/watched/${"e".repeat(100_000)}`;
/** Together they exceed the kernel's socket buffers. */
const EVENTS = 100;
const SECRET = Buffer.alloc(100_000, "secret");

function frame(...parts: Uint8Array[]): Buffer {
  const framed = Buffer.concat([Buffer.alloc(4), ...parts]);
  framed.writeInt32BE(framed.length - 4);
  return framed;
}

function changeEvent(zxid: number): Buffer {
  const event = { type: EventType.NodeDataChanged, state: KeeperState.SyncConnected, path: LONG_PATH };
  return frame(encode(ReplyHeader, { xid: -1, zxid, err: 0 }), encode(WatcherEvent, event));
}

// With TLS, `NodeConnection.write` also copies the output, so that case fails only if both safeguards are missing.
// server/tls/reused-buffers.test.ts tests the copy alone.
for (const tls of [false, true]) {
  test(`a client that half-closes ${tls ? "a TLS" : "a plain"} connection with unread output gets no reply of another`, async (t) => {
    const server = await TestServer.start({ tls });
    t.after(() => server.stop());
    const other = await server.connect();
    await other.create("/secret", SECRET);
    await other.ensurePath(LONG_PATH);
    const events: Buffer[] = [];
    const changeAndRead = async (reads: number) => {
      for (let count = 0; count < EVENTS; count++) {
        events.push(changeEvent((await other.setData(LONG_PATH, "")).mzxid));
        for (let read = 0; read < reads; read++) await other.getData("/secret");
      }
    };

    const address = { host: "127.0.0.1", port: server.port, allowHalfOpen: true };
    const socket = tls ? connectTls({ ...address, rejectUnauthorized: false }) : connectPlainly(address);
    t.after(() => socket.destroy());
    const session = { protocolVersion: 0, lastZxidSeen: 0, timeOut: 40_000, sessionId: 0n, passwd: new Uint8Array(16) };
    socket.write(frame(encode(ConnectRequest, session)));
    await once(socket, "data");
    const { type, record } = addWatch("/watched", AddWatchMode.PERSISTENT_RECURSIVE);
    socket.write(frame(encode(RequestHeader, { xid: 1, type }), record));
    await once(socket, "data");
    socket.pause();

    await changeAndRead(0);
    socket.end();
    await changeAndRead(1);
    const received = Buffer.concat(await socket.toArray());
    // A search for the secret would find nothing, because the test preload overwrites freed buffers.
    const damaged = events.findIndex(
      (event, index) => !event.equals(received.subarray(index * event.length, (index + 1) * event.length)),
    );
    const intactEvents = damaged === -1 ? events : events.slice(0, damaged);
    assert.ok(intactEvents.length >= EVENTS, `event ${damaged} is damaged or missing`);
    // The server may have sent further events before it noticed the half-close.
    assert.equal(received.length, Buffer.concat(intactEvents).length, `event ${damaged} is damaged`);
  });
}
