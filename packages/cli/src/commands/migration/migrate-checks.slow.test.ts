// The checks of `migrate`, and those of `doctor` and `member` that need the same members. Each member is a port that
// answers `srvr` as the case says, and forwards everything else to one real server.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, connect as connectSocket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "@vivarium/client";
import { digestId } from "@vivarium/client/internal";
import { formatTenant, TENANTS_PATH } from "@vivarium/core/protocol";
import { NodeDisk, silentLogger } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import { startServer } from "@vivarium/server/internal/startup";
import { restrictVote } from "@vivarium/server/internal/storage";
import { escapeBackslashes } from "@vivarium/test-support";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import type { Diagnosis } from "../doctor/finding.ts";

const serving = (version: string) => `Zookeeper version: ${version}, built on 2026-01-01\nZxid: 0x1\nMode: follower\n`;
const RESPONSES: Readonly<Record<string, string>> = {
  A: serving("3.9.6-abc"),
  N: serving("3.10.0-abc"),
  V: serving("3.9.5-vivarium-0.1.0"),
  L: serving("3.9.5-vivarium-0.1.0").replace("0x1", "0x3"),
  6: serving("3.6.4--abc"),
  8: serving("3.8.4-abc"),
  "?": serving("unknown"),
  "-": "This ZooKeeper instance is not currently serving requests\n",
  W: "This ZooKeeper instance is not currently serving requests\nReason: it is waiting for server 5 to confirm the leader\n",
  S: `${serving("3.9.5-vivarium-0.1.0")}Disk stalled: an fsync has been pending for 9 s\n`,
};

interface Members {
  /**
   * One key of `RESPONSES` for each member. The first is the local one. "x" is a voter and "o" an observer whose line has
   * no client port.
   */
  readonly members: string;
  /** More lines for zoo.cfg. */
  readonly lines?: string;
  /** Whether the line of server 2 has a TLS port. */
  readonly hasSecurePort?: boolean;
}

async function start(t: TestContext, extraSettings: Record<string, string> = {}) {
  const dataDir = await mkdtemp(join(tmpdir(), "vivarium-migrate-"));
  const settings = { dataDir, clientPort: "0", clientPortAddress: "127.0.0.1", preAllocSize: "0", skipACL: "yes" };
  const overrides = Object.entries({
    ...settings,
    ...extraSettings,
    "4lw.commands.whitelist": "*",
    "session.passwords": "computed",
    forceSync: "no",
  });
  const { config } = parseConfig({ overrides: overrides.map(([name, value]) => ({ name, value })) });
  const server = await startServer({ config, logger: silentLogger });
  const zk = await connect(`127.0.0.1:${server.address.port}`);
  let current = "";
  const listeners = [0, 1, 2, 3, 4].map((index) =>
    createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", (chunk) => {
        if (chunk.toString().startsWith("srvr")) return void socket.end(RESPONSES[current.charAt(index)] ?? "");
        const upstream = connectSocket(server.address.port, "127.0.0.1").on("error", () => socket.destroy());
        upstream.write(chunk);
        socket.pipe(upstream).pipe(socket);
      });
    }).listen(0, "127.0.0.1"),
  );
  t.after(async () => {
    for (const listener of listeners) listener.close();
    await zk.close();
    await server.stop();
    await rm(dataDir, { recursive: true });
  });
  await Promise.all(listeners.map((listener) => once(listener, "listening")));
  const hosts = listeners.map((listener) => `127.0.0.1:${(listener.address() as AddressInfo).port}`);
  const file = join(dataDir, "zoo.cfg");
  await writeFile(join(dataDir, "myid"), "1");
  const arrange = async ({ members, lines = "", hasSecurePort = false }: Members) => {
    current = members;
    const servers = [...members].map((key, i) => {
      const role = key === "o" ? "observer" : "participant";
      const client = key in RESPONSES ? `;${hosts[i]}` : "";
      return `server.${i + 1}=127.0.0.1:288${i}:388${i}:${role}${client}${hasSecurePort && i === 1 ? ";2281" : ""}\n`;
    });
    const groups = lines.match(/^(group|weight)\..*\n/gm) ?? [];
    await zk.setData("/zookeeper/config", `${[...servers, ...groups].join("")}version=0`);
    await writeFile(
      file,
      `dataDir=${escapeBackslashes(dataDir)}\ntickTime=2000\ninitLimit=10\nsyncLimit=5\nsession.passwords=computed\n${servers.join("")}${lines}`,
    );
  };
  return { dataDir, file, hosts, zk, arrange };
}

