import { FrameBuffer, Writer } from "@vivarium/core/jute";
import { type Connection, MemoryNetwork, NodeClock } from "@vivarium/core/runtime";

const PORT = 2181;

/**
 * Starts a fake server on an in-memory network. It completes the handshake, then calls `onRequest` for each request.
 */
export async function startScriptedServer(timeOut: number, onRequest: (xid: number, connection: Connection) => void) {
  const network = new MemoryNetwork({ clock: new NodeClock() });
  await network.host("server").listen({ host: "server", port: PORT }, (connection) => {
    const frames = new FrameBuffer(1 << 20);
    let isConnected = false;
    connection.onData = (chunk) => {
      frames.append(chunk);
      while (frames.next()) {
        if (isConnected)
          onRequest(new DataView(frames.bytes.buffer, frames.bytes.byteOffset).getInt32(frames.start), connection);
        else connection.write(connectResponse(timeOut));
        isConnected = true;
      }
    };
  });
  return { network: network.host("client"), address: { host: "server", port: PORT } };
}

function connectResponse(timeOut: number): Uint8Array {
  const writer = new Writer();
  writer.int(37);
  writer.int(0);
  writer.int(timeOut);
  writer.long(0x1234n);
  writer.buffer(new Uint8Array(16).fill(7));
  writer.bool(false);
  return writer.copy();
}

export function reply(xid: number, err: number): Uint8Array {
  const writer = new Writer();
  writer.int(16);
  writer.int(xid);
  writer.number(1);
  writer.int(err);
  return writer.copy();
}
