// TLS: who (Apache's shell, kazoo, our client) × how × where (Apache's server, ours), and ensembles of both kinds of servers
// that talk over TLS, and that move there and back while clients write.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareSecureC } from "../c/secure.mjs";
import { clients } from "../clients.mjs";
import { prepareLoad } from "../ensembles/load.mjs";
import { startApache } from "../lib/apache.mjs";
import { freePort } from "../lib/net.mjs";
import { startVivarium } from "../lib/vivarium.mjs";
import { movingToTls } from "./moving.mjs";
import { probing } from "./probing.mjs";
import { renewing } from "./renewing.mjs";
import { prepareStores, storeSettings, testdata } from "./stores.mjs";
import { everybody } from "./who.mjs";

const servers = { apache: startApache, vivarium: startVivarium };
const BOB = "x509:CN=bob,O=Example,DC=org";

const stores = (format) =>
  storeSettings("ssl.", { keyStore: testdata(`server.${format}`), trustStore: testdata(`trust.${format}`) });

/** Each is a configuration, taken as it is by both servers, and who is then whom. */
const stages = ({ bob, stranger }) => [
  {
    format: "jks",
    visits: [
      { title: "JKS: a certificate is the identity", certificate: bob, expected: BOB },
      { title: "JKS: no certificate where one is needed", certificate: undefined, expected: "refused" },
      { title: "JKS: a certificate that nobody trusts", certificate: stranger, expected: "refused" },
    ],
  },
  {
    format: "p12",
    config: { "ssl.clientAuth": "none", "ssl.enabledProtocols": "TLSv1.2,TLSv1.3" },
    visits: [{ title: "PKCS12: nobody is asked", certificate: undefined, expected: "stranger" }],
  },
  {
    format: "p12",
    // Without a secureClientPort, Apache's server knows the scheme only when it is named.
    config: {
      "client.portUnification": true,
      "authProvider.x509": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
    },
    isUnified: true,
    visits: [
      { title: "the clientPort takes TLS too", certificate: bob, expected: BOB },
      { title: "the clientPort refuses a certificate that nobody trusts", certificate: stranger, expected: "refused" },
    ],
  },
];

async function runStage({ format, config, isUnified = false, visits }, { name, results }) {
  const secureClientPort = await freePort();
  const server = await servers[name]({
    config: { tickTime: 500, ...(isUnified ? {} : { secureClientPort }), ...stores(format), ...config },
    properties: { "zookeeper.serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory" },
    wait: false,
  });
  try {
    await server.serving();
    const address = `localhost:${isUnified ? server.port : secureClientPort}`;
    for (const { title, certificate, expected } of visits) {
      for (const who of everybody) {
        if (who.can?.(certificate) === false) continue;
        const path = `/${Math.random().toString(36).slice(2)}`;
        const owner = await who.owner({ address, path, format }, certificate).catch((error) => error.message);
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

async function runClients(against) {
  await clients.find(({ name }) => name === "kazoo").prepare();
  await prepareSecureC();
  const dir = mkdtempSync(join(tmpdir(), "interop-tls-"));
  const fresh = () => ({ ok: [], failures: [], seconds: 0 });
  const results = new Map(everybody.map((who) => [who, Object.fromEntries(against.map((name) => [name, fresh()]))]));
  try {
    const owners = await prepareStores(dir);
    for (const name of against) {
      const startedAt = Date.now();
      for (const stage of stages(owners)) await runStage(stage, { name, results });
      for (const each of results.values()) each[name].seconds = (Date.now() - startedAt) / 1000;
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  return [...results].map(([{ title }, each]) => ({ title: `TLS: ${title}`, results: each }));
}

export const certificates = {
  name: "certificates",
  async run({ against, verbose = false, long = false }) {
    const results = {};
    for (const name of against) results[name] = await probing(servers[name]);
    const rows = [{ title: "TLS: openssl s_client, OCSP", results }];
    if (!long || !against.includes("vivarium")) return rows;
    await prepareLoad();
    return [...rows, { title: renewing.title, results: { vivarium: await renewing.run({ verbose }) } }];
  },
};

export const tls = {
  name: "tls",
  async run({ against, verbose = false }) {
    const rows = await runClients(against);
    if (verbose) console.log(JSON.stringify(rows, null, 1));
    if (!against.includes("vivarium")) return rows;
    await prepareLoad();
    return [...rows, { title: movingToTls.title, results: { vivarium: await movingToTls.run({ verbose }) } }];
  },
};