const ALL_CHECKS =
  "quorum members membership data data-settings settings environment certificates sessions protections capacity";
const ignoring = (checks: string) => checks.replace(/\S+/g, "--ignore $&");
const OLD = /Apache ZooKeeper 3\.\d\.4.* older than 3\.9/;
const NO_QUORUM = /Without this server, .*--ignore quorum/s;
const HARMLESS = "jaasLoginRenew=3600000\nforceSync=no\nsyncLimit=5\n4lw.commands.whitelist=srvr,nope\nskipACL=true\n";
const TINY_BUDGET = "--set memoryLimit=0 --set bufferMemoryLimit=100";
const LARGE_BUFFER = "jute.maxbuffer=4000000\n";

/** A case without a refusal must pass the checks. */
const cases: readonly (Members & { readonly options?: string; readonly refusal?: RegExp })[] = [
  { members: "AAA" },
  { members: "AAA", options: TINY_BUDGET, refusal: /memory budget would be 100 B.*--ignore capacity/s },
  { members: "AAA", options: `${TINY_BUDGET} --ignore capacity` },
  { members: "NVA" },
  { members: "VAN", options: "--back" },
  { members: "VNN", hasSecurePort: true, options: "--back" },
  { members: "VNA", hasSecurePort: true, options: "--back", refusal: /Server 3 runs .*3\.9\.6.* TLS port/ },
  { members: "666", refusal: OLD },
  { members: "8AV", refusal: OLD },
  { members: "AA8", refusal: OLD },
  { members: "VV8", options: "--back", refusal: OLD },
  { members: "A6A", options: `--yes ${ignoring(ALL_CHECKS)}`, refusal: OLD },
  { members: "A?A", options: `--yes ${ignoring(ALL_CHECKS)}`, refusal: /Server 2 .* version "unknown"/ },
  { members: "-AA", options: "--yes", refusal: /Server 1 is not serving.*version.*--ignore members/s },
  { members: "AAAA-", options: "--yes", refusal: /Server 5 is not serving.*version.*--ignore members/s },
  { members: "AAAA-", options: ignoring("members") },
  { members: "Axx", refusal: /Server 2 was not found.* server\.2 line.*Nothing was changed\.\n$/s },
  { members: "Vxx", options: `--back ${ignoring(ALL_CHECKS)}`, refusal: /Server 3 was not found/ },
  { members: "AAAAx", refusal: /Server 5 was not found.*--ignore members/s },
  { members: "AAAAx", options: ignoring("members") },
  { members: "Ao", lines: "standaloneEnabled=false\n", options: ignoring("quorum members") },
  { members: "Axo", options: ignoring(ALL_CHECKS), refusal: /Server 2 was not found/ },
  { members: "AAA", lines: HARMLESS },
  { members: "VVV", lines: HARMLESS, options: "--back" },
  { members: "VV-", lines: HARMLESS, options: "--back --yes", refusal: NO_QUORUM },
  { members: "AA-", options: `--yes ${ignoring(ALL_CHECKS.replace("quorum ", ""))}`, refusal: NO_QUORUM },
  { members: "AA-", options: ignoring("quorum"), refusal: /--ignore members/ },
  { members: "AA-", options: ignoring("quorum members") },
  { members: "AAS", options: ignoring("members"), refusal: NO_QUORUM },
  { members: "AAA", lines: "group.1=1:2:3\nweight.1=3\n", refusal: NO_QUORUM },
  { members: "AAA", lines: "group.1=1:2:3\nweight.2=3\n" },
  { members: "AAA", lines: "enableEagerACLCheck=true\n", options: "--yes", refusal: /--ignore settings/ },
  { members: "AAA", lines: "enableEagerACLCheck=true\n", options: ignoring("settings") },
  { members: "AAA", lines: LARGE_BUFFER, refusal: /jute\.maxbuffer: .*ignores.*--ignore settings/s },
  { members: "VVV", lines: LARGE_BUFFER, options: "--back", refusal: /jute\.maxbuffer: .*ignores/ },
  { members: "VVV", lines: LARGE_BUFFER, options: "--back --set jute.maxbuffer=4000000" },
  { members: "VVV", lines: "readonlymode.enabled=true\n", options: "--back", refusal: /readonlymode.*ignores/ },
  { members: "AAA", lines: "jute.maxbuffer=0xfffff\n" },
];

