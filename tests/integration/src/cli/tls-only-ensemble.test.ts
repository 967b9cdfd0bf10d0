// Runs the operator commands against an ensemble that has no plaintext port, and requires SASL from clients and members.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cp, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { CreateMode, connect, fourLetterWord } from "@vivarium/client";
import { parseServerLine } from "@vivarium/core/protocol";
import { NodeClock, silentLogger } from "@vivarium/core/runtime";
import { openGateway } from "@vivarium/gateway";
import { freePorts, ProcessEnsemble, vivarium } from "@vivarium/test-support/processes";
import type { Diagnosis } from "../../../../packages/cli/src/commands/doctor/finding.ts";
import { EnsembleAccess } from "../../../../packages/cli/src/commands/kubernetes/scale/ensemble-access.ts";
import { cliCommand } from "../../../../packages/cli/src/testing/cli-command.ts";
import { FakeTerminal } from "../../../../packages/cli/src/testing/fake-terminal.ts";

const options = { skip: process.platform !== "linux" && "needs several loopback addresses", timeout: 600_000 };
const bin = join(import.meta.dirname, "../../../../packages/cli/bin/vivarium.js");
const DIGEST_MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required";
const JAAS = `Server { ${DIGEST_MODULE} user_admin="secret"; };
QuorumServer { ${DIGEST_MODULE} user_peer="peer-secret"; };
QuorumLearner { ${DIGEST_MODULE} username="peer" password="peer-secret"; };
`;

/** Runs a command in this process. */
async function run(name: string, ...args: string[]) {
  const terminal = new FakeTerminal();
  const code = await cliCommand(name)({ args, terminal });
  return { code, out: terminal.printed, text: terminal.printed + terminal.errors };
}

async function expect(code: number, pattern: RegExp, name: string, ...args: string[]): Promise<void> {
  const result = await run(name, ...args);
  assert.match(result.text, pattern);
  assert.equal(result.code, code, result.text);
}

/** The kinds of findings, without those that depend on the test machine, and "unchecked" if a check could not run. */
async function doctor(...args: string[]): Promise<string[]> {
  const { findings, unchecked } = JSON.parse((await run("doctor", ...args, "--json")).out) as Diagnosis;
  const kinds = findings.map(({ kind }) => kind).filter((kind) => /split|quorum|mismatch|down/.test(kind));
  return [...new Set(kinds), ...(unchecked === undefined ? [] : ["unchecked"])];
}

/** Prepares servers 1 to 4. Server N listens on 127.0.0.N, and all use the same ports, as on separate machines. */
async function prepare(t: TestContext) {
  const servers = await ProcessEnsemble.forTest(t, [1, 2, 3, 4]);
  const path = (name: string) => join(servers.directory, name);
  const [cert, key] = [path("cert.pem"), path("key.pem")];
  const names = [1, 2, 3, 4].map((id) => `IP:127.0.0.${id}`).join();
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test".split(" ");
  const output = ["-addext", `subjectAltName=${names}`, "-keyout", key, "-out", cert];
  execFileSync("openssl", [...request, ...output], { stdio: "ignore" });
  await writeFile(path("store.pem"), Buffer.concat([await readFile(key), await readFile(cert)]));
  await writeFile(path("jaas.conf"), JAAS);
  await writeFile(path("password"), "secret\n");
  await writeFile(path("super"), "super:super-secret\n");
  const [port = 0, quorumPort, electionPort, adminPort] = await freePorts(4);
  const line = (id: number) => `127.0.0.${id}:${quorumPort}:${electionPort}`;
  const hosts = (...ids: number[]) => ids.map((id) => `127.0.0.${id}:${port}`).join();
  const configure = async (id: number, voters: readonly number[], ...extra: string[]) => {
    await mkdir(servers.member(id).dataDir, { recursive: true });
    await writeFile(join(servers.member(id).dataDir, "myid"), `${id}\n`);
    const settings = [
      `dataDir=${servers.member(id).dataDir}`,
      ..."tickTime=1000 initLimit=30 syncLimit=15 preAllocSize=0 4lw.commands.whitelist=*".split(" "),
      "leaderTransferTimeoutMs=10000",
      "session.passwords=computed",
      ..."reconfigEnabled=true standaloneEnabled=false sessionRequireClientSASLAuth=true sslQuorum=true".split(" "),
      ...["enableSasl", "learnerRequireSasl", "serverRequireSasl"].map((name) => `quorum.auth.${name}=true`),
      "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
      `java.security.auth.login.config=${path("jaas.conf")}`,
      `DigestAuthenticationProvider.superDigest=super:${createHash("sha1").update("super:super-secret").digest("base64")}`,
      `secureClientPort=${port}`,
      `secureClientPortAddress=127.0.0.${id}`,
      ..."admin.enableServer=true admin.forceHttps=true admin.allowSuperuserBackup=true".split(" "),
      `admin.serverPort=${adminPort}`,
      `admin.serverAddress=127.0.0.${id}`,
      ...["ssl", "ssl.quorum"].flatMap((prefix) => [
        `${prefix}.keyStore.location=${path("store.pem")}`,
        `${prefix}.trustStore.location=${cert}`,
      ]),
      ...voters.map((voter) => `server.${voter}=${line(voter)}`),
      ...extra,
    ];
    // Apache ZooKeeper needs the property, so `migrate --back` asks for it. `doctor` reads only zoo.cfg.
    const flags = `SERVER_JVMFLAGS=-Djava.security.auth.login.config=${path("jaas.conf")}\n`;
    await writeFile(join(servers.member(id).configFile, "..", "java.env"), flags);
    await writeFile(servers.member(id).configFile, `${settings.join("\n")}\n`);
  };
  const tls = ["--ca", cert, "--cert", cert, "--key", key];
  const identity = [...tls, "--user", "admin", "--password-file", path("password")];
  const client = { tls: { caFile: cert, certFile: cert, keyFile: key }, sasl: { user: "admin", password: "secret" } };
  return { servers, path, port, adminPort, line, hosts, configure, tls, identity, client };
}

