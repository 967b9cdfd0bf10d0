// An exception in a command that changes at most counters fails only its request. A violated invariant, or an exception in
// any other command, stops the server.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { InvariantError } from "@vivarium/core/base";
import { COMMAND_EXCEPTION_MESSAGE, commandExceptions } from "@vivarium/core/runtime";
import type { RunningServer } from "@vivarium/server/internal/service";
import { type AdminFixture, startAdminFixture } from "./testing/admin-fixture.ts";

const SETTINGS = {
  "4lw.commands.whitelist": "*",
  "DigestAuthenticationProvider.superDigest": "super:D/InIHSb7yEEbrWz8b9l71RjZJU=",
};

/** Damages the state that a command reads, so that the command calls `fail`. */
type Damage = (server: RunningServer, fail: () => never) => void;

const breaking =
  (ownerOf: (server: RunningServer) => object, property: string): Damage =>
  (server, get) =>
    void Object.defineProperty(ownerOf(server), property, { get });

const nodeCount = breaking(({ server }) => server.tree, "nodeCount");
const reset = breaking(({ server }) => server.stats, "reset");
const diskStall = breaking((server) => server.status().diskMonitor, "stall");
const diskIsStalled = breaking((server) => server.status().diskMonitor, "isStalled");

/** Fails after more than one piece of a streamed response. */
const watches: Damage = ({ server }, fail) => {
  server.tree.watches.data.byPath = function* () {
    for (let index = 0; index < 5; index++) yield [`/${"x".repeat(64 << 10)}`, new Set<never>()];
    fail();
  };
};

/** Sends a four-letter word or requests a path. Returns whether the caller can see that it has failed. */
async function hasFailed({ server, request }: AdminFixture, command: string): Promise<boolean> {
  try {
    if (!command.startsWith("/")) {
      const socket = connect(server.address);
      socket.write(command);
      return /^$|failed because of an internal error.*\n$/.test(await text(socket));
    }
    const response = await request(command);
    await response.text();
    return response.status === 500;
  } catch {
    return true;
  }
}

async function run(t: TestContext, command: string, damage: Damage, error: Error) {
  t.after(() => void Object.assign(commandExceptions, { count: 0 }));
  // The HTTP library prints the reason for an aborted body.
  t.mock.method(console, "error", () => {});
  const fixture = await startAdminFixture(t, SETTINGS);
  damage(fixture.server, () => {
    throw error;
  });
  return { ...fixture, hasFailed: await hasFailed(fixture, command) };
}

const HARMLESS: readonly [command: string, damage: Damage][] = [
  ["srvr", nodeCount],
  ["dirs", diskIsStalled],
  ["wchp", watches],
  ["/commands/srvr", nodeCount],
  ["/commands/wchp", watches],
  ["/metrics", breaking(({ server }) => server.tree.owned, "ephemeralCount")],
  ["/readyz", diskStall],
  ["srst", reset],
  ["/commands/srst", reset],
];

for (const [command, damage] of HARMLESS) {
  test(`an exception in ${command} fails only that request`, async (t) => {
    const error = new TypeError("a bug");
    const fixture = await run(t, command, damage, error);
    assert.ok(fixture.hasFailed);
    const errors = fixture.logs.filter(({ level }) => level === "error");
    assert.deepEqual(
      errors.map(({ message, fields }) => [message, fields["error"]]),
      [[COMMAND_EXCEPTION_MESSAGE, error]],
    );
    assert.equal(commandExceptions.count, 1);
    assert.deepEqual([await hasFailed(fixture, "ruok"), (await fixture.request("/livez")).status], [false, 200]);
  });

  test(`a violated invariant in ${command} stops the server`, async (t) => {
    const error = new InvariantError("a bug");
    await assert.rejects((await run(t, command, damage, error)).server.stopped, error);
  });
}

test("an exception in a command that changes the service stops the server", async (t) => {
  const { server, request } = await startAdminFixture(t, SETTINGS);
  const error = new TypeError("a bug");
  breaking(({ server }) => server.listener, "connections")(server, () => {
    throw error;
  });
  const headers = { authorization: "digest super:test" };
  await request("/commands/shed", { method: "POST", headers, body: '{"percentage":1}' });
  await assert.rejects(server.stopped, error);
});

test("a client that disconnects during the body of a command does not stop the server", async (t) => {
  const { admin, request } = await startAdminFixture(t, SETTINGS);
  assert.ok(admin.commands);
  const response = await admin.commands.run({
    name: "shed",
    method: "POST",
    query: new URLSearchParams(),
    body: new ReadableStream({ pull: (controller) => controller.error(new Error("aborted")) }),
    caller: {
      via: "admin port",
      address: "::1",
      certificate: null,
      credentials: { scheme: "digest", auth: "super:test" },
    },
  });
  assert.deepEqual([response.status, (await request("/livez")).status], [400, 200]);
});