test("migrate stops a server only if each check has passed, or is ignored by name", async (t) => {
  const { dataDir, file, arrange } = await start(t);
  const calls = join(dataDir, "calls");
  const control = `echo {} >>"${calls}"`;
  for (const { options = "", refusal, ...members } of cases) {
    await t.test(JSON.stringify({ ...members, options }), async () => {
      await arrange(members);
      await writeFile(calls, "");
      const terminal = new FakeTerminal();
      // A migration that is allowed would wait for the ports to close, so it is only checked.
      const action =
        refusal === undefined ? ["--check"] : ["--apache", control, "--vivarium", control, "--within", "1"];
      const args = [file, ...action, "--timeout", "60000", ...(options.match(/\S+/g) ?? [])];
      const code = await cliCommand("migrate")({ args, terminal });
      assert.match(terminal.errors, refusal ?? /^/);
      assert.deepEqual([code, await readFile(calls, "utf8")], [refusal === undefined ? 0 : 1, ""], terminal.errors);
      if (members.lines === HARMLESS) assert.match(terminal.printed, /^Note: .*jaasLoginRenew/m);
    });
  }
});

test("migrate warns of a long wait for an empty member, and of rolling updates that continue too early", async (t) => {
  const { file, arrange } = await start(t);
  for (const [members, options, seconds, warnsOfUpdates] of [
    ["AAA", "", undefined, true],
    ["AAA", "--set initLimit=55", undefined, true],
    ["AAA", "--set initLimit=300 --set syncLimit=10", "620", true],
    ["AAA", "--set initLimit=30000", "60010", true],
    ["AAA", "--set initLimit=300 --set tickTime=100", undefined, true],
    ["VVV", "--set initLimit=300 --back", undefined, false],
    ["A", "--set initLimit=300", undefined, false],
  ] as const) {
    await arrange({ members });
    const terminal = new FakeTerminal();
    const args = [file, "--check", "--timeout", "60000", ...(options.match(/\S+/g) ?? [])];
    assert.equal(await cliCommand("migrate")({ args, terminal }), 0, terminal.errors);
    assert.equal(/^Note: With initLimit=.* wait (\d+) s/m.exec(terminal.printed)?.[1], seconds, options);
    assert.equal(/^Note: A rolling update .*readyz/m.test(terminal.printed), warnsOfUpdates, options);
  }
});

