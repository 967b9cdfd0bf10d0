// Tests the gateway with tenants: their usage over an ensemble, and what members and outsiders get.

import assert from "node:assert/strict";
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { type ClientOptions, CreateMode, connect } from "@vivarium/client";
import { digestId } from "@vivarium/client/internal";
import { CONFIG_PATH, formatTenant, OPEN_ACL_UNSAFE, TENANTS_PATH } from "@vivarium/core/protocol";
import { collectLogs } from "@vivarium/core/runtime";
import { type GatewayOptions, openGateway } from "@vivarium/gateway";
import type { Responses } from "@vivarium/gateway/responses";
import { loadConfig } from "@vivarium/server/internal/startup";
import { createTempDirectory } from "@vivarium/test-support";
import { freePorts } from "@vivarium/test-support/processes";
import { startFullServer } from "../server/start-full-server.ts";

const pem = (name: string): string => join(import.meta.dirname, `../../../../server/src/tls/testdata/${name}.pem`);
const login = (user: string) => ({ auth: [{ scheme: "digest", auth: `${user}:pass` }] });
const basic = (user: string) => ({ headers: { authorization: `Basic ${btoa(`${user}:pass`)}` } });
const definition = (user: string) =>
  formatTenant({
    name: "shop",
    path: "/shop",
    members: [{ scheme: "digest", id: digestId(user, "pass") }],
    limits: { znodes: 10 },
    isRemoved: false,
  });

const issuerKeys = generateKeyPairSync("ed25519");
const TOKEN_SETTINGS = { "token.issuer": "issuer", "token.audience": "zookeeper", "token.superUser": "root" };

