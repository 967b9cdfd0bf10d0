/** Tests ClickHouse Keeper's handshake for 64-bit xids over real sockets, where its last byte arrives separately. */
import assert from "node:assert/strict";
import { on, once } from "node:events";
import { connect as connectTcp } from "node:net";
import { connect as connectTls } from "node:tls";
import { serverTest } from "./node-test.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex");
/** Length, version 11, no compression, last zxid, timeout, session, password. The read-only flag follows. */
const HANDSHAKE = hex(`0000002d 0000000b 00 ${"00".repeat(8)} 00002710 ${"00".repeat(8)} 00000010 ${"00".repeat(16)}`);
const XID = "7fffffffffffffff";
const CLOSE_SESSION = hex(`0000000c ${XID} fffffff5`);
const CONNECT_RESPONSE_BYTES = 41;

for (const isTls of [false, true]) {
  serverTest({ tls: true })(
    `a session with 64-bit xids works over ${isTls ? "TLS" : "a unified port"}`,
    async ({ server }) => {
      const address = { host: "127.0.0.1", port: server.port };
      const socket = isTls ? connectTls({ ...address, ...server.tls }) : connectTcp(address);
      await once(socket, isTls ? "secureConnect" : "connect");
      const chunks = on(socket, "data", { close: ["close"] });
      socket.write(HANDSHAKE);
      socket.write(hex("00"), () => socket.write(CLOSE_SESSION));
      let received = Buffer.alloc(0);
      for await (const [chunk] of chunks) received = Buffer.concat([received, chunk]);
      assert.equal(received.subarray(0, 12).toString("hex"), "000000250000000b00002710");
      assert.match(received.subarray(CONNECT_RESPONSE_BYTES).toString("hex"), new RegExp(`^00000014${XID}.{16}0{8}$`));
    },
  );
}