test("migrate selects the Prometheus names of Apache ZooKeeper 3.10 before it stops such a server", async (t) => {
  const { dataDir, file, arrange } = await start(t);
  const fileAtStop = join(dataDir, "at-stop");
  const control = `cp "${file}" "${fileAtStop}"; true`;
  const prometheus = "metricsProvider.className=PrometheusMetricsProvider\n";
  for (const [members, lines, options, names] of [
    ["NAA", prometheus, "", "3.10"],
    ["NAA", "", "", "3.10"],
    ["ANN", prometheus, "", undefined],
    ["NNN", "metrics.prometheusNames=3.9\n", "", "3.9"],
    ["NNN", "", "--set metrics.prometheusNames=3.9", undefined],
    ["NNN", "", "--check", undefined],
    ["NN-", "", "", undefined],
    ["VNN", "", "--back", undefined],
  ] as const) {
    await arrange({ members, lines });
    const before = await readFile(file, "utf8");
    await writeFile(fileAtStop, before);
    const terminal = new FakeTerminal();
    // The port keeps responding after the stop command, so the migration ends there.
    const action = ["--apache", control, "--vivarium", control, "--within", "1", "--timeout", "60000"];
    await cliCommand("migrate")({ args: [file, ...action, ...(options.match(/\S+/g) ?? [])], terminal });
    const after = await readFile(file, "utf8");
    const about = `${members} ${options}: ${terminal.errors}`;
    assert.equal(after, names === "3.10" ? `${before}\nmetrics.prometheusNames=3.10\n` : before, about);
    assert.equal(await readFile(fileAtStop, "utf8"), after, about);
    assert.equal(
      /^Note: The migration adds metrics/m.test(terminal.printed),
      names === "3.10" || options === "--check" || members === "NN-",
      about,
    );
  }
});

test("migrate --back refuses data that exceeds the jute.maxbuffer of Apache ZooKeeper", async (t) => {
  const { file, zk, arrange } = await start(t);
  await zk.create("/large", Buffer.alloc(10_000));
  // The transaction stays in the log.
  await zk.delete("/large");
  for (const [members, options, isRefused] of [
    ["LVV", "--back --set jute.maxbuffer=4096", true],
    ["LVV", "--back --set jute.maxbuffer=4096 --set jute.maxbuffer.extrasize=8192", false],
    ["LVV", "--back --set jute.maxbuffer=8192", false],
    ["LVV", "--back --set jute.maxbuffer=8192 --set jute.maxbuffer.extrasize=0", true],
  ] as const) {
    await arrange({ members });
    const terminal = new FakeTerminal();
    const args = [file, "--check", "--timeout", "60000", ...options.split(" ")];
    assert.equal(await cliCommand("migrate")({ args, terminal }), isRefused ? 1 : 0, terminal.errors);
    if (isRefused) assert.match(terminal.errors, /jute\.maxbuffer.*--ignore data-settings/s);
  }
});

type Fixture = Awaited<ReturnType<typeof start>>;

const HASH = `SCRAM-SHA-256$4096:c2FsdA==$${"A".repeat(43)}=:${"A".repeat(43)}=`;

/** `protect` returns the lines that it needs in zoo.cfg. */
const protections: readonly (readonly [
  name: string,
  protect: (fixture: Fixture) => Promise<string>,
  refusal: RegExp,
])[] = [
  ["roles", ({ zk }) => zk.create("/zookeeper/roles", "{}").then(() => ""), /ignores the roles/],
  [
    "a hashed password",
    async ({ dataDir }) => {
      const file = join(dataDir, "jaas.conf");
      await writeFile(file, `Server { DigestLoginModule required user_bob="plain" user_eve="${HASH}"; };`);
      return `java.security.auth.login.config=${escapeBackslashes(file)}\n`;
    },
    /hashed password for eve,/,
  ],
  [
    "a closed membership",
    async () => "sslQuorum=true\nssl.quorum.keyStore.location=/k.pem\nssl.quorum.allowUnlistedServers=false\n",
    /ignores ssl\.quorum\.allowUnlistedServers/,
  ],
  ["OCSP without ssl.crl", async () => "ssl.ocsp=true\n", /ignores ssl\.ocsp without ssl\.crl/],
  [
    "a restricted vote",
    async ({ dataDir }) => {
      await restrictVote(new NodeDisk(), join(dataDir, "version-2"), { reason: "a test", epochsLost: false });
      return "";
    },
    /may have lost writes \(a test\)/,
  ],
];

