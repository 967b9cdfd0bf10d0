import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { test } from "node:test";
import { Role } from "@vivarium/core/protocol";
import { freePorts } from "@vivarium/test-support/processes";
import { findRunningMembers } from "./running-members.ts";

test("a member without a plaintext client port counts as running if its election port stays open", async (t) => {
  const ports = await freePorts(4);
  // Server 1 waits for a handshake, a proxy without a backend stands for server 2, and server 3 is down.
  // TCP cannot reach the multicast address of server 4.
  const listeners = [(socket: Socket) => socket.resume(), (socket: Socket) => socket.destroy()];
  for (const [index, listener] of listeners.entries()) {
    const server = createServer(listener).listen(ports[index], "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");
  }
  const members = ports.map((electionPort, index) => {
    const addresses = [{ host: index === 3 ? "224.0.0.1" : "127.0.0.1", quorumPort: 1, electionPort }];
    return { id: index + 1, role: Role.participant, addresses, client: undefined };
  });
  assert.deepEqual(await findRunningMembers(members, { clientPort: undefined, secureClientPort: 2281 }), {
    running: [`server 1 at 127.0.0.1:${ports[0]} (its election port is open)`],
    unreachable: [4],
  });
});
