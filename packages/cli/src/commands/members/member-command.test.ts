// `vivarium member` against servers that are processes.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { startLiveServer } from "../../testing/live-server.ts";
import { MemberProcesses, vivarium } from "../../testing/member-processes.ts";
import { doctorCommand } from "../doctor/doctor-command.ts";
import type { Diagnosis } from "../doctor/finding.ts";
import { memberCommand } from "./member-command.ts";

const voters = { 1: "participant", 2: "participant", 3: "participant" };

interface Listed {
  readonly members: { id: number | null; role: string; state: string; lag: number | null; client: string }[];
  readonly problems: string[];
}

/** In this process, which is much faster than another one each time. */
async function member(...words: string[]): Promise<{ code: number; out: string; err: string }> {
  const terminal = new FakeTerminal();
  const code = await memberCommand({ words, terminal });
  return { code, out: terminal.printed, err: terminal.complaints };
}

async function list(hosts: string): Promise<Listed & { code: number }> {
  const { code, out } = await member("list", "--server", hosts, "--json", "--timeout", "2000");
  return { code, ...(JSON.parse(out) as Listed) };
}

test("list tells how each member is, also when one or most of them are gone", { timeout: 60_000 }, async (t) => {
  const servers = await MemberProcesses.prepare(t, [1, 2, 3]);
  for (const id of [1, 2, 3]) await servers.configure(id, voters);
  await Promise.all([1, 2, 3].map((id) => servers.start(id)));

  const all = await list(servers.hosts(2));
  assert.equal(all.code, 0);
  assert.deepEqual(all.problems, []);
  assert.deepEqual(all.members.map(({ state }) => state).sort(), ["follower", "follower", "leader"]);
  assert.deepEqual(
    all.members.map(({ id, role, lag, client }) => ({ id, role, lag, client })),
    [1, 2, 3].map((id) => ({ id, role: "participant", lag: 0, client: servers.hosts(id) })),
  );
  const { out } = await vivarium("member", "list", "-s", servers.hosts(1));
  assert.match(out, /^id +role +state +lag +answer +zxid +clients\n *1 +participant +(leader|follower) +0 +\d+ ms +0x/);

  await servers.kill(1);
  const two = await list(servers.hosts(2, 3));
  assert.equal(two.code, 1);
  assert.equal(two.members.find(({ id }) => id === 1)?.state, "no answer");
  assert.match(two.problems.join(), /^Server 1: .*ECONNREFUSED/);

  await servers.kill(2);
  const one = await list(servers.hosts(2, 3));
  assert.equal(one.code, 1);
  assert.match(one.problems.join(), /No quorum says who the members are/);
  assert.deepEqual(
    one.members.map(({ id, state }) => [id, state]),
    [
      [null, "no answer"],
      [null, "not serving"],
    ],
  );
});

test("members come, go, vote and lead as they are told, and a risk is taken only with --yes", {
  timeout: 120_000,
}, async (t) => {
  const superDigest = "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=";
  const servers = await MemberProcesses.prepare(t, [1, 2, 3, 4], ["reconfigEnabled=true", superDigest]);
  for (const id of [1, 2, 3]) await servers.configure(id, voters);
  await servers.configure(4, { ...voters, 4: "observer" });
  await Promise.all([1, 2, 3].map((id) => servers.start(id)));
  const authFile = join(servers.directory, "auth");
  await writeFile(authFile, "super:secret\n");
  const change = (...words: string[]) =>
    member(...words, "--server", servers.hosts(1, 2, 3), "--timeout", "20000", "--auth-file", authFile);
  const done = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await change(...words);
    assert.equal(code, 0, err);
    return out;
  };

  const stranger = await member("demote", "3", "--yes", "--server", servers.hosts(1));
  assert.equal(stranger.code, 1);
  assert.match(stranger.err, /Put super:PASSWORD into VIVARIUM_AUTH/);
  const early = await change("add", `4=${servers.line(4)}`);
  assert.equal(early.code, 1);
  assert.match(early.err, /After that, 3 of 4 servers with a vote serve, and it takes 3: .* add --yes/);

  const late = await change("add", `4=${servers.line(4)}`, "--when-ready", "--within", "1");
  assert.match(late.err, /Server 4 has not caught up within 1 s\. Nothing was changed/);
  assert.match(late.err, /joinExistingCluster=true\n {2}server\.1=.*server\.4=\S+:observer;/s);
  const joined = change("add", `4=${servers.line(4)}`, "--when-ready");
  await servers.start(4);
  assert.match((await joined).out, /^Done\. Voters: 1, 2, 3, 4; version /);
  assert.match(await done("demote", "4"), /Voters: 1, 2, 3; observers: 4; version /);
  assert.match(await done("promote", "4"), /Voters: 1, 2, 3, 4;/);

  const leader = async () =>
    (await list(servers.hosts(1, 2, 3, 4))).members.find(({ state }) => state === "leader")?.id;
  const before = await leader();
  assert.match(await done("move-leader"), /Server \d leads\. Voters: 1, 2, 3, 4;/);
  assert.notEqual(await leader(), before);
  assert.match(await done("move-leader", String(before)), new RegExp(`Server ${before} leads\\.`));
  assert.equal(await leader(), before);
  assert.match((await change("move-leader", String(before))).err, new RegExp(`Server ${before} leads already`));
  assert.match((await change("move-leader", "7")).err, /There is no server 7/);

  assert.match(await done("demote", "1"), /Voters: 2, 3, 4; observers: 1;/);
  assert.match((await change("remove", "2")).err, /After that, 2 of 2 servers with a vote serve/);
  assert.match(await done("remove", "2", "--yes"), /Voters: 3, 4; observers: 1;/);
  assert.match((await change("remove", "2")).err, /There is no server 2\. The members are 1, 3, 4\./);
});