for (const [name, protect, refusal] of protections) {
  test(`migrate --back refuses a server with ${name}`, async (t) => {
    const fixture = await start(t);
    await fixture.arrange({ members: "LVV", lines: await protect(fixture) });
    for (const ignored of ["settings", "settings protections"]) {
      const terminal = new FakeTerminal();
      const args = [fixture.file, "--back", "--check", "--timeout", "60000", ...ignoring(ignored).split(" ")];
      assert.equal(await cliCommand("migrate")({ args, terminal }), ignored === "settings" ? 1 : 0, terminal.errors);
      assert.match(terminal.errors, refusal);
    }
  });
}

test("migrate --back refuses while a tenant exists, even a removed one, whatever is ignored", async (t) => {
  const { file, zk, arrange } = await start(t, {
    "DigestAuthenticationProvider.superDigest": digestId("super", "admin"),
  });
  await zk.addAuth("digest", "super:admin");
  const definition = formatTenant({ name: "web", path: "/web", members: [], limits: {}, isRemoved: true });
  await zk.multi().create(TENANTS_PATH).create(`${TENANTS_PATH}/web`, definition).commit();
  await arrange({ members: "LVV" });
  const terminal = new FakeTerminal();
  const args = [file, "--back", "--check", "--timeout", "60000", ...ignoring(ALL_CHECKS).split(" ")];
  assert.equal(await cliCommand("migrate")({ args, terminal }), 1);
  assert.match(terminal.errors, /cannot enforce tenants.*--release-data/);
});

const tlsTestdata = (name: string) =>
  escapeBackslashes(join(import.meta.dirname, `../../../../server/src/tls/testdata/${name}`));
const quorumTls = (keyStore: string) =>
  `sslQuorum=true\nssl.quorum.keyStore.location=${tlsTestdata(keyStore)}\nssl.quorum.trustStore.location=${tlsTestdata("ca.pem")}\n`;

test("migrate --back refuses a certificate that Apache ZooKeeper does not match with the member's host", async (t) => {
  const { file, arrange } = await start(t);
  for (const [keyStore, code, errors] of [
    ["server.pem", 0, /^$/],
    ["elsewhere.pem", 1, /server 1 .* not for 127\.0\.0\.1.*allowReverseDnsLookup=true.*--ignore certificates/s],
  ] as const) {
    await arrange({ members: "LVV", lines: quorumTls(keyStore) });
    const terminal = new FakeTerminal();
    const args = [file, "--back", "--check", "--timeout", "60000"];
    assert.equal(await cliCommand("migrate")({ args, terminal }), code, terminal.errors);
    assert.match(terminal.errors, errors);
  }
});

test("migrate --back refuses a quorum password, unless Apache ZooKeeper gets other settings", async (t) => {
  const { file, arrange } = await start(t);
  await arrange({ members: "LVV", lines: "quorum.auth.enableSasl=true\nquorum.auth.password=secret\n" });
  for (const ignored of ["protections", "settings"]) {
    const terminal = new FakeTerminal();
    const args = [file, "--back", "--check", "--timeout", "60000", ...ignoring(ignored).split(" ")];
    assert.equal(await cliCommand("migrate")({ args, terminal }), ignored === "settings" ? 0 : 1, terminal.errors);
    assert.match(terminal.errors, /ignores quorum\.auth\.password/);
  }
});

test("acl load creates no roles while a member runs Apache ZooKeeper, but corrects existing ones", async (t) => {
  const { dataDir, hosts, zk, arrange } = await start(t);
  const file = join(dataDir, "roles.json");
  await writeFile(file, "{}");
  for (const [members, hasRoles, warns] of [
    ["VVA", false, true],
    ["8VV", false, true],
    ["VV-", true, false],
    ["VVA", true, true],
  ] as const) {
    await arrange({ members });
    const terminal = new FakeTerminal();
    const code = await cliCommand("acl")({ args: ["load", file, "--server", hosts[0] ?? ""], terminal });
    const outcome = [code === 0, (await zk.exists("/zookeeper/roles")) !== null, /ignores roles/.test(terminal.errors)];
    assert.deepEqual(outcome, [hasRoles, hasRoles, warns], members);
  }
});

