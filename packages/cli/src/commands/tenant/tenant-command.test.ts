// Tests `vivarium tenant` against one server. tests/integration/src/cli/tenant-command.test.ts uses an ensemble.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { CREATOR_ALL_ACL, CreateMode, digestACL, NoAuthError, QuotaExceededError } from "@vivarium/client";
import { formatTenant, parseTenant, TENANTS_PATH } from "@vivarium/core/protocol";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "../../shell/testing/run-script.ts";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";

const HOUR_MS = 3_600_000;

async function setUp(t: TestContext, settings: Record<string, string> = {}, algorithm = "sha1") {
  const superDigest = `super:${hash(algorithm, "super:admin", "base64")}`;
  const server = await TestServer.start({
    settings: { "DigestAuthenticationProvider.superDigest": superDigest, ...settings },
  });
  t.after(() => server.stop());
  const directory = createTempDirectory();
  const authFile = join(directory, "super.txt");
  writeFileSync(authFile, "super:admin\n");
  const connectAs = (auth: string) => server.connect({ auth: [{ scheme: "digest", auth }], renewSession: false });
  const admin = await connectAs("super:admin");
  const asAdmin = ["--server", server.connectString, "--auth-file", authFile];
  const run = async (line: string, options = asAdmin, terminal = new FakeTerminal()) => {
    const [name = "", ...args] = line.split(" ");
    const code = await cliCommand(name)({ args: [...args, ...options], terminal });
    return { code, out: terminal.printed, err: terminal.errors };
  };
  /** Runs a subcommand that must succeed, and returns its result. */
  const tenant = async (line: string) => {
    const { code, out, err } = await run(`tenant ${line} --json`);
    assert.equal(code, 0, err);
    return JSON.parse(out);
  };
  const stored = async (name: string) =>
    parseTenant(name, String((await admin.getData(`${TENANTS_PATH}/${name}`)).data));
  return { server, admin, directory, authFile, connectAs, run, tenant, stored };
}

test("add creates the subtree and its ancestors in one transaction, and opens nothing outside it", async (t) => {
  const { server, admin, connectAs, run, stored } = await setUp(t);
  const { out } = await run("tenant add web --path /teams/eu/web --znodes 2 --bytes 2KiB --rate 500");
  const [, login = ""] = /^Digest login: +(web:\w{48})$/m.exec(out) ?? [];
  assert.ok(out.includes(`Connect string:  ${server.connectString}/teams/eu/web\n`), out);
  assert.deepEqual((await stored("web")).limits, { znodes: 2, bytes: 2048, rate: 500 });
  const paths = ["/teams", "/teams/eu", "/teams/eu/web", TENANTS_PATH, `${TENANTS_PATH}/web`];
  const stats = await Promise.all(paths.map((path) => admin.exists(path)));
  assert.equal(new Set(stats.map((stat) => stat?.czxid)).size, 1);

  const [member, outsider] = [await connectAs(login), await server.connect()];
  await member.create("/teams/eu/web/a", "");
  await assert.rejects(member.create("/teams/eu/web/b", ""), QuotaExceededError);
  await assert.rejects(outsider.getData("/teams/eu/web/a"), NoAuthError);
  for (const zk of [member, outsider]) {
    assert.deepEqual((await zk.getChildren("/teams")).children, ["eu"]);
    await assert.rejects(zk.create("/teams/x", ""), NoAuthError);
    await assert.rejects(zk.setData("/teams/eu", "x"), NoAuthError);
  }

  await admin.create("/private", "", { acl: [digestACL("bob", "secret")] });
  await run("tenant add hidden --path /private/a/b");
  await assert.rejects(outsider.getChildren("/private/a"), NoAuthError);
  await (await connectAs("bob:secret")).getChildren("/private/a");
});

test("concurrent commands share the ancestors that they create", async (t) => {
  const { admin, tenant } = await setUp(t);
  await Promise.all(["a", "b", "c"].map((name) => tenant(`add ${name} --path /teams/${name}`)));
  assert.equal((await admin.exists("/teams"))?.numChildren, 3);
});

