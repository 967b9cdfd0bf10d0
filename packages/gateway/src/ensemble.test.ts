import assert from "node:assert/strict";
import { test } from "node:test";
import { acl, CreateMode } from "@vivarium/client";
import { sessionText } from "./node-json.ts";
import type { Responses } from "./responses.ts";
import { Servers } from "./servers.ts";
import { errorOf, startGateway } from "./testing/gateway-fixture.ts";

interface Clients {
  readonly total: number;
  readonly clients: { session: string; ephemerals: number; server: string | null }[];
  readonly problems: string[];
}

test("the ensemble endpoints report server state, metrics, and clients with their ephemeral nodes", async (t) => {
  const { send, server } = await startGateway(t, {}, { time: "real" });
  const get = async <T>(address: string) => (await (await send("GET", address)).json()) as T;
  const { id } = (await (await send("POST", "/v1/sessions", { body: "{}" })).json()) as { id: string };
  const headers = { "zookeeper-session": id };
  await send("PUT", "/v1/nodes/mine?kind=ephemeral", { headers, body: "x" });

  const { servers, problems } = await get<{ servers: { state: string; client: string }[]; problems: string[] }>(
    "/v1/ensemble",
  );
  assert.deepEqual([servers.map(({ state }) => state), problems], [["standalone"], []]);
  assert.equal(servers[0]?.client, server.connectString);

  const report = await get<{ servers: { metrics: Record<string, unknown> }[] }>("/v1/ensemble/metrics");
  assert.equal(report.servers[0]?.metrics["zk_ephemerals_count"], 1);

  const { total, clients } = await get<Clients>("/v1/ensemble/clients?search=/mine");
  assert.deepEqual([total, clients.length, clients[0]?.ephemerals], [1, 1, 1]);
  const details = await get<{ ephemerals: string[]; watches: string[] }>(`/v1/ensemble/clients/${clients[0]?.session}`);
  assert.deepEqual([details.ephemerals, details.watches], [["/mine"], []]);
  assert.equal((await send("GET", "/v1/ensemble/clients/0x1")).status, 404);
  // Closing a session needs an admin server, and this gateway has none.
  assert.equal((await errorOf(await send("DELETE", `/v1/ensemble/clients/${clients[0]?.session}`))).status, 501);
});