test("doctor reports an Apache member older than 3.9 beside Vivarium, and never passes an unknown version", async (t) => {
  const { hosts, arrange } = await start(t);
  for (const [members, old, unknown] of [
    ["V6A", "2", ""],
    ["88V", "12", ""],
    ["VAN", "", ""],
    ["668", "", ""],
    ["VA?", "", "3"],
    ["66-", "12", ""],
  ] as const) {
    await arrange({ members });
    const terminal = new FakeTerminal();
    await cliCommand("doctor")({ args: [hosts[0] ?? "", "--json"], terminal });
    const { findings, unchecked = [] } = JSON.parse(terminal.printed) as Diagnosis;
    const idsIn = (texts: readonly string[]) => texts.map((text) => /server (\d)/.exec(text)?.[1]).join("");
    assert.equal(idsIn(findings.filter(({ kind }) => kind === "old-apache").map(({ where }) => where)), old, members);
    assert.equal(idsIn(unchecked.filter((reason) => reason.includes("version"))), unknown, members);
  }
});

test("doctor advises to start the voter that a member waits for after its sync", async (t) => {
  const { hosts, arrange } = await start(t);
  await arrange({ members: "VVW" });
  const terminal = new FakeTerminal();
  await cliCommand("doctor")({ args: [hosts[0] ?? "", "--json"], terminal });
  const { findings } = JSON.parse(terminal.printed) as Diagnosis;
  const finding = findings.find(({ where }) => where.startsWith("server 3"));
  assert.match(`${finding?.evidence} ${finding?.remedy}`, /waiting for server 5 .* Start the voters that it waits for/);
});

test("member --yes accepts the loss of fault tolerance, but not the loss of the quorum", async (t) => {
  const { hosts, arrange } = await start(t);
  // The real server refuses every change, which shows that the command has sent it.
  const sent = /reconfigEnabled/;
  for (const [members, options, expected] of [
    ["VVV", ["--yes"], sent],
    ["VVV", ["--ignore", "quorum"], /add --yes/],
    ["VV-", ["--yes"], /1 of 2 voters would be serving.*--ignore quorum/],
    ["VV-", ["--ignore", "quorum"], sent],
    ["VVS", ["--yes"], /1 of 2 voters would be serving.*--ignore quorum/],
    ["VSV", [], sent],
  ] as const) {
    await arrange({ members });
    const terminal = new FakeTerminal();
    await cliCommand("member")({ args: ["remove", "2", "--server", hosts[0] ?? "", ...options], terminal });
    assert.match(terminal.errors, expected, `${members} ${options}`);
  }
});

for (const [lines, isOpen] of [
  ["", true],
  ["admin.enableServer=true\n", true],
  ["admin.enableServer=false\n", false],
] as const) {
  test(`migrate --back with "${lines.trim()}" ${isOpen ? "warns" : "does not warn"} of Apache's admin port`, async (t) => {
    const fixture = await start(t);
    await fixture.arrange({ members: "LVV", lines });
    const terminal = new FakeTerminal();
    const args = [fixture.file, "--back", "--check", "--timeout", "60000", ...ignoring("settings").split(" ")];
    assert.equal(await cliCommand("migrate")({ args, terminal }), 0, terminal.errors);
    assert.equal(/does not need the superuser/.test(terminal.printed), isOpen);
  });
}

test("migrate does not send the password in VIVARIUM_AUTH", async (t) => {
  // This server closes a session that sends a digest password.
  const fixture = await start(t, { "DigestAuthenticationProvider.enabled": "false" });
  await fixture.arrange({ members: "LVV" });
  t.mock.property(process, "env", { ...process.env, VIVARIUM_AUTH: "super:secret" });
  const terminal = new FakeTerminal();
  const args = [fixture.file, "--back", "--check", "--timeout", "60000", ...ignoring("settings").split(" ")];
  assert.equal(await cliCommand("migrate")({ args, terminal }), 0, terminal.errors);
});
