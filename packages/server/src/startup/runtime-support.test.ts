import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError, parseConfig } from "../config/index.ts";
import { requireRuntimeSupport } from "./runtime-support.ts";

const BUN = { name: "Bun", isNode: false } as const;
const TLS = { secureClientPort: "2281", "ssl.keyStore.location": "server.pem", "ssl.clientAuth": "none" };
const QUORUM_STORES = { "ssl.quorum.keyStore.location": "server.pem", "ssl.quorum.trustStore.location": "ca.pem" };

function configOf(settings: Record<string, string>) {
  const all = { dataDir: "/data", clientPort: "2181", ...settings };
  return parseConfig({ overrides: Object.entries(all).map(([name, value]) => ({ name, value })) }).config;
}

const NODE_ONLY: [key: string, value: string, others?: Record<string, string>][] = [
  ["ssl.clientAuth", "need", { ...TLS, "ssl.trustStore.location": "ca.pem" }],
  ["ssl.clientAuth", "want", { "client.portUnification": "true", "ssl.keyStore.location": "server.pem" }],
  ["ssl.crl", "true", { ...TLS, "ssl.crl.location": "crl.pem" }],
  ["ssl.ocsp", "true", TLS],
  ["ssl.ciphersuites", "TLS_AES_256_GCM_SHA384", TLS],
  ["ssl.enabledProtocols", "TLSv1.3", TLS],
  ["ssl.protocol", "TLSv1.2", TLS],
  ["client.certReload", "true", TLS],
  ["sslQuorum", "true", QUORUM_STORES],
  ["portUnification", "true", QUORUM_STORES],
  ["admin.enableServer", "true"],
  ["metricsProvider.className", "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"],
  ["gateway.port", "9998"],
  ["ioThreads", "1"],
];

for (const [key, value, others] of NODE_ONLY) {
  test(`${key}=${value} is refused on another runtime than Node.js`, () => {
    const config = configOf({ ...others, [key]: value });
    requireRuntimeSupport(config, { name: "Node.js", isNode: true });
    assert.throws(
      () => requireRuntimeSupport(config, BUN),
      (error) =>
        error instanceof ConfigError && error.key === key && /not supported on Bun.*Node\.js/.test(error.message),
    );
  });
}

test("every runtime supports the defaults, and TLS without client certificates", () => {
  for (const settings of [{}, TLS]) assert.doesNotThrow(() => requireRuntimeSupport(configOf(settings), BUN));
});