test("operator commands on a TLS-only ensemble with required SASL", options, async (t) => {
  const { servers, path, port, adminPort, line, hosts, configure, tls, identity, client } = await prepare(t);
  const file = (id: number) => servers.member(id).configFile;
  for (const id of [1, 2, 3]) await configure(id, [1, 2, 3]);
  await Promise.all([1, 2, 3].map((id) => servers.start(id).waitForRole()));
  const one = ["--server", hosts(1), ...identity];
  const superuser = ["--auth-file", path("super")];
  const admin = `https://127.0.0.1:${adminPort}`;
  const zk = await connect(hosts(1), client);
  await zk.create("/app", "first");
  const { mzxid } = await zk.setData("/app", "second");
  await zk.close();

  const cases: readonly (readonly [title: string, code: number, output: RegExp, name: string, ...args: string[]])[] = [
    ["status", 0, /^Mode: /, "status", file(2)],
    ["member list", 0, /follower.*follower/s, "member", "list", ...one],
    ["member list without SASL", 1, /refused this client/, "member", "list", "--server", hosts(1), ...tls],
    ["backup of zoo.cfg", 0, /is intact/, "backup", file(2), "--to", path("backups"), "--verify"],
    ["backup with --ca", 0, /is intact/, "backup", file(2), "--to", path("backups"), "--verify", ...tls],
    ["remote backup", 0, /is intact/, "backup", admin, "--to", path("remote"), "--verify", ...tls, ...superuser],
    ["top", 0, /reads\/s/, "top", admin, "--seconds", "1", ...tls, ...superuser],
    ["acl check", 0, /^read +yes/m, "acl", "check", "admin", "/app", ...one],
    ["migrate", 0, /2 of 2 other members are serving/, "migrate", file(2), "--back", "--check", ...identity],
    ["migrate without TLS", 2, /--ca/, "migrate", file(2), "--back", "--check"],
    ["migrate with another CA", 2, /--ca/, "migrate", file(2), "--back", "--check", "--tls"],
  ];
  for (const [title, ...expected] of cases) await t.test(title, () => expect(...expected));

  await t.test("close-session", async () => {
    await using holder = await connect(hosts(2), client);
    await holder.create("/lock", "", { mode: CreateMode.EPHEMERAL });
    const args = [admin, `0x${holder.session.id.toString(16)}`, ...tls];
    await expect(1, /refused the request/, "close-session", ...args);
    await expect(0, /^Closed session/, "close-session", ...args, ...superuser);
    await expect(1, /does not exist/, "close-session", ...args, ...superuser);
    await using other = await connect(hosts(1), client);
    assert.ok(!(await other.exists("/lock")));
  });

  for (const [title, args, expected] of [
    ["one address", one, []],
    ["zoo.cfg", [file(2), ...identity], []],
    ["zoo.cfg without TLS", [file(2), "--timeout", "1000"], ["unchecked"]],
    ["no SASL", ["--server", hosts(1), ...tls], ["unchecked"]],
  ] as const) {
    await t.test(`doctor with ${title}`, async () => assert.deepEqual(await doctor(...args), expected));
  }

  await t.test("doctor says that it skipped the sessions", async () => {
    const { text } = await run("doctor", ...one);
    assert.match(text, /sessions and connections were not checked/);
    assert.doesNotMatch(text, /No problems found( in the data)?\./);
  });

  await t.test("log undo and restore --subtree", async () => {
    const to = ["--to", `0x${(mzxid - 1).toString(16)}`];
    for (const args of [
      ["log", "undo", "/app", servers.member(1).dataDir, ...to],
      ["restore", path("backups"), "--subtree", "/app"],
    ]) {
      const { code, err } = await vivarium(...args, ...one, "--yes");
      assert.equal(code, 0, err);
    }
  });

  await t.test("the gateway queries the members that its connection string does not list", async (t) => {
    const gateway = await openGateway({
      connectString: hosts(1),
      client,
      host: "127.0.0.1",
      port: 0,
      logger: silentLogger,
    });
    t.after(() => gateway.close());
    const text = await (await fetch(`http://127.0.0.1:${gateway.port}/v1/ensemble/metrics`)).text();
    assert.equal(text.match(/"zk_znode_count"/g)?.length, 3, text);
  });

  /** On a loaded machine a transfer can time out, and the command then asks to try again. */
  const moveLeader = async (id: number) => {
    let text = "";
    for (let attempt = 0; attempt < 5 && !/is (already )?the leader/.test(text); attempt++)
      ({ text } = await run("member", "move-leader", `${id}`, ...one, ...superuser));
    assert.match(text, new RegExp(`Server ${id} is (already )?the leader`));
  };

  await t.test("member add, promote, move-leader and demote", async () => {
    await configure(4, [1, 2, 3], "joinExistingCluster=true", `server.4=${line(4)}:observer`);
    await servers.start(4).waitForRole();
    const change = (pattern: RegExp, ...args: string[]) => expect(0, pattern, "member", ...args, ...one, ...superuser);
    await change(/observers: 4/, "add", `4=${line(4)}`, "--observer", "--when-ready");
    await change(/Voters: 1, 2, 3, 4;/, "promote", "4");
    await moveLeader(4);
    await change(/observers: 4/, "demote", "4");
    await change(/Voters: 1, 2, 3; version/, "remove", "4");
    await servers.kill(4);
  });

  await t.test("kubernetes scale queries and reconfigures the pods", async () => {
    const member = (id: number) => {
      const parsed = parseServerLine(id, line(id));
      return "problem" in parsed ? assert.fail(parsed.problem) : parsed;
    };
    const access = new EnsembleAccess({
      layout: { member, name: String, ids: () => [1, 2, 3] },
      port,
      client: { ...client, auth: [{ scheme: "digest", auth: "super:super-secret" }] },
      clock: new NodeClock(),
      requestTimeoutMs: 30_000,
    });
    const states = await Promise.all([1, 2, 3].map((id) => access.query(id)));
    const index = states.findIndex((state) => state.isServing && state.isLeader);
    const state = states[index];
    assert.ok(state?.isServing && states.every(({ isServing }) => isServing), JSON.stringify(states));
    const change = { members: [1, 2, 3, 4].map(member).with(3, { ...member(4), role: "observer" }) };
    const fromVersion = state.membership.version;
    await access.reconfigure({ type: "reconfigure", message: "", leader: index + 1, fromVersion, change });
    await expect(0, /Voters: 1, 2, 3; version/, "member", "remove", "4", ...one, ...superuser);
  });

  await t.test("migrate switches the leader of an idle ensemble", async (t) => {
    await moveLeader(3);
    const command = `'${process.execPath}' '${bin}' {} '${file(3)}'`;
    t.after(() => run("stop", file(3)));
    const services = ["--apache", command, "--vivarium", command];
    await expect(0, /has caught up/, "migrate", file(3), "--back", "--within", "120", ...services, ...identity);
  });

  await t.test("recover refuses while another member runs", async () => {
    await run("stop", file(3));
    await expect(1, /still running: server 1 .*server 2 /, "recover", file(3), "--yes");
  });

  await t.test("repair --accept-data refuses while a member has later data", async () => {
    const version2 = join(servers.member(3).dataDir, "version-2");
    await cp(version2, path("saved"), { recursive: true });
    for (const name of await readdir(version2)) if (/^(log|snapshot)\./.test(name)) await rm(join(version2, name));
    await expect(1, /Server 1 has later data.*refused/s, "repair", file(3), "--accept-data", "--yes");
    await cp(path("saved"), version2, { recursive: true });
  });

  await t.test("doctor finds the split brain when the old members return after recover", async () => {
    await Promise.all([servers.kill(1), servers.kill(2)]);
    await expect(0, /Done/, "recover", file(3), "--yes");
    await Promise.all([1, 2, 3].map((id) => servers.start(id).waitForRole()));
    assert.match(await fourLetterWord(hosts(3), "srvr", { tls: client.tls }), /Mode: leader/);
    for (const list of [hosts(1), hosts(1, 2, 3), hosts(3, 1)])
      assert.ok((await doctor(list, ...identity)).includes("split-brain"), list);
    await expect(1, /More than one server reports that it is the leader/, "member", "list", ...one);
  });
});

test("doctor finds a split brain of two single-server ensembles over TLS", options, async (t) => {
  const { servers, hosts, configure, identity } = await prepare(t);
  for (const id of [1, 2]) await configure(id, [id]);
  await Promise.all([1, 2].map((id) => servers.start(id).waitForRole()));
  assert.ok((await doctor(hosts(1, 2), ...identity)).includes("split-brain"));
});
