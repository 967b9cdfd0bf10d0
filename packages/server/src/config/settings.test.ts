import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { allSettings, findSetting } from "./settings.ts";
import { settingsHelp } from "./settings-help.ts";
import { configurationPage, mostUsefulSettings } from "./testing/reference-page.ts";

/** Settings that Apache does not have. */
const vivariumOnly = [
  "enforce.auth.commands",
  "admin.allowSuperuserBackup",
  "admin.trustRootAcl",
  "admin.history.enabled",
  "snapLogRatio",
  "admin.reachabilityTimeoutMs",
  "fastFailover",
  "connectionHoldMs",
  "earlyCommits",
  "leaderTransferTimeoutMs",
  "shutdownTimeoutMs",
  "syncMinBytesPerSecond",
  "syncThrottleLimitMs",
  "quorumUseSourceAddress",
  "http.allowedHosts",
  "otlp.endpoint",
  "otlp.interval",
  "otlp.traces",
  "otlp.sampleRate",
  "metrics.perNamespace",
  "metrics.prometheusNames",
  "extensionsEnabled",
  "writeHistoryBytes",
  "watchHistoryBytes",
  "announceMultiRead",
  "listMaxNodes",
  "recursiveDeleteMaxNodes",
  "busyPollMicros",
  "ioThreads",
  "useNodeInternals",
  "ephemeralNodes.total.byte.limit",
  "memoryLimit",
  "bufferMemoryLimit",
  "replicationMemoryLimit",
  "auth.bytesPerSecond",
  "reusePort",
  ...["folder", "interval", "renewal", "keep", "keyFile"].map((part) => `archive.${part}`),
  ...["connections", "sessions"].map((part) => `failureDetector.${part}`),
  "audit.file",
  "audit.format",
  "audit.maxFileSizeInKb",
  "audit.maxFiles",
  ...[
    "port",
    "address",
    "console",
    "ensembles",
    "allowedOrigins",
    "https",
    "trustedProxies",
    "passAddresses",
    "maxRequestsPerSecond",
  ].map((part) => `gateway.${part}`),
  "quorum.auth.password",
  "ssl.quorum.allowUnlistedServers",
  "ssl.crl.location",
  "ssl.quorum.crl.location",
  "ssl.keyStore.keyPath",
  "ssl.quorum.keyStore.keyPath",
  "ssl.client.keyStore.keyPath",
  "ssl.quorum.client.keyStore.keyPath",
  "ssl.ocsp.responderUrl",
  "ssl.quorum.ocsp.responderUrl",
  "ssl.maxHandshakeBytes",
  "metricsProvider.ssl.maxHandshakeBytes",
  "ssl.quorum.maxHandshakeBytes",
  ...["jwks", "issuer", "audience", "algorithms", "claims", "superUser", "clockTolerance", "ignoreExpired"].map(
    (part) => `token.${part}`,
  ),
  "digest.onMismatch",
  "joinExistingCluster",
  "repair.automatic",
  "repair.maxAttempts",
  "watermarkInterval",
  "session.secretFile",
  "session.generateSecret",
  "session.passwords",
  "maxEpochJump",
  "maxUnflushedBytes",
  "getChildrenMaxBytes",
  ...["Type", "SanMatchType", "SanMatchRegex", "SanExtractRegex", "SanExtractMatcherGroupIndex"].map(
    (part) => `ssl.x509.clientCertId${part}`,
  ),
];

test("the table has no duplicates", () => {
  assert.equal(new Set(allSettings.map(({ name }) => name)).size, allSettings.length);
});

test("each of Vivarium's own settings says when to change it, and only those can be experimental", () => {
  for (const { name, whenToChange, isExperimental } of allSettings) {
    if (vivariumOnly.includes(name)) assert.match(whenToChange ?? "", /^[A-Z].*\.$/, name);
    else assert.deepEqual([whenToChange, isExperimental], [undefined, undefined], name);
  }
});