test("a password is hashed with the servers' algorithm", async (t) => {
  const { connectAs, tenant, run } = await setUp(t, { "DigestAuthenticationProvider.digestAlg": "SHA-256" }, "sha256");
  await (await connectAs((await tenant("add web")).login)).getData("/web");
  assert.equal((await run(`tenant set web --add-member digest:bob:${hash("sha1", "bob:x", "base64")}`)).code, 2);
  await tenant(`set web --add-member digest:bob:${hash("sha256", "bob:x", "base64")}`);
  await (await connectAs("bob:x")).getData("/web");
});

test("a refusal says what to do, repeats no password and changes nothing", async (t) => {
  const { server, admin, authFile, run, tenant } = await setUp(t);
  await tenant("add web --path /teams/web");
  await tenant("add old");
  await tenant("remove old");
  await tenant(`add own --member digest:bob:${hash("sha1", "bob:x", "base64")}`);
  await admin.create("/app", "");
  await admin.create("/lock", "", { mode: CreateMode.EPHEMERAL });
  const anonymous = ["--server", server.connectString];
  const cases: readonly (readonly [line: string, code: number, message: RegExp, options?: string[]])[] = [
    ...["add a", "list", "set web --rate 1", "remove web"].map(
      (line) => [line, 1, /only the superuser/, anonymous] as const,
    ),
    ["add a", 2, /cannot have a chroot/, ["--server", `${server.connectString}/app`, "--auth-file", authFile]],
    ["add web", 1, /exists\. Change it with/],
    ["add app", 1, /Add --existing/],
    ["add lock --existing", 1, /ephemeral/],
    ["add a --path /teams/web/a", 1, /overlaps \/teams\/web, .* tenant web/],
    ["add a --path /teams --existing", 1, /overlaps \/teams\/web/],
    ["add a --path /old --existing", 1, /removed tenant old/],
    ["add old --path /new", 1, /still has its data in \/old/],
    ["add zookeeper", 2, /lie in \/zookeeper/],
    ["add a/b", 2, /name must/],
    ["remove ../config", 2, /name must/],
    ["add a --member digest:bob:hunter2", 2, /not a password/],
    ["set web --add-member digest:bob:hunter2", 2, /not a password/],
    ["add a --member hunter2", 2, /SCHEME:ID/],
    ["add a --path /new/a --member bob:hunter2", 1, /leader refused/],
    ["add a --member world:anyone", 2, /not world/],
    ["add a --member x509:CN=bob:cdrwa", 2, /without permissions/],
    ...["--znodes 0", "--znodes 5MB", "--bytes 5M", "--rate 1.5"].map(
      (limit) => [`add a ${limit}`, 2, /positive integer/] as const,
    ),
    ["set web", 2, /nothing to change/],
    ["set web --rotate --grace 5", 2, /duration/],
    ["set web --rate 5 --grace 5m", 2, /applies only/],
    ["set web --remove-member digest:web:hunter2", 1, /names no member/],
    ["set web --remove-member digest:web --grace 1h", 1, /without a member/],
    ["set own --rotate --grace 0", 1, /digest:bob would stay valid.*--remove-member digest:bob/],
    ["set old --rate 1", 1, /was removed/],
    ["set nobody --rate 1", 1, /no tenant nobody/],
    ["remove web --delete-data --release-data", 2, /cannot be used with/],
  ];
  const state = () => [server.dump(), server.dump(TENANTS_PATH)];
  const before = state();
  for (const [line, code, message, options] of cases) {
    const result = await run(`tenant ${line}`, options);
    assert.match(result.err, message, line);
    assert.doesNotMatch(result.err, /hunter2/);
    assert.deepEqual([result.code, result.out, state()], [code, "", before], line);
  }
  assert.deepEqual((await tenant("set own --rotate --remove-member digest:bob")).members, [
    { id: "digest:own", until: null },
  ]);
});

