// The table of all settings. Everything said about a setting comes from here: how it is parsed, the field of ServerConfig it
// becomes, `vivarium server --help-settings`, docs/configuration.md, and the nearest name offered for a misspelt one.
//
// The rows live by area in built-*.ts (working), later-*.ts (their feature is not built yet) and unneeded.ts (accepted, no effect).

import { nearestName, redactUrl, redactUrlsIn } from "@vivarium/core/base";
import { archiveSettings } from "./built-archive.ts";
import { detectorSettings } from "./built-detectors.ts";
import { ensembleSettings } from "./built-ensemble.ts";
import { gatewaySettings } from "./built-gateway.ts";
import { connectionThrottleSettings, listenerSettings, requestSettings, timeSettings } from "./built-network.ts";
import { adminSettings, metricsSettings, otlpSettings, pauseSettings } from "./built-operations.ts";
import { quorumSaslSettings, saslSettings } from "./built-sasl.ts";
import { accessSettings, auditSettings, storageSettings, treeSettings } from "./built-state.ts";
import { certificateIdSettings, clientTlsSettings, peerTlsSettings, tlsPortSettings } from "./built-tls.ts";
import { tokenSettings } from "./built-tokens.ts";
import { trafficSettings } from "./built-traffic.ts";
import { laterEnsembleSettings } from "./later-ensemble.ts";
import type { Setting, ValuesOf } from "./setting.ts";
import { unneededSettings } from "./unneeded.ts";

/** Working settings by the area they are documented under. */
export const builtByArea = {
  "Client connections": listenerSettings,
  "Time and sessions": timeSettings,
  "Data, log and snapshots": storageSettings,
  "Continuous archiving": archiveSettings,
  "Requests and their limits": requestSettings,
  "Rates, and who asks most": trafficSettings,
  "Connection throttle": connectionThrottleSettings,
  "The tree": treeSettings,
  "The ensemble": ensembleSettings,
  "Failure detectors": detectorSettings,
  "Access and start-up": accessSettings,
  "Audit log": auditSettings,
  "Bearer tokens": tokenSettings,
  "SASL for clients": saslSettings,
  "SASL between servers": quorumSaslSettings,
  "Ports with TLS": tlsPortSettings,
  "TLS for clients": clientTlsSettings,
  "Who a client with a certificate is": certificateIdSettings,
  "TLS between servers": peerTlsSettings,
  "The admin server": adminSettings,
  "HTTP for applications": gatewaySettings,
  Metrics: { ...metricsSettings, ...otlpSettings, ...pauseSettings },
} as const;

/** Working settings by their field in ServerConfig. */
export const builtSettings = {
  ...listenerSettings,
  ...timeSettings,
  ...storageSettings,
  ...archiveSettings,
  ...requestSettings,
  ...trafficSettings,
  ...connectionThrottleSettings,
  ...treeSettings,
  ...ensembleSettings,
  ...detectorSettings,
  ...accessSettings,
  ...auditSettings,
  ...saslSettings,
  ...quorumSaslSettings,
  ...adminSettings,
  ...gatewaySettings,
  ...metricsSettings,
  ...otlpSettings,
  ...pauseSettings,
  ...tlsPortSettings,
  ...certificateIdSettings,
} as const;

/** Working settings that ServerConfig has as groups, each in one field. */
export const builtGroups = { clientTls: clientTlsSettings, peerTls: peerTlsSettings, tokens: tokenSettings } as const;

type GroupValues = { readonly [Field in keyof typeof builtGroups]: ValuesOf<(typeof builtGroups)[Field]> };

/** What each working setting reads as, before defaults that depend on other settings are filled in. */
export type BuiltValues = ValuesOf<typeof builtSettings> & GroupValues;

export const laterSettings: readonly Setting[] = laterEnsembleSettings;

export { unneededSettings };

export const allSettings: readonly Setting[] = [
  ...Object.values(builtByArea).flatMap((area) => Object.values<Setting>(area)),
  ...laterSettings,
  ...unneededSettings,
];

