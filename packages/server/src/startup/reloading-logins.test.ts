import assert from "node:assert/strict";
import { mkdtempSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { collectLogs, MemoryDisk, NodeClock, NodeRandom } from "@vivarium/core/runtime";
import { ScramClient } from "@vivarium/core/sasl";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";
import { buildAuth } from "../auth/index.ts";
import { loadConfig } from "./load-config.ts";
import { startServer } from "./start-server.ts";

const MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required";
const clients = (users: string) => `Server { ${MODULE} ${users}; };`;
const quorum = (password: string) =>
  `QuorumServer { ${MODULE} user_zk="${password}"; }; QuorumLearner { ${MODULE} username="zk" password="${password}"; };`;
const FIRST = clients('user_bob="old" user_eve="gone"') + quorum("old");
const SECOND = clients('user_bob="new" user_amy="added"') + quorum("new");
const BOTH = { "client.certReload": "true", sslQuorumReloadCertFiles: "true" };
const options = needsPosix("a rename that replaces a link to a directory");

/** Starts a server whose JAAS file is in a Kubernetes Secret volume. */
async function start(settings: Record<string, string>) {
  const volume = createTempDirectory();
  const write = (text: string) => {
    const version = mkdtempSync(join(volume, "..version"));
    writeFileSync(join(version, "jaas.conf"), text);
    symlinkSync(version, join(volume, "..data_tmp"));
    renameSync(join(volume, "..data_tmp"), join(volume, "..data"));
  };
  write(FIRST);
  symlinkSync("..data/jaas.conf", join(volume, "jaas.conf"));
  const overrides = Object.entries({
    dataDir: "/data",
    clientPort: "0",
    clientPortAddress: "127.0.0.1",
    preAllocSize: "0",
    tickTime: "3000",
    "java.security.auth.login.config": join(volume, "jaas.conf"),
    "quorum.auth.enableSasl": "true",
    "quorum.auth.password": "fallback",
    ...settings,
  }).map(([name, value]) => ({ name, value }));
  const loaded = await loadConfig({ overrides });
  assert.doesNotMatch(JSON.stringify(loaded.warnings), /reload/i);

  // The test fires the poll timer, and waits until it is set again.
  const [clock, random] = [new NodeClock(), new NodeRandom()];
  const setTimer = clock.setTimer.bind(clock);
  let [fire, onScheduled] = [() => {}, () => {}];
  clock.setTimer = (delayMs, callback, timerOptions) => {
    if (delayMs !== 2000) return setTimer(delayMs, callback, timerOptions);
    fire = callback;
    onScheduled();
    return { cancel() {} };
  };
  const logs = collectLogs();
  const environment = { clock, random, disk: new MemoryDisk({ clock, random }) };
  const server = await startServer({ config: loaded.config, logger: logs.logger, environment });
  const { config } = server.status();
  const { sasl } = await buildAuth({ config, environment, logger: logs.logger });
  assert.ok(sasl !== undefined);
  const challenge = (user: string, password = "") => {
    const client = new ScramClient({ user, password, random, service: "", host: "" });
    const respond = (token: Uint8Array | null) =>
      sasl.respond(client, client.respond(token ?? new Uint8Array()) ?? assert.fail());
    return { token: respond(null).token, respond };
  };
  const accepts = (login: string) => {
    const [user = "", password] = login.split(":");
    const { token, respond } = challenge(user, password);
    try {
      return respond(token).ids.length > 0;
    } catch {
      return false;
    }
  };
  return {
    /** Replaces the file, and returns what the server logs about it. */
    async change(text: string) {
      const from = logs.records.length;
      write(text);
      await new Promise<void>((resolve) => {
        onScheduled = resolve;
        fire();
      });
      return JSON.stringify(logs.records.slice(from));
    },
    passwords: () => [
      ...["bob:old", "bob:new", "eve:gone", "amy:added"].filter(accepts),
      config.quorumLogin?.accepts.users.get("zk"),
      config.quorumLogin?.dials.own?.password,
    ],
    salts: () =>
      ["bob", "eve", "amy", "unknown"].map((user) => String(challenge(user).token).split(",s=")[1] ?? assert.fail()),
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

for (const [settings, expected] of [
  [BOTH, ["bob:new", "amy:added", "new", "new"]],
  [{ "client.certReload": "true" }, ["bob:new", "amy:added", "old", "old"]],
  [{ sslQuorumReloadCertFiles: "true" }, ["bob:old", "eve:gone", "new", "new"]],
] as const) {
  test(`passwords are reloaded with ${Object.keys(settings)}, and no salt reveals the change`, options, async () => {
    await using server = await start(settings);
    const salts = server.salts();
    assert.match(await server.change(SECOND), /JAAS passwords were reloaded/);
    assert.deepEqual(server.passwords(), expected);
    assert.deepEqual(server.salts(), salts);
  });
}

test("an unusable file keeps all previous passwords, and the warning quotes none", options, async () => {
  await using server = await start(BOTH);
  const kerberos = SECOND.replace("; };", "; com.sun.security.auth.module.Krb5LoginModule required; };");
  for (const [text, problem] of [
    ["", /section Server is missing/],
    [SECOND.slice(0, 90), /line 1 is invalid/],
    [clients('user_bob="new"'), /section QuorumServer is missing/],
    [SECOND.slice(0, SECOND.indexOf("QuorumLearner")), /no section QuorumLearner/],
    [clients("user_bob=top;SECRET") + quorum("new"), /line 1 is invalid/],
    [kerberos, /Kerberos options needs a restart/],
  ] as const) {
    const logged = await server.change(text);
    assert.match(logged, /keeping the previous passwords/);
    assert.match(logged, problem);
    assert.doesNotMatch(logged, /SECRET/);
    assert.deepEqual(server.passwords(), ["bob:old", "eve:gone", "old", "old"]);
  }
  assert.match(await server.change(SECOND), /were reloaded/);
});
