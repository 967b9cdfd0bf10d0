// Sends SIGTERM to a leader that has a few hundred TLS clients.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect, fourLetterWord, type ZooKeeper } from "@vivarium/client";
import { freePorts, ProcessEnsemble, until } from "@vivarium/test-support/processes";

const options = { skip: process.platform === "win32" && "needs SIGTERM", timeout: 600_000 };
const IDS = [1, 2, 3];
const CLIENTS = 600;

test("a leader hands over, answers its probes, and moves only its own clients", options, async (t) => {
  const settings = `tickTime=2000 maxClientCnxns=0 4lw.commands.whitelist=* admin.enableServer=true
    shutdownTimeoutMs=120000 leaderTransferTimeoutMs=10000 connectionHoldMs=10000`.split(/\s+/);
  const servers = await ProcessEnsemble.forTest(t, IDS, settings);
  const path = (name: string) => join(servers.directory, name);
  const [cert, key, store] = [path("cert.pem"), path("key.pem"), path("store.pem")];
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test".split(" ");
  const output = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert];
  execFileSync("openssl", [...request, ...output], { stdio: "ignore" });
  await writeFile(store, Buffer.concat([await readFile(key), await readFile(cert)]));
  const tls = { caFile: cert, certFile: cert, keyFile: key };
  const [securePorts, adminPorts] = [await freePorts(3), await freePorts(3)];
  const hosts = securePorts.map((port) => `127.0.0.1:${port}`);
  const processes = IDS.map((id, index) => {
    servers.configure(id, { 1: "participant", 2: "participant", 3: "participant" });
    const ports = { secureClientPort: `${securePorts[index]}`, "admin.serverPort": `${adminPorts[index]}` };
    return servers.start(id, {
      settings: { ...ports, "ssl.keyStore.location": store, "ssl.trustStore.location": cert },
    });
  });
  const index = (await Promise.all(processes.map((server) => server.waitForRole()))).indexOf("leader");
  const [leader, host] = [processes[index], hosts[index]];
  assert.ok(leader !== undefined && host !== undefined);

  const clients: ZooKeeper[] = [];
  const moved = new Set<ZooKeeper>();
  try {
    const addClient = async (): Promise<void> => {
      const zk = await connect(hosts.join(), { tls, sessionTimeoutMs: 40_000 });
      clients.push(zk);
      zk.onSessionEvent(({ type }) => type === "suspended" && moved.add(zk));
    };
    while (clients.length < CLIENTS) await Promise.all(Array.from({ length: 20 }, addClient));
    const own = new Set(clients.filter(({ server }) => server === host));

    const exit = leader.stop({ graceMs: 120_000 });
    await until("the first client has moved", () => moved.size > 0, { everyMs: 5 });
    const probe = async (name: string) => (await fetch(`http://127.0.0.1:${adminPorts[index]}/${name}`)).status;
    const [live, ready, srvr] = await Promise.all([
      probe("livez"),
      probe("readyz"),
      fourLetterWord(host, "srvr", { tls }),
    ]);
    assert.deepEqual([live, ready, /Mode: (\w+)/.exec(srvr)?.[1]], [200, 503, "follower"]);
    assert.deepEqual(await exit, { code: 0, signal: null });

    await until("all clients are connected", () => clients.every(({ state }) => state === "connected"));
    await Promise.all(clients.map((zk) => zk.exists("/")));
    assert.equal(moved.symmetricDifference(own).size, 0);
  } finally {
    await Promise.all(clients.map((zk) => zk.close()));
  }
});
