/** The entry module of the I/O threads in tests. */
import { type Handshake, handOver } from "../../handshake.ts";
import { runIoThread } from "../run-io-thread.ts";

/** Reads one byte. It accepts 1 and reports a certificate, throws on 3, and refuses any other value. */
const password: Handshake = {
  accept(connection, onReady) {
    connection.onData = (chunk) => {
      if (chunk[0] === 3) throw new TypeError("a bug in the handshake");
      if (chunk[0] !== 1) return connection.destroy(Object.assign(new Error("wrong password"), { code: "EAUTH" }));
      connection.security = { protocol: "test", certificate: { subject: "CN=bob", alternativeNames: [] } };
      handOver(connection, onReady, { bytes: chunk.subarray(1) });
    };
  },
  dial: (connection) => connection.destroy(),
};

/** A request to post `total` messages, one in each event-loop turn, and to count them in shared memory. */
interface Flood {
  readonly sentBatches: Int32Array;
  readonly total: number;
}

async function flood({ sentBatches, total }: Flood, post: (message: unknown) => void): Promise<void> {
  for (let count = 0; count < total; count++) {
    post(count);
    await new Promise(setImmediate);
    Atomics.add(sentBatches, 0, 1);
  }
}

runIoThread(({ index, data, post }) => {
  if (data === "fail") throw Object.assign(new Error("no key store"), { code: "ENOENT" });
  if (data === "hang") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  post(`thread ${index} is starting`);
  const onRequest = (message: unknown): unknown => {
    if (message === "exit") process.exit(3);
    if (message === "crash") {
      return new Promise(() =>
        setImmediate(() => {
          throw new Error("a bug");
        }),
      );
    }
    // The thread stalls until the test sets the shared flag to 1.
    if (message instanceof Int32Array) return Atomics.wait(message, 0, 0);
    return flood(message as Flood, post);
  };
  return { handshakes: { password }, onRequest };
});