for (const [name, mark] of [
  ["ioThreads", "experimental)"],
  ["otlp.endpoint", "experimental)"],
  ["otlp.interval", "experimental)"],
  ["otlp.traces", "experimental)"],
  ["otlp.sampleRate", "experimental)"],
  ["snapLogRatio", "experimental)"],
  ["announceMultiRead", "experimental)"],
  ["maxEpochJump", "experimental)"],
  ["syncMinBytesPerSecond", "experimental)"],
  ["syncThrottleLimitMs", "experimental)"],
  ["repair.maxAttempts", "experimental)"],
  ["archive.renewal", "experimental)"],
  ["extensionsEnabled", "Keeper's operations are experimental"],
  ["failureDetector.connections", "parameters are experimental"],
  ["failureDetector.sessions", "parameters are experimental"],
] as const) {
  test(`the help and the reference say what is experimental about ${name}`, () => {
    const helpEntries = settingsHelp().split(/\n {2}(?=\S)/);
    const referenceRows = configurationPage().split("\n");
    assert.ok(helpEntries.find((entry) => entry.startsWith(`${name} `))?.includes(mark));
    assert.ok(referenceRows.find((row) => row.startsWith(`| \`${name}\``))?.includes(mark));
  });
}

test("the settings that docs/reference/versioning.md lists as experimental are marked so", () => {
  const page = readFileSync(new URL("../../../../docs/reference/versioning.md", import.meta.url), "utf8");
  const tableRows = page.split("\n").filter((line) => line.startsWith("|"));
  const listed = allSettings.filter(({ name }) => tableRows.some((row) => row.includes(`\`${name}\``)));
  assert.ok(listed.some(({ name }) => name === "announceMultiRead"));
  for (const { name, isExperimental } of listed) assert.ok(isExperimental, name);
});

test("the 20 most useful settings exist, and are supported and stable", () => {
  assert.equal(new Set(mostUsefulSettings.map(([name]) => name)).size, 20);
  for (const [name] of mostUsefulSettings) {
    const lookup = findSetting(name);
    const isStable = lookup.as === "setting" && lookup.setting.status === "supported" && !lookup.setting.isExperimental;
    assert.ok(isStable || lookup.as === "pattern", name);
  }
});

test("every default parses without a warning", () => {
  for (const setting of allSettings) {
    const text = setting.default;
    if (text === undefined) continue;
    const parsed = setting.kind.parse(text);
    assert.ok("value" in parsed && parsed.note === undefined, `${setting.name}=${text}`);
  }
});

test("every setting is described in complete sentences", () => {
  for (const { name, doc, status, feature } of allSettings) {
    assert.match(doc, /^[A-Z].*\.$/s, name);
    assert.equal(status === "unimplemented", feature !== undefined, name);
  }
});

test("a setting is found with and without the zookeeper. prefix, and by its aliases", () => {
  for (const name of ["snapCount", "zookeeper.snapCount", "zookeeper.jute.maxbuffer", "observer.syncEnabled"]) {
    assert.equal(findSetting(name).as, "setting", name);
  }
  const patterns: readonly [string, string, string][] = [
    ["server.3", "server.N", "3"],
    ["server.x", "server.N", "x"],
    ["weight.1", "weight.N", "1"],
    ["group.2", "group.N", "2"],
    ["authProvider.sasl", "authProvider.X", "sasl"],
    ["zookeeper.authProvider.1", "authProvider.X", "1"],
    ["superUser", "superUser.X", ""],
    ["superUser.2", "superUser.X", "2"],
    ["metricsProvider.other", "metricsProvider.X", "other"],
  ];
  for (const [key, name, part] of patterns) assert.deepEqual(findSetting(key), { as: "pattern", name, part }, key);
  assert.deepEqual(findSetting("throttledOpWaitTime"), { as: "label", instead: "throttled_op_wait_time" });
  assert.deepEqual(findSetting("maxClientCnxn"), { as: "unknown", nearest: "maxClientCnxns" });
  assert.deepEqual(findSetting("completely.different.thing"), { as: "unknown", nearest: undefined });
});

test("docs/reference/configuration.md is current (else run: node scripts/docs/configuration-page.ts)", () => {
  const page = readFileSync(new URL("../../../../docs/reference/configuration.md", import.meta.url), "utf8");
  assert.equal(page, configurationPage());
});

test("--help-settings lists every supported setting", () => {
  const help = settingsHelp();
  for (const { name, doc, status } of allSettings) {
    if (status === "supported") assert.ok(help.includes(`  ${name}  (`) && help.includes(doc), name);
  }
});
