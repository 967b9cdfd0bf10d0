// Tests SASL with each client (zkCli, C, kazoo, @vivarium/client), mechanism and server. A client must get the same
// identity, or the same rejection, from Apache and from Vivarium.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareSecureC } from "../c/secure.mjs";
import { prepareLoad } from "../ensembles/load.mjs";
import { startApache } from "../lib/apache.mjs";
import { startVivarium } from "../lib/vivarium.mjs";
import { runEnsembles } from "./ensemble.mjs";
import { REALM, startKdc } from "./kdc.mjs";
import { movingToSasl } from "./rollout.mjs";
import { makeTokens } from "./tokens.mjs";
import { everybody, prepareKazoo } from "./clients.mjs";

const servers = { apache: startApache, vivarium: startVivarium };
const bob = { user: "bob", password: "bob's secret" };
const digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule required";

/** The server configurations, each with its logins and their expected identities. */
function stages({ clientKeyTab, serverKeyTab, oldKeyTab, tokens }) {
  const users = `Server { ${digestModule} user_bob="${bob.password}" user_super="s"; };`;
  const kerberos = (
    keyTab,
  ) => `Server { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true
    useTicketCache=false isInitiator=false keyTab="${keyTab}" principal="zookeeper/localhost@${REALM}"; };`;
  const ticket = { user: `bob@${REALM}`, keyTab: clientKeyTab };
  return [
    {
      jaas: users,
      logins: [
        { title: "a password", login: bob, expected: "sasl:bob" },
        { title: "a wrong password", login: { ...bob, password: "Bob's secret" }, expected: "refused" },
        { title: "an unknown user", login: { ...bob, user: "eve" }, expected: "refused" },
        {
          title: "SCRAM-SHA-256",
          login: { ...bob, mechanism: "SCRAM-SHA-256" },
          expected: "sasl:bob",
          against: ["vivarium"],
        },
      ],
    },
    {
      jaas: users,
      properties: { "zookeeper.sessionRequireClientSASLAuth": true },
      logins: [{ title: "no credentials when SASL is required", login: undefined, expected: "refused" }],
    },
    {
      jaas: kerberos(serverKeyTab),
      logins: [{ title: "Kerberos", login: ticket, expected: `sasl:bob@${REALM}` }],
    },
    {
      jaas: kerberos(oldKeyTab),
      logins: [{ title: "Kerberos, with a ticket that the server cannot read", login: ticket, expected: "refused" }],
    },
    {
      jaas: kerberos(serverKeyTab),
      properties: {
        "zookeeper.kerberos.removeRealmFromPrincipal": true,
        "zookeeper.security.auth_to_local": "RULE:[1:$1]s/b/p/g",
      },
      logins: [{ title: "Kerberos with auth_to_local rules", login: ticket, expected: "sasl:pop" }],
    },
    {
      jaas: users,
      properties: tokens.settings,
      against: ["vivarium"],
      logins: [
        { title: "a bearer token", login: { token: tokens.good }, expected: "token:bob" },
        { title: "an expired token", login: { token: tokens.expired }, expected: "refused" },
        { title: "a token of another issuer", login: { token: tokens.forged }, expected: "refused" },
      ],
    },
  ];
}

/** Starts a server with one configuration, and tries each of its logins with every client that supports it. */
async function runStage(stage, { name, dir, kdc, results }) {
  const jaas = join(dir, "server.jaas");
  writeFileSync(jaas, stage.jaas);
  const properties = {
    "java.security.auth.login.config": jaas,
    "zookeeper.authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    ...(name === "apache" ? { "java.security.krb5.conf": kdc.config, "zookeeper.fips-mode": false } : {}),
    ...stage.properties,
  };
  const server = await servers[name]({ config: { tickTime: 500 }, properties, env: kdc.env });
  try {
    for (const { title, login, expected, against = ["apache", "vivarium"] } of stage.logins) {
      if (!against.includes(name)) continue;
      for (const who of everybody.filter(({ can }) => can(login))) {
        const path = `/${Math.random().toString(36).slice(2)}`;
        const target = { address: server.hostPort.replace("127.0.0.1", "localhost"), path, dir, krb5: kdc.config };
        const owner = await who.owner(target, login).catch((error) => error.message);
        const { ok, failures } = results.get(who)[name];
        if (owner === expected) ok.push(title);
        else failures.push(`${title}: ${owner}, not ${expected}`);
      }
    }
  } finally {
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

export const sasl = {
  name: "sasl",
  title: "SASL",
  async run({ against, verbose = false }) {
    await prepareKazoo();
    await prepareSecureC();
    const dir = mkdtempSync(join(tmpdir(), "interop-sasl-"));
    const kdc = await startKdc(dir);
    // Our own client, in this process, asks the same realm.
    process.env.KRB5_CONFIG = kdc.config;
    const fresh = () => ({ ok: [], failures: [], seconds: 0 });
    let ensembles;
    const results = new Map(everybody.map((who) => [who, Object.fromEntries(against.map((name) => [name, fresh()]))]));
    try {
      const keys = {
        tokens: makeTokens(join(dir, "jwks.json")),
        clientKeyTab: await kdc.keyTab("bob"),
        oldKeyTab: await kdc.keyTab("zookeeper/localhost", "old"),
        serverKeyTab: await kdc.keyTab("zookeeper/localhost"),
      };
      for (const name of against) {
        const startedAt = Date.now();
        for (const stage of stages(keys)) {
          if (stage.against?.includes(name) ?? true) await runStage(stage, { name, dir, kdc, results });
        }
        const seconds = (Date.now() - startedAt) / 1000;
        for (const each of results.values()) each[name].seconds = seconds;
      }
      if (against.includes("vivarium")) ensembles = await runEnsembles(kdc);
    } finally {
      kdc.stop();
      rmSync(dir, { recursive: true, force: true });
    }
    const rows = [...results].map(([{ title }, each]) => ({ title: `SASL: ${title}`, results: each }));
    if (ensembles !== undefined) rows.push({ title: "SASL: mixed ensembles", results: { vivarium: ensembles } });
    if (against.includes("vivarium")) {
      await prepareLoad();
      rows.push({ title: movingToSasl.title, results: { vivarium: await movingToSasl.run({ verbose }) } });
    }
    if (verbose) console.log(JSON.stringify(rows, null, 1));
    return rows;
  },
};