test("members of one machine whose lines have no client port are told apart", { timeout: 60_000 }, async (t) => {
  const servers = await MemberProcesses.prepare(t, [1, 2, 3], ["reconfigEnabled=true"]);
  const all = { 1: "participant", 2: "participant", 3: "participant" };
  for (const id of [1, 2, 3]) await servers.configure(id, all, false);
  await Promise.all([1, 2, 3].map((id) => servers.start(id)));
  const { members, problems } = await list(servers.hosts(3, 1, 2));
  assert.deepEqual(problems, []);
  assert.deepEqual(
    members.map(({ client }) => client),
    [1, 2, 3].map((id) => servers.hosts(id)),
  );
  const terminal = new FakeTerminal();
  await doctorCommand({ words: [servers.hosts(1), "--json"], terminal });
  const { findings, unchecked = [] } = JSON.parse(terminal.printed) as Diagnosis;
  assert.deepEqual(
    findings.filter(({ kind }) => kind === "not-serving"),
    [],
    "doctor does not report a member that it could not ask as down",
  );
  assert.equal(unchecked.filter((reason) => reason.includes("line has no client port")).length, 2);
  const demoted = await member("demote", "2", "--server", servers.hosts(1, 2, 3));
  assert.match(demoted.err, /The line of server 2 does not say where its clients are served, .* 'server\.2=.*;2181'/);
});

test("servers whose port speaks TLS are asked by it", { timeout: 60_000 }, async (t) => {
  const file = (name: string) => fileURLToPath(new URL(`../../../../server/src/tls/testdata/${name}`, import.meta.url));
  const server = await startLiveServer({
    secureClientPort: 0,
    secureClientPortAddress: "127.0.0.1",
    "ssl.keyStore.location": file("server.jks"),
    "ssl.keyStore.password": "changeit",
    "ssl.trustStore.location": file("trust.p12"),
    "ssl.trustStore.password": "changeit",
  });
  t.after(() => server.stop());
  const hosts = `localhost:${server.secureAddress?.port}`;
  const identity = ["--ca", file("ca.pem"), "--cert", file("bob.pem"), "--key", file("bob.pem")];
  const { code, out, err } = await member("list", "--server", hosts, ...identity);
  assert.deepEqual([code, err], [0, ""]);
  assert.match(out, /standalone/);
});

test("words that make no sense are answered with what to write", async () => {
  const cases: readonly [string[], RegExp][] = [
    [[], /^vivarium member: what about the members\? Write list, add,/],
    [["lst"], /what is lst\?/],
    [["list", "host:2181"], /what is host:2181\? Servers to ask are named by --server HOSTS/],
    [["remove"], /which server\? Write its id: vivarium member remove 3\./],
    [["add", "4=zk4:2888:3888"], /has no port for clients\. Write it in quotes/],
    [["add", "4=zk4"], /is not host:quorumPort:electionPort/],
    [["remove", "3", "--auth-file", "/no/such"], /--auth-file: ENOENT/],
    [["move-leader", "zk2"], /which server\? Write its id: vivarium member move-leader 3\./],
    [["list", "--cert", "own.pem"], /--cert and --key go together/],
    [["list", "--user", "bob"], /The password of bob is missing: VIVARIUM_PASSWORD or --password-file/],
    [["list", "--timeout", "soon"], /--timeout soon is not a whole number/],
    [["list", "--server", "host:x"], /host:x/],
  ];
  for (const [words, text] of cases) {
    const { code, err } = await member(...words);
    assert.equal(code, 2, words.join(" "));
    assert.match(err, text);
  }
});
