// Output for thousands of connections is sent over several short event-loop turns, without loss or duplication.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Connection,
  collectLogs,
  DEFAULT_HANDSHAKE_LIMITS,
  HandshakeStage,
  LogThrottle,
  type Network,
  plainHandshake,
  VirtualClock,
} from "@vivarium/core/runtime";
import { FakeConnection } from "@vivarium/test-support";
import { MemoryBudget } from "../memory/index.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { ClientConnection } from "./client-connection.ts";
import { ClientListener, type ClientService } from "./client-listener.ts";

/** A clock that advances only by the time that the test adds. */
class BusyClock extends VirtualClock {
  spentMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.spentMs;
  }
}

const LISTEN_OPTIONS = {
  host: undefined,
  port: 2181,
  backlog: 0,
  keepAlive: false,
  reusePort: false,
  busyPollMs: 0,
  spareDescriptors: 0,
};

/** The duration of one write in milliseconds, chosen so that two batches of 16 writes fit into one event-loop turn. */
const WRITE_MS = 0.2;

function setup(count: number) {
  const clock = new BusyClock();
  const limits = { maxClientCnxns: 0, maxCnxns: 0, sessionlessTimeoutMs: 1000, maxFrameBytes: 1000, tickTimeMs: 1000 };
  const log = new LogThrottle({ logger: collectLogs().logger, clock });
  const stats = new ServerStats();
  const listener = new ClientListener({
    clock,
    limits,
    stats,
    log,
    memoryBudget: new MemoryBudget(),
    fourLetterWord: () => false,
  });
  const writes: number[] = [];
  const connections = Array.from({ length: count }, (_, id) => {
    const socket = new FakeConnection({
      write: () => {
        clock.spentMs += WRITE_MS;
        writes.push(id);
        return true;
      },
    });
    return new ClientConnection({ id, socket, host: listener, maxFrameBytes: 1000, nowMs: 0, wallMs: 0 });
  });
  return { clock, log, listener, connections, writes };
}

for (const { count, firstTurn } of [
  { count: 16, firstTurn: 16 },
  { count: 1000, firstTurn: 32 },
]) {
  test(`of ${count} connections with output, ${firstTurn} are flushed in the first turn, and each is flushed exactly once`, async () => {
    const { clock, listener, connections, writes } = setup(count);
    for (const connection of connections) connection.sendBuffer.append(new Uint8Array(8));
    listener.scheduler.begin(clock.monotonicMs());
    listener.flush();
    assert.equal(writes.length, firstTurn);
    await clock.run(0);
    assert.deepEqual(writes, Array.from(connections.keys()));
  });
}

test("output added during a backlog is sent last, in one write with any output already waiting", async () => {
  const { clock, listener, connections, writes } = setup(200);
  for (const connection of connections) connection.sendBuffer.append(new Uint8Array(8));
  listener.scheduler.begin(clock.monotonicMs());
  listener.flush();
  assert.equal(writes.length, 32);
  for (const connection of connections) connection.sendBuffer.append(new Uint8Array(8));
  await clock.run(0);
  assert.deepEqual(writes.slice(0, 200), Array.from(connections.keys()));
  assert.deepEqual(
    writes.slice(200),
    Array.from({ length: 32 }, (_, id) => id),
  );
});

test("input that arrives on many connections at once is processed in order over several turns", async () => {
  const { clock, log, listener } = setup(0);
  const processed: string[] = [];
  listener.service = {
    readHandshake: () => true,
    applyCommitted: () => undefined,
    connect: ({ peer }: ClientConnection) => {
      clock.spentMs += WRITE_MS;
      processed.push(peer);
    },
  } as unknown as ClientService;
  const sockets: Connection[] = [];
  const listening: Network = {
    connect: () => assert.fail("the listener must not connect"),
    listen: (_, onConnection) => {
      for (let port = 0; port < 1000; port++) {
        const socket = new FakeConnection({ remotePort: port });
        onConnection(socket);
        sockets.push(socket);
      }
      return Promise.resolve({ host: "10.0.0.1", port: 2181, close: () => Promise.resolve() });
    },
  };
  const handshakes = new HandshakeStage({ handshake: plainHandshake, limits: DEFAULT_HANDSHAKE_LIMITS, clock, log });
  await listener.listen({ network: listening, handshakes, isSecure: false }, LISTEN_OPTIONS);
  for (const socket of sockets) socket.onData(Uint8Array.of(0, 0, 0, 1, 0));
  assert.equal(processed.length, 20);
  await clock.run(0);
  assert.deepEqual(
    processed,
    sockets.map(({ remotePort }) => `10.0.0.9:${remotePort}`),
  );
  await listener.close();
});