function bearer(sub: string) {
  const claims = { iss: "issuer", aud: "zookeeper", sub, exp: Math.floor(Date.now() / 1000) + 3600 };
  const text = [{ alg: "EdDSA" }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  const signature = sign(null, Buffer.from(text), issuerKeys.privateKey).toString("base64url");
  return { headers: { authorization: `Bearer ${text}.${signature}` } };
}

const TLS_SETTINGS = {
  "gateway.https": true,
  "ssl.clientAuth": "want",
  "ssl.keyStore.location": pem("server"),
  "ssl.trustStore.location": pem("ca"),
  "X509AuthenticationProvider.superUser": "CN=bob,O=Example,DC=org",
};

interface EnsembleOptions {
  readonly size: number;
  readonly tls?: ClientOptions["tls"];
  readonly extraSettings?: Record<string, string>;
}

/** Starts servers with gateways, and the tenant "shop". Its member anna sends one request to each server. */
async function startEnsemble(t: TestContext, { size, tls, extraSettings }: EnsembleOptions) {
  const ports = await freePorts(3 * size);
  const ids = Array.from({ length: size }, (_, index) => index + 1);
  const hosts = ids.map((id) => `127.0.0.1:${ports[id - 1]}`);
  const lines = ids.map((id) => {
    const line = `127.0.0.1:${ports[size + id - 1]}:${ports[2 * size + id - 1]}`;
    return [`server.${id}`, tls === undefined ? `${line};${hosts[id - 1]}` : `${line};;${hosts[id - 1]}`];
  });
  const servers = await Promise.all(
    ids.map(async (id) => {
      const dataDir = createTempDirectory();
      const settings = {
        dataDir,
        tickTime: 2000,
        initLimit: 5,
        syncLimit: 30,
        preAllocSize: 0,
        forceSync: "no",
        "DigestAuthenticationProvider.superDigest": digestId("root", "pass"),
        "admin.serverAddress": "127.0.0.1",
        "admin.serverPort": 0,
        "admin.enableServer": true,
        "4lw.commands.whitelist": "*",
        "gateway.port": 0,
        "token.jwks": join(dataDir, "jwks.json"),
        ...TOKEN_SETTINGS,
        ...(tls && TLS_SETTINGS),
        ...extraSettings,
        ...(size === 1 ? { clientPort: ports[0] } : Object.fromEntries(lines)),
      };
      writeFileSync(settings["token.jwks"], JSON.stringify({ keys: [issuerKeys.publicKey.export({ format: "jwk" })] }));
      const file = join(dataDir, "zoo.cfg");
      writeFileSync(
        file,
        Object.entries(settings).reduce((text, entry) => `${text}${entry.join("=")}\n`, ""),
      );
      writeFileSync(join(dataDir, "myid"), String(id));
      return startFullServer({ config: (await loadConfig({ file })).config, logger: collectLogs().logger });
    }),
  );
  t.after(() => Promise.all(servers.map((server) => server.stop())));
  const connectAs = (user: string, host = hosts.join()) => connect(host, { ...login(user), ...(tls && { tls }) });
  {
    await using root = await connectAs("root");
    await root.create("/shop", "classified");
    await root.create(`${TENANTS_PATH}/shop`, definition("anna"), { makeParents: true });
  }
  for (const host of hosts) {
    await using anna = await connectAs("anna", host);
    await anna.getData("/shop");
  }
  return { servers, hosts, connectAs };
}

async function standaloneGateway(t: TestContext, options: Pick<GatewayOptions, "connectString" | "client">) {
  const gateway = await openGateway({ ...options, port: 0, logger: collectLogs().logger });
  t.after(() => gateway.close());
  return gateway.port;
}

async function tenantsAt(port: number | undefined, options: RequestOptions) {
  const send = options.ca === undefined ? httpRequest : httpsRequest;
  const sent = send({ host: "127.0.0.1", port, path: "/v1/ensemble/tenants", agent: false, ...options }).end();
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return { status: response.statusCode, ...((await json(response)) as Responses["ensemble/tenants"]) };
}

async function summaryAt(port: number | undefined, options: RequestOptions) {
  const { tenants, isComplete, servers } = await tenantsAt(port, options);
  const missing = servers.filter(({ state }) => state !== "reported").map(({ id }) => id);
  return { requests: tenants[0]?.requests, isComplete, missing };
}

test("both kinds of gateway sum the usage of all servers for the superuser, and name a server that is missing", async (t) => {
  const { servers, hosts } = await startEnsemble(t, { size: 3 });
  const ports = [
    servers[0]?.httpPort,
    await standaloneGateway(t, { connectString: hosts[0] ?? "", client: { trackConfig: true } }),
    await standaloneGateway(t, { connectString: `${hosts[0]}/zookeeper` }),
  ];
  for (const port of ports) {
    for (const superuser of [basic("root"), bearer("root")])
      assert.deepEqual(await summaryAt(port, superuser), { requests: 3, isComplete: true, missing: [] });
    const refused = await Promise.all([tenantsAt(port, {}), tenantsAt(port, basic("anna"))]);
    assert.deepEqual(
      refused.map(({ status, tenants }) => [status, tenants]),
      [
        [401, undefined],
        [403, undefined],
      ],
    );
  }
  const states = await fetch(`http://127.0.0.1:${ports[0]}/v1/ensemble`).then((response) => response.json());
  const down = (states as Responses["ensemble"]).servers[2]?.state === "leader" ? 2 : 3;
  await servers[down - 1]?.stop();
  const expected = { requests: 2, isComplete: false, missing: [down] };
  const summaries = await Promise.all(ports.map((port) => summaryAt(port, basic("root"))));
  assert.deepEqual(summaries, [expected, expected, expected]);
});

test("a membership that another client can have written does not direct the superuser's password", async (t) => {
  const { servers, hosts, connectAs } = await startEnsemble(t, { size: 3 });
  const embedded = servers[0]?.httpPort;
  const standalone = await standaloneGateway(t, { connectString: hosts.slice(0, 2).join() });
  const missingAt = async (port: number | undefined) => (await summaryAt(port, basic("root"))).missing;
  await using root = await connectAs("root", hosts[0]);
  const { acl } = await root.getACL(CONFIG_PATH);
  await root.setACL(CONFIG_PATH, OPEN_ACL_UNSAFE);
  await waitForFollowers();
  assert.deepEqual([await missingAt(embedded), await missingAt(standalone)], [[2, 3], [3]]);

  let connections = 0;
  const listener = createServer((socket) => {
    connections++;
    socket.destroy();
  }).listen(0, "127.0.0.1");
  t.after(() => listener.close());
  await once(listener, "listening");
  await using eve = await connectAs("eve");
  const { config } = await eve.getConfig();
  const address = `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  await eve.setData(CONFIG_PATH, config.replace(hosts[2] ?? "", address));
  await root.setACL(CONFIG_PATH, acl);
  await waitForFollowers();
  assert.deepEqual([await missingAt(embedded), await missingAt(standalone), connections], [[2, 3], [3], 0]);
  assert.match((await tenantsAt(standalone, basic("root"))).problems.join(), /Server 3 .* connect string/);

  async function waitForFollowers() {
    await using other = await connectAs("root", hosts[1]);
    await other.sync("/");
  }
});

test("a membership that any client can reconfigure does not direct the superuser's password", async (t) => {
  const { hosts } = await startEnsemble(t, { size: 3, extraSettings: { skipACL: "yes", reconfigEnabled: "true" } });
  const port = await standaloneGateway(t, { connectString: hosts.slice(0, 2).join() });
  assert.deepEqual((await summaryAt(port, basic("root"))).missing, [3]);
});

test("with TLS only, a password counts on all servers, and a certificate on the gateway's own", async (t) => {
  const ca = readFileSync(pem("ca"));
  const { servers, hosts } = await startEnsemble(t, { size: 3, tls: { ca } });
  const port = servers[1]?.httpPort;
  const complete = { requests: 3, isComplete: true, missing: [] };
  assert.deepEqual(await summaryAt(port, { ca, ...basic("root") }), complete);
  const standalone = await standaloneGateway(t, { connectString: hosts.join(), client: { tls: { ca } } });
  assert.deepEqual(await summaryAt(standalone, basic("root")), complete);

  const certificate = (name: string) => ({ ca, key: readFileSync(pem(name)), cert: readFileSync(pem(name)) });
  assert.deepEqual(await summaryAt(port, certificate("bob")), { requests: 1, isComplete: false, missing: [1, 3] });
  assert.match((await tenantsAt(port, certificate("bob"))).problems.join(), /cannot pass your certificate/);
  assert.equal((await tenantsAt(port, certificate("elsewhere"))).status, 401);
});

test("a member uses its subtree through the gateway, and an outsider or a former member gets nothing of it", async (t) => {
  const { servers, hosts, connectAs } = await startEnsemble(t, { size: 1 });
  await using root = await connectAs("root");
  for (const port of [servers[0]?.httpPort, await standaloneGateway(t, { connectString: hosts.join() })]) {
    const send = (user: string | undefined, address: string, init: RequestInit = {}) =>
      fetch(`http://127.0.0.1:${port}/v1${address}`, {
        ...init,
        headers: { ...(user !== undefined && basic(user).headers), ...init.headers },
      });
    const read = async (user: string | undefined, address: string) => (await send(user, address)).text();
    const poll = async (user: string | undefined, since: string) =>
      JSON.parse(await read(user, `/events/?recursive=true&wait=60&since=${since}`));
    const watch = async (user: string | undefined): Promise<string> =>
      JSON.parse(await read(user, "/events/?recursive=true&wait=0")).next;

    await root.setData(`${TENANTS_PATH}/shop`, definition("anna"));
    const [annaStart, eveStart] = [await watch("anna"), await watch("eve"), await watch(undefined)];
    const { id } = (await (await send("anna", "/sessions", { method: "POST", body: "{}" })).json()) as { id: string };
    const inSession = { headers: { "zookeeper-session": id } };
    const lock = await send("anna", "/locks/shop/classified?holder=classified", { method: "POST", ...inSession });
    assert.equal(lock.status, 200);
    assert.match(JSON.stringify(await poll("anna", annaStart)), /classified/);
    const [{ session }] = JSON.parse(await read("anna", "/locks/shop/classified")).locks[0].holders;

    const views = [
      "/nodes/shop",
      "/children/?recursive=true&include=acl",
      "/children/?order=created&include=data",
      "/locks/?recursive=true",
      "/overview/",
      "/recipes/shop/classified",
      `/ensemble/clients/${session}`,
      ...(port === servers[0]?.httpPort ? ["/history/shop"] : []),
    ];
    const leaksTo = async (user: string | undefined) => {
      const leaks: string[] = [];
      for (const view of views) if ((await read(user, view)).includes("classified")) leaks.push(view);
      if (JSON.parse(await read(user, "/ensemble/clients?search=classified")).total > 0) leaks.push("search");
      return leaks;
    };
    assert.deepEqual(await leaksTo("anna"), [...views, "search"]);
    assert.deepEqual([await leaksTo("eve"), await leaksTo(undefined)], [[], []]);
    assert.equal((await send("eve", "/nodes/shop/new", { method: "PUT" })).status, 403);
    assert.equal((await send("eve", "/nodes/shop/missing")).status, 403);

    await root.setData(`${TENANTS_PATH}/shop`, definition("ben"));
    const annaEnd = await watch("anna");
    await root.setData("/shop", "classified");
    const marker = await root.create("/public-", "", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
    // "ben" has no feed yet, so the server replays the changes to him.
    assert.match(JSON.stringify(await poll("ben", annaEnd)), /classified/);
    for (const [user, since] of [
      ["anna", annaEnd],
      ["eve", eveStart],
      [undefined, eveStart],
      ["late", eveStart],
    ] as const) {
      const { events } = await poll(user, since);
      assert.deepEqual(
        events.map(({ path }: { path: string }) => path),
        [marker.path],
        user,
      );
    }
    assert.deepEqual(await leaksTo("anna"), []);
    await send("anna", `/sessions/${id}`, { method: "DELETE" });
  }
});