test("set changes and lifts limits, and replaces members after a grace period", async (t) => {
  const { admin, run, tenant, stored } = await setUp(t);
  await admin.create("/app/config", "", { makeParents: true });
  assert.equal((await tenant("add app --existing --member ip:10.0.0.1 --bytes 1MB --rate 5")).login, null);
  assert.match((await run("tenant set app --znodes 1 --rate none")).err, /has 2 znodes, more than the limit/);
  assert.deepEqual((await stored("app")).limits, { znodes: 1, bytes: 1e6 });
  const hoursLeft = async () =>
    (await stored("app")).members.map(({ id, untilMs }) => [
      id,
      untilMs && Math.round((untilMs - Date.now()) / HOUR_MS),
    ]);
  await tenant("set app --add-member ip:10.0.0.2 --remove-member ip:10.0.0.1 --grace 2d");
  await tenant("set app --remove-member ip:10.0.0.1 --grace 9d");
  assert.deepEqual(await hoursLeft(), [
    ["10.0.0.1", 48],
    ["10.0.0.2", undefined],
  ]);
  await tenant("set app --add-member ip:10.0.0.1 --remove-member ip:10.0.0.2");
  assert.deepEqual(await hoursLeft(), [["10.0.0.1", undefined]]);
});

test("of two concurrent changes, none is lost silently", async (t) => {
  const { run, tenant, stored } = await setUp(t);
  await tenant("add web");
  const results = await Promise.all([1, 2, 3, 4].map((n) => run(`tenant set web --add-member ip:10.0.0.${n}`)));
  for (const { code, err } of results) assert.ok(code === 0 || /changed the tenant meanwhile/.test(err), err);
  assert.equal((await stored("web")).members.length, 1 + results.filter(({ code }) => code === 0).length);
});

test("both passwords work after a rotation, also for private nodes, until the old one is revoked", async (t) => {
  const { connectAs, run, tenant } = await setUp(t);
  const first = await connectAs((await tenant("add web")).login);
  await first.create("/web/private", "", { acl: CREATOR_ALL_ACL });
  const second = await connectAs((await tenant("set web --rotate")).login);
  for (const zk of [first, second]) await zk.setData("/web/private", "x");
  const { out } = await run("tenant list web");
  assert.match(out, /^web +\/web +2 +1 B +2 .*\n\nmember +valid until\ndigest:web +\d{4}-.*Z\ndigest:web +-\n$/m);
  const third = await connectAs((await tenant("set web --rotate --grace 0")).login);
  await third.getData("/web/private");
  for (const zk of [first, second]) await assert.rejects(zk.getData("/web"), NoAuthError);
});

test("a second rotation shortens an earlier grace period only with --grace", async (t) => {
  const { tenant, stored } = await setUp(t);
  await tenant("add web");
  await tenant("set web --rotate --grace 1d");
  await tenant("set web --rotate");
  const hoursLeft = (await stored("web")).members.map(
    ({ untilMs }) => untilMs && Math.round((untilMs - Date.now()) / HOUR_MS),
  );
  assert.deepEqual(hoursLeft, [24, 1, undefined]);
});

for (const [drop, isApplied] of [
  ["dropNextReply", true],
  ["dropNextRequest", false],
] as const) {
  test(`after ${drop}, the password is printed and the outcome is not guessed`, async (t) => {
    const { server, admin, connectAs, run } = await setUp(t, { extensionsEnabled: "false" });
    server[drop]("multi");
    const { code, out, err } = await run("tenant add web --json");
    const { login, isConfirmed } = JSON.parse(out);
    assert.deepEqual([code, isConfirmed, (await admin.exists("/web")) !== null], [5, false, isApplied]);
    assert.match(err, /Keep this output/);
    if (!isApplied) return;
    await (await connectAs(login)).getData("/web");
    server[drop]("setData");
    const rotation = await run("tenant set web --rotate --json");
    assert.equal(rotation.code, 5);
    await (await connectAs(JSON.parse(rotation.out).login)).getData("/web");
  });
}