test("clients with equally many ephemeral nodes are listed by session ID, not by their changing expiry times", async (t) => {
  const { send, server } = await startGateway(t, {}, { time: "real" });
  const clients = [
    await server.connect({ sessionTimeoutMs: 40_000 }),
    await server.connect({ sessionTimeoutMs: 20_000 }),
  ];
  for (const zk of clients) await zk.create("/member-", "", { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
  const listed = (await (await send("GET", "/v1/ensemble/clients?search=/member-")).json()) as Clients;
  assert.deepEqual(
    listed.clients.map(({ session }) => session),
    clients.map(({ session }) => sessionText(session?.id ?? 0n)),
  );
});

test("paths from four-letter words are shown only to callers that may list their parents", async (t) => {
  const { send, server } = await startGateway(t, {}, { time: "real" });
  const zk = await server.connect({ auth: [{ scheme: "digest", auth: "anna:pass" }] });
  await zk.create("/vault", null, { acl: [acl("auth", "", "rwcda")] });
  for (const path of ["/vault/secret", "/open"]) await zk.create(path, null, { mode: CreateMode.EPHEMERAL });
  await zk.exists("/vault/missing/secret", { watch: () => {} });
  const session = sessionText(server.node("/open")?.stat.ephemeralOwner ?? 0n);
  const seenBy = async (headers: Record<string, string>) => {
    const get = async <T>(address: string) => (await (await send("GET", address, { headers })).json()) as T;
    const { total } = await get<Clients>("/v1/ensemble/clients?search=secr");
    const details = await get<Responses["ensemble/clients/{session}"]>(`/v1/ensemble/clients/${session}`);
    return [total, details.ephemerals?.toSorted(), details.hasHiddenEphemerals, details.watches];
  };
  const anna = { authorization: `Basic ${btoa("anna:pass")}` };
  assert.deepEqual(await seenBy(anna), [1, ["/open", "/vault/secret"], false, ["/vault/missing/secret"]]);
  assert.deepEqual(await seenBy({}), [0, ["/open"], true, []]);
});

test("ephemeral nodes outside the chroot are reported as hidden", async (t) => {
  const { server } = await startGateway(t, {}, { time: "real" });
  const zk = await server.connect();
  await zk.create("/outside", null, { mode: CreateMode.EPHEMERAL });
  const servers = new Servers({ connectString: `${server.connectString}/app`, tls: undefined, now: () => 0 });
  const { clients, isComplete } = await servers.clients(zk);
  const owner = clients.find(({ session }) => session === sessionText(zk.session?.id ?? 0n));
  assert.deepEqual([owner?.ephemerals, owner?.hasHiddenEphemerals, isComplete], [[], true, true]);
});

test("a caller whose session cannot be confirmed gets no four-letter word output", async (t) => {
  const { server } = await startGateway(t, {}, { time: "real" });
  const servers = new Servers({ connectString: server.connectString, tls: undefined, now: () => 0 });
  const [open, closed] = [await server.connect(), await server.connect()];
  await closed.close();
  assert.equal((await servers.metrics(open)).results.size, 1);
  await assert.rejects(servers.metrics(closed), { status: 503 });
});

for (const [title, clientPort, expectedIds] of [
  ["also the servers in the connect string, if a member's address is unknown", "", [7, 8, null]],
  ["only the last known members, if their addresses are known", ";1", [7, 8]],
] as const) {
  test(`a gateway that cannot read the membership shows ${title}`, async (t) => {
    const { server } = await startGateway(t, {}, { time: "real" });
    const publicText = `server.7=127.0.0.1:2887:3887${clientPort}\nserver.8=127.0.0.1:2888:3888;2\nversion=1`;
    const ownMembership = () => ({ serverId: 9, publicText });
    const servers = new Servers({ connectString: server.connectString, tls: undefined, now: () => 0, ownMembership });
    const zk = await server.connect();
    await zk.close();
    const view = await servers.view(zk);
    assert.deepEqual([view.membership, view.servers.map(({ id }) => id)], ["lastKnown", expectedIds]);
  });
}

test("a last known member that has stopped keeps the time of its last response", async (t) => {
  const { server } = await startGateway(t, {}, { time: "real" });
  const publicText = `server.7=127.0.0.1:2887:3887;${server.port}\nversion=1`;
  const ownMembership = () => ({ serverId: 7, publicText });
  const servers = new Servers({ connectString: server.connectString, tls: undefined, now: () => 0, ownMembership });
  const zk = await server.connect();
  await zk.close();
  const [before] = (await servers.view(zk)).servers;
  await server.kill();
  servers.invalidate(zk);
  const [after] = (await servers.view(zk)).servers;
  assert.deepEqual([before?.state, after?.state], ["standalone", "no answer"]);
  assert.equal(after?.lastContactMs, before?.lastContactMs);
});

test("server paths are translated for a chroot, and paths outside it are hidden", () => {
  const servers = new Servers({ connectString: "localhost:2181/app", tls: undefined, now: () => 0 });
  assert.deepEqual([servers.toServerPath("/"), servers.toServerPath("/a")], ["/app", "/app/a"]);
  assert.deepEqual(servers.toClientPaths(["/app/a", "/application/b", "/other"]), ["/a"]);
});

test("a server's status has the response time under its documented key", async (t) => {
  const fixture = await startGateway(t, {}, { time: "real" });
  const { servers } = (await (await fixture.send("GET", "/v1/ensemble")).json()) as {
    servers: Record<string, unknown>[];
  };
  assert.equal(typeof servers[0]?.["responseTimeMs"], "number");
});

test("a four-letter word whose response is too large is reported as a problem", async (t) => {
  const { server } = await startGateway(t, {}, { time: "real" });
  const { connectString } = server;
  const servers = new Servers({ connectString, tls: undefined, now: () => 0, maxResponseBytes: 50_000 });
  const zk = await server.connect();
  await zk.create(`/${"x".repeat(50_000)}`, null, { mode: CreateMode.EPHEMERAL });
  await zk.exists(`/${"y".repeat(50_000)}`, { watch: () => {} });
  const tooLarge = (word: string) => [`the response of ${connectString} to ${word} exceeds the limit of 50000 bytes.`];
  const { clients, problems } = await servers.clients(zk);
  assert.deepEqual([clients.at(-1)?.ephemerals, problems], [null, tooLarge("dump")]);
  assert.deepEqual(await servers.watches(zk), { results: new Map(), problems: tooLarge("wchc") });
});

test("all ephemeral nodes of a session are reported, whatever characters their paths have", async (t) => {
  const { server } = await startGateway(t, {}, { time: "real" });
  const servers = new Servers({ connectString: server.connectString, tls: undefined, now: () => 0 });
  const zk = await server.connect();
  const paths = ["/a", `/${"€".repeat(1000)}`, "/é"];
  for (const path of paths) await zk.create(path, null, { mode: CreateMode.EPHEMERAL });
  const { clients } = await servers.clients(zk);
  assert.deepEqual(clients.flatMap(({ ephemerals }) => ephemerals ?? []).sort(), paths.toSorted());
});
