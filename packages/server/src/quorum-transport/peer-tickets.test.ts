import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { SaslError, type ServiceTicket } from "@vivarium/core/sasl";
import { PeerTickets } from "./peer-tickets.ts";

const LIFETIME_MS = 100_000;

/** The KDC issues numbered tickets. A client's token is the number of its ticket. A login with a stale one fails. */
async function setUp(services = ["zk2", "zk3"]) {
  const clock = new VirtualClock();
  const kdc = {
    state: "up" as "up" | "down" | "frozen",
    requests: [] as string[],
    held: new Set<number>(),
    stale: new Set<number>(),
  };
  const warnings: string[] = [];
  const fetch = async (service: string): Promise<ServiceTicket> => {
    const id = kdc.requests.push(service);
    if (kdc.state === "frozen") await new Promise(() => {});
    if (kdc.state === "down") throw new SaslError("cannot contact any KDC");
    kdc.held.add(id);
    const client = () => ({ mechanism: "GSSAPI", isComplete: !kdc.stale.has(id), respond: () => Uint8Array.of(id) });
    return { lifetimeMs: LIFETIME_MS, client, release: () => assert.ok(kdc.held.delete(id)) };
  };
  const log = { warn: (message: string) => void warnings.push(message) };
  const tickets = new PeerTickets({ clock, log, services: () => services, fetch });
  await clock.run(1);
  /** Returns the number of the ticket that a login presents, or why it presents none. */
  async function login(service: string): Promise<unknown> {
    const client = tickets.client(service);
    const token = Promise.resolve(client.respond(new Uint8Array(0))).finally(() => client.dispose?.());
    const waits = new Promise((resolve) => setImmediate(resolve, "waits"));
    return Promise.race([token.then((bytes) => bytes?.[0]).catch(({ message }) => message), waits]);
  }
  return { clock, kdc, tickets, services, warnings, login };
}

for (const state of ["frozen", "down"] as const) {
  test(`while the KDC is ${state}, a member that was never dialled has a ticket until it expires`, async () => {
    const { clock, kdc, login } = await setUp();
    kdc.state = state;
    await clock.run(LIFETIME_MS * 0.9);
    assert.deepEqual([await login("zk2"), await login("zk3")], [1, 2]);
    await clock.run(LIFETIME_MS * 0.1);
    assert.equal(await login("zk2"), state === "frozen" ? "waits" : "cannot contact any KDC");
  });
}

test("a ticket is replaced after half of its lifetime, and a failed renewal is logged and retried", async () => {
  const { clock, kdc, warnings, login } = await setUp(["zk2"]);
  await clock.run(LIFETIME_MS * 0.55);
  assert.deepEqual([await login("zk2"), [...kdc.held]], [2, [2]]);
  kdc.state = "down";
  await clock.run(LIFETIME_MS * 0.5);
  assert.deepEqual([await login("zk2"), warnings.length], [2, 1]);
  kdc.state = "up";
  await clock.run(LIFETIME_MS * 0.3);
  assert.equal(await login("zk2"), 4);
});

test("a ticket that a member rejects, as after a change of its key, is replaced but kept until then", async () => {
  const { clock, kdc, login } = await setUp(["zk2"]);
  await clock.run(10_000);
  kdc.stale.add(1).add(2);
  assert.equal(await login("zk2"), 1);
  await clock.run(1000);
  assert.equal(await login("zk2"), 2);
  // Repeated failures do not flood the KDC.
  await clock.run(2000);
  assert.equal(await login("zk2"), 2);
  kdc.state = "frozen";
  await clock.run(5000);
  assert.deepEqual([await login("zk2"), kdc.requests.length], [2, 3]);
});

test("an unresponsive KDC receives one request, and only a limited number of logins wait for it", async () => {
  const { kdc, login } = await setUp([]);
  kdc.state = "frozen";
  const outcomes = await Promise.all(Array.from({ length: 300 }, (_, index) => login(`host${index}`)));
  assert.deepEqual([kdc.requests.length, outcomes[0]], [1, "waits"]);
  assert.match(String(outcomes.at(-1)), /too many logins/);
});

test("the tickets follow the membership, and are released at shutdown", async () => {
  const { clock, kdc, tickets, services, login } = await setUp();
  assert.equal(await login("unlisted"), 3);
  services.splice(0, 1, "zk4");
  await clock.run(2000);
  assert.deepEqual([kdc.requests.at(-1), [...kdc.held]], ["zk4", [2, 4]]);
  tickets.close();
  assert.deepEqual([kdc.held.size, clock.nextDueMs()], [0, null]);
});