for (const extensions of ["true", "false"]) {
  test(`remove keeps, releases or deletes the data (extensionsEnabled=${extensions})`, async (t) => {
    const { server, admin, connectAs, tenant } = await setUp(t, { extensionsEnabled: extensions });
    const outsider = await server.connect();
    const join = async (line: string) => {
      const zk = await connectAs((await tenant(line)).login);
      await zk.create("/teams/web/lock", "", { mode: CreateMode.EPHEMERAL });
      return zk.session.id;
    };
    const assertClosed = async (session: bigint) =>
      assert.deepEqual([server.sessions.includes(session), await admin.exists("/teams/web/lock")], [false, null]);

    let session = await join("add web --path /teams/web");
    await admin.create("/teams/web/data", "");
    await tenant("remove web");
    await assertClosed(session);
    await assert.rejects(outsider.getData("/teams/web/data"), NoAuthError);

    session = await join("add web");
    await tenant("remove web --release-data");
    await assertClosed(session);
    await outsider.getData("/teams/web/data");

    session = await join("add web --path /teams/web --existing");
    await tenant("remove web --delete-data");
    await assertClosed(session);
    assert.deepEqual([await admin.exists("/teams/web"), (await tenant("list")).tenants], [null, []]);
  });
}

test("remove can be repeated while the superuser works in the subtree, or after it is gone", async (t) => {
  const { admin, tenant } = await setUp(t);
  await tenant("add web");
  await tenant("remove web");
  await admin.create("/web/inspection", "", { mode: CreateMode.EPHEMERAL });
  await tenant("remove web");
  await admin.deleteSubtree("/web");
  await tenant("remove web --delete-data");
  assert.deepEqual((await tenant("list")).tenants, []);
});

test("remove --delete-data stops deleting when the tenant is added again", async (t) => {
  const { admin, run, tenant, stored } = await setUp(t, { recursiveDeleteMaxNodes: "2" });
  await tenant("add web");
  await admin.create("/web/a/b/c", "", { makeParents: true });
  const definition = formatTenant(await stored("web"));
  let added: Promise<unknown> | undefined;
  const terminal = new FakeTerminal();
  const printError = terminal.printError.bind(terminal);
  terminal.printError = (text) => {
    added ??= admin.multi().setData(`${TENANTS_PATH}/web`, definition).create("/web/new").commit();
    printError(text);
  };
  const { code, err } = await run("tenant remove web --delete-data", undefined, terminal);
  await added;
  assert.notEqual(await admin.exists("/web/new"), null);
  assert.equal(code, 1);
  assert.match(err, /in batches.*another command added or removed web/s);
  await tenant("remove web --delete-data");
  assert.equal(await admin.exists("/web"), null);
});

test("acl check agrees with the server inside a tenant", async (t) => {
  const { admin, connectAs, run, tenant } = await setUp(t);
  await (await connectAs((await tenant("add web")).login)).create("/web/private", "", { acl: CREATOR_ALL_ACL });
  const { login } = await tenant("set web --rotate");
  await admin.create("/zookeeper/roles", "{}");
  const allowed = async (user: string, path: string) =>
    JSON.parse((await run(`acl check ${user} ${path} --json`)).out)
      .map((it: { isAllowed: boolean }) => +it.isAllowed)
      .join("");
  assert.equal(await allowed(`digest:web:${hash("sha1", login, "base64")}`, "/web/private"), "111111");
  assert.equal(await allowed("web", "/web"), "111110");
  assert.equal(await allowed("bob", "/web"), "000000");
  await admin.delete("/zookeeper/roles");
  assert.equal(await allowed("bob", "/web"), "000000");
  assert.match((await run("acl check bob /web")).out, /^read +no +world:anyone:cdrwa +not a member of web$/m);
});

test("a member exports and imports its subtree, and an import of / leaves the definitions alone", async (t) => {
  const { server, admin, directory, tenant, stored } = await setUp(t);
  const { login } = await tenant("add web");
  const [own, all] = [join(directory, "own.json"), join(directory, "all.json")].map((file) => JSON.stringify(file));
  const before = await stored("web");
  for (const lines of [
    [`addauth digest ${login}`, "create /web/a 1", `export -f ${own} /web`, "delete /web/a", `import -u /web ${own}`],
    ["addauth digest super:admin", `export -f ${all} /`, "delete /web/a", `import -c skip -u / ${all}`],
  ]) {
    const { code, err } = await runShellScript(server, lines);
    assert.equal(code, 0, err);
    assert.equal(String((await admin.getData("/web/a")).data), "1");
  }
  assert.deepEqual(await stored("web"), before);
});
