import type { Network } from "@vivarium/client";
import type { TestServer } from "@vivarium/testkit";

/**
 * Called with the op code and frame of each request. It returns an error code to refuse the request, or undefined to
 * let it through. The request and all later ones wait for a returned promise.
 */
export type Interceptor = (op: number, frame: Buffer) => number | undefined | Promise<number | undefined>;

const XID_AT = 4;
const OP_AT = 8;
const ZXID_AT = 8;
const ERROR_AT = 16;
const RESPONSE_HEADER_END = 20;
/** The op code and body of exists("/"). It replaces a refused request, so that the response keeps its place. */
const EXISTS_ROOT = Buffer.from([0, 0, 0, 3, 0, 0, 0, 1, 47, 0]);

function* framesOf(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) {
    yield bytes.subarray(at, at + 4 + bytes.readInt32BE(at));
  }
}

function framed(...parts: Buffer[]): Buffer {
  const frame = Buffer.concat([Buffer.alloc(4), ...parts]);
  frame.writeInt32BE(frame.length - 4);
  return frame;
}

/** Returns a `network` option for a client of `server`, which passes each request to `intercept` first. */
export function interceptRequests(server: TestServer, intercept: Interceptor): Network {
  const { network } = server.clientOptions;
  const connect: Network["connect"] = (target) => {
    const connection = network.connect(target);
    const write = connection.write.bind(connection);
    const refusals: { xid: number; code: number }[] = [];
    let deliver = connection.onData;
    let sent = Promise.resolve();
    let isHandshake = true;
    const send = async (frame: Buffer): Promise<void> => {
      const code = isHandshake ? undefined : await intercept(frame.readInt32BE(OP_AT), frame);
      isHandshake = false;
      if (code !== undefined) refusals.push({ xid: frame.readInt32BE(XID_AT), code });
      write(code === undefined ? frame : framed(frame.subarray(XID_AT, OP_AT), EXISTS_ROOT));
    };
    const receive = (frame: Buffer): Buffer => {
      const [refusal] = refusals;
      if (refusal?.xid !== frame.readInt32BE(XID_AT)) return frame;
      refusals.shift();
      frame.writeBigInt64BE(-1n, ZXID_AT);
      frame.writeInt32BE(refusal.code, ERROR_AT);
      return framed(frame.subarray(XID_AT, RESPONSE_HEADER_END));
    };
    connection.write = (bytes) => {
      for (const frame of framesOf(Buffer.from(bytes))) sent = sent.then(() => send(frame));
      return true;
    };
    const onData = (chunk: Uint8Array): void => deliver(Buffer.concat([...framesOf(Buffer.from(chunk))].map(receive)));
    return Object.defineProperty(connection, "onData", { get: () => onData, set: (handler) => (deliver = handler) });
  };
  return { connect, listen: network.listen.bind(network) };
}