/** Families of keys whose last part the operator chooses. */
export const settingPatterns = [
  {
    name: "server.N",
    pattern: /^server\.(.*)$/,
    doc: "A server of the ensemble: `host:quorumPort:electionPort[:participant|observer][;[clientHost:]clientPort]`. A single line is ignored while standaloneEnabled is true.",
  },
  { name: "group.N", pattern: /^group\.(.*)$/, doc: "Servers of a group, `1:2:3`." },
  {
    name: "weight.N",
    pattern: /^weight\.(.*)$/,
    doc: "Votes of a server in its group, 1 if left out.",
  },
  {
    name: "authProvider.X",
    pattern: /^authProvider\.(.+)$/,
    doc: "A further authentication scheme: the name of an npm module (Apache: a Java class). X only orders them.",
  },
  {
    name: "superUser.X",
    pattern: /^superUser(?:\.(.+))?$/,
    doc: "A SASL user to whom no ACL applies. X only tells several apart, and may be left out.",
  },
  {
    name: "rateLimit.X",
    pattern: /^rateLimit\.([\w.-]+)$/,
    doc: "So many requests a second at this server: `500`, `500 writes below /app`, `500 reads for digest:bob`, `500 for *`. X names the rule in metrics and in the log. Vivarium's own.",
  },
  {
    name: "metricsProvider.X",
    pattern: /^metricsProvider\.(.+)$/,
    doc: "Settings of a metrics provider of your own, which only Java can load. No effect.",
  },
] as const;

export type PatternName = (typeof settingPatterns)[number]["name"];

/** Names of Apache's guides that do nothing as keys there. The working key stands beside each. */
const guideLabels: ReadonlyMap<string, string> = new Map([
  ["connectionMaxTokens", "connection_throttle_tokens"],
  ["connectionTokenFillTime", "connection_throttle_fill_time"],
  ["connectionTokenFillCount", "connection_throttle_fill_count"],
  ["connectionFreezeTime", "connection_throttle_freeze_time"],
  ["connectionDropIncrease", "connection_throttle_drop_increase"],
  ["connectionDropDecrease", "connection_throttle_drop_decrease"],
  ["connectionDecreaseRatio", "connection_throttle_decrease_ratio"],
  ["requestThrottleLimit", "request_throttle_max_requests"],
  ["requestThrottleStallTime", "request_throttle_stall_time"],
  ["requestThrottleDropStale", "request_throttle_drop_stale"],
  ["requestStaleLatencyCheck", "request_stale_latency_check"],
  ["requestStaleConnectionCheck", "request_stale_connection_check"],
  ["throttledOpWaitTime", "throttled_op_wait_time"],
  ["maxConcurrentSnapSyncs", "leader.maxConcurrentSnapSyncs"],
  ["maxConcurrentDiffSyncs", "leader.maxConcurrentDiffSyncs"],
  ["maxTimeToWaitForEpoch", "leader.maxTimeToWaitForEpoch"],
  ["advancedFlowControlEnabled", "netty.advancedFlowControl.enabled"],
  ["requireClientAuthScheme", "sessionRequireClientSASLAuth=true"],
  ["outstandingHandshake.limit", "netty.server.outstandingHandshake.limit"],
]);

const byName: ReadonlyMap<string, Setting> = new Map(
  allSettings.flatMap((setting) => [setting.name, ...(setting.also ?? [])].map((name) => [name, setting] as const)),
);

const knownNames: readonly string[] = [...byName.keys(), ...settingPatterns.map(({ name }) => name)];

/** What a key stands for. */
export type Found =
  | { readonly as: "setting"; readonly setting: Setting }
  | { readonly as: "pattern"; readonly name: PatternName; readonly part: string }
  | { readonly as: "label"; readonly instead: string }
  | { readonly as: "unknown"; readonly nearest: string | undefined };

/** Finds the row a key names, with or without the `zookeeper.` in front. */
export function findSetting(key: string): Found {
  const bare = key.startsWith("zookeeper.") ? key.slice("zookeeper.".length) : key;
  const setting = byName.get(key) ?? byName.get(bare);
  if (setting !== undefined) return { as: "setting", setting };
  for (const { name, pattern } of settingPatterns) {
    const match = pattern.exec(bare);
    if (match !== null) return { as: "pattern", name, part: match[1] ?? "" };
  }
  const instead = guideLabels.get(bare);
  if (instead !== undefined) return { as: "label", instead };
  return { as: "unknown", nearest: nearestName(bare, knownNames) };
}

/** Whether the whole value of a setting must be hidden. A setting that only a plug-in knows may hold anything. */
function isSecret(name: string): boolean {
  return /password$|superDigest$/i.test(name) || findSetting(name).as === "unknown";
}

/** The value of a setting as it may be shown or logged: `***` for a secret, and URLs without their credentials. */
export function shownValue(name: string, value: string): string {
  if (isSecret(name)) return "***";
  return /(endpoint|url|jwks)$/i.test(name) ? redactUrl(value) : redactUrlsIn(value);
}
