// Tests TLS with each client (zkCli, C, kazoo, @vivarium/client), store format and server. Also enables and disables
// TLS between the servers of a mixed ensemble under load.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { prepareSecureC } from "../c/secure.mjs";
import { clients } from "../clients.mjs";
import { prepareLoad } from "../ensembles/load.mjs";
import { freePort } from "../lib/net.mjs";
import { against, servers, temporaryDir, verbose } from "../lib/suite.mjs";
import { everybody } from "./clients.mjs";
import { movingToTls } from "./rollout.mjs";
import { prepareStores, storeSettings, testdata } from "./stores.mjs";

const BOB = "x509:CN=bob,O=Example,DC=org";

const stores = (format) =>
  storeSettings("ssl.", { keyStore: testdata(`server.${format}`), trustStore: testdata(`trust.${format}`) });

/**
 * The server configurations, which Apache and Vivarium both accept unchanged, with the expected identity of each
 * client.
 */
const stages = ({ bob, untrusted }) => [
  {
    format: "jks",
    visits: [
      { title: "JKS: a certificate is the identity", certificate: bob, expected: BOB },
      { title: "JKS: a missing client certificate is rejected", certificate: undefined, expected: "refused" },
      { title: "JKS: an untrusted certificate is rejected", certificate: untrusted, expected: "refused" },
    ],
  },
  {
    format: "p12",
    config: { "ssl.clientAuth": "none", "ssl.enabledProtocols": "TLSv1.2,TLSv1.3" },
    visits: [{ title: "PKCS12: no client certificate is requested", certificate: undefined, expected: "anonymous" }],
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
      { title: "a unified clientPort rejects an untrusted certificate", certificate: untrusted, expected: "refused" },
    ],
  },
];

async function runStage(t, { format, config, isUnified = false, visits }, name) {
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
        await t.test(`${who.title}: ${title}`, async () =>
          assert.equal(await who.owner({ address, path, format }, certificate), expected),
        );
      }
    }
  } finally {
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

for (const kind of against) {
  test(`clients connect with TLS against ${kind}`, async (t) => {
    await clients.find(({ name }) => name === "kazoo").prepare();
    await prepareSecureC();
    const owners = await prepareStores(temporaryDir(t));
    for (const stage of stages(owners)) await runStage(t, stage, kind);
  });
}

if (against.includes("vivarium")) {
  test(movingToTls.title, async (t) => {
    await prepareLoad();
    await movingToTls.run({ t, verbose });
  });
}
