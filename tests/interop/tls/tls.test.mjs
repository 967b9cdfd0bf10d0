// Tests TLS with each client (zkCli, C, kazoo, @vivarium/client), store format and server. Also enables and disables
// TLS between the servers of a mixed ensemble under load.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareSecureC } from "../c/secure.mjs";
import { clients } from "../clients.mjs";
import { prepareLoad } from "../ensembles/load.mjs";
import { startApache } from "../lib/apache.mjs";
import { freePort } from "../lib/net.mjs";
import { startVivarium } from "../lib/vivarium.mjs";
import { movingToTls } from "./rollout.mjs";
import { probing } from "./openssl-probes.mjs";
import { renewing } from "./ca-rotation.mjs";
import { prepareStores, storeSettings, testdata } from "./stores.mjs";
import { everybody } from "./clients.mjs";

const servers = { apache: startApache, vivarium: startVivarium };
const BOB = "x509:CN=bob,O=Example,DC=org";

const stores = (format) =>
  storeSettings("ssl.", { keyStore: testdata(`server.${format}`), trustStore: testdata(`trust.${format}`) });

/**
 * The server configurations, which Apache and Vivarium both accept unchanged, with the expected identity of each
 * client.
 */
const stages = ({ bob, stranger }) => [
  {
    format: "jks",
    visits: [
      { title: "JKS: a certificate is the identity", certificate: bob, expected: BOB },
      { title: "JKS: a missing client certificate is rejected", certificate: undefined, expected: "refused" },
      { title: "JKS: an untrusted certificate is rejected", certificate: stranger, expected: "refused" },
    ],
  },
  {
    format: "p12",
    config: { "ssl.clientAuth": "none", "ssl.enabledProtocols": "TLSv1.2,TLSv1.3" },
    visits: [{ title: "PKCS12: no client certificate is requested", certificate: undefined, expected: "stranger" }],
  },
  {
    format: "p12",
    // Without a secureClientPort, Apache enables the x509 scheme only if it is configured explicitly.
    config: {
      "client.portUnification": true,
      "authProvider.x509": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
    },
    isUnified: true,
    visits: [
      { title: "a unified clientPort accepts TLS", certificate: bob, expected: BOB },
      { title: "a unified clientPort rejects an untrusted certificate", certificate: stranger, expected: "refused" },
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
