import assert from "node:assert/strict";
import { test } from "node:test";
import { collectLogs } from "@vivarium/core/runtime";
import { errorOf, type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

async function openSession({ send }: GatewayFixture, timeoutMs = 30_000): Promise<string> {
  const response = await send("POST", "/v1/sessions", { body: JSON.stringify({ timeoutMs }) });
  assert.equal(response.status, 201);
  return ((await response.json()) as { id: string }).id;
}

test("an ephemeral node exists as long as its session", async (t) => {
  const fixture = await startGateway(t);
  const id = await openSession(fixture);
  const headers = { "zookeeper-session": id };
  assert.equal(
    (await fixture.send("PUT", "/v1/nodes/me?kind=ephemeral")).status,
    422,
    "the shared session must not own ephemeral nodes",
  );
  assert.equal((await fixture.send("PUT", "/v1/nodes/me?kind=ephemeral", { headers })).status, 201);
  assert.equal((await fixture.send("PUT", `/v1/sessions/${id}`)).status, 204);
  assert.equal((await fixture.send("GET", "/v1/nodes/me")).status, 200);
  assert.equal((await fixture.send("DELETE", `/v1/sessions/${id}`)).status, 204);
  assert.equal((await fixture.send("GET", "/v1/nodes/me?consistency=sync")).status, 404);
  const errorAfterClose = await errorOf(await fixture.send("PUT", "/v1/nodes/me?kind=ephemeral", { headers }));
  assert.deepEqual([errorAfterClose.status, errorAfterClose.code], [410, "SESSIONEXPIRED"]);
});

test("sessions beyond the limit are rejected, and an expired session frees its slot", async (t) => {
  const fixture = await startGateway(t, { maxSessions: 1 });
  const id = await openSession(fixture);
  const secondOpen = await fixture.send("POST", "/v1/sessions", { body: "{}" });
  assert.equal(secondOpen.status, 503);
  const sessionHeader = `zookeeper-session`;
  await fixture.send("PUT", "/v1/nodes/me?kind=ephemeral", { headers: { [sessionHeader]: id } });
  const session = fixture.server.node("/me")?.stat.ephemeralOwner ?? 0n;
  await fixture.server.expireSession(session);
  await fixture.server.advance(1000);
  assert.equal((await fixture.send("GET", "/v1/nodes/", { headers: { [sessionHeader]: id } })).status, 410);
  await openSession(fixture);
});

test("a gateway with its own credentials warns that all callers share that identity", async (t) => {
  for (const [client, expected] of [
    [{ auth: [] }, 0],
    [{ auth: [{ scheme: "digest", auth: "gateway:pass" }] }, 1],
    [{ tls: { caFile: "ca.pem" } }, 0],
    [{ tls: { certFile: "gateway.pem", keyFile: "gateway.pem" } }, 1],
    [{ tls: { configure: async () => ({}) } }, 1],
  ] as const) {
    const { logger, records } = collectLogs();
    await startGateway(t, { logger, client });
    const warnings = records.filter(({ message }) => message.includes("every HTTP caller has"));
    assert.equal(warnings.length, expected, JSON.stringify(client));
  }
});
