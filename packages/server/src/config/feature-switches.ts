// Settings that take effect only while another setting enables their feature. None of them is ignored silently.

import { type ConfigInput, locationOf } from "./config-input.ts";
import { findSetting } from "./settings.ts";

/** The settings of the admin port itself. Apache ZooKeeper 3.9 opens that port by default, so its users omit the switch. */
const ADMIN_PORT_SETTINGS = [
  "serverPort",
  "serverAddress",
  "commandURL",
  "idleTimeout",
  "forceHttps",
  "portUnification",
  "needClientAuth",
].map((name) => `admin.${name}`);

export function isAdminEnabled({ values, given, warnings }: ConfigInput): boolean {
  if (values.adminEnabled !== undefined) return values.adminEnabled;
  const enabledBy = ADMIN_PORT_SETTINGS.map((name) => given.get(name)).find((value) => value !== undefined);
  if (enabledBy === undefined) return false;
  // The admin port opens first, so it would take the port from a service that was enabled explicitly.
  const { adminPort, clientPort, secureClientPort, gatewayPort, metricsProvider, metricsPort } = values;
  const otherPorts = [clientPort, secureClientPort, gatewayPort, metricsProvider === "prometheus" && metricsPort];
  if (adminPort === 0 || !otherPorts.includes(adminPort)) return true;
  warnings.push({
    ...locationOf(enabledBy),
    message: `does not enable the admin server, because this server uses port ${adminPort} for another purpose`,
    hint: "Choose another admin.serverPort, or write admin.enableServer=false.",
  });
  return false;
}

interface Feature {
  readonly settings: RegExp;
  /** The settings that enable the feature, the usual one first. If one is set to a value that disables it, that is deliberate. */
  readonly switches: readonly [string, ...string[]];
  /** An example value of the first switch. */
  readonly example: string;
}

const feature = (settings: RegExp, example: string, ...switches: Feature["switches"]): Feature => ({
  settings,
  switches,
  example,
});

/** The only feature here that Apache ZooKeeper 3.9 enables by default. */
const ADMIN_SERVER = feature(
  /^admin\.|^IPAuthenticationProvider\./,
  "true",
  "admin.enableServer",
  ...ADMIN_PORT_SETTINGS,
);

const FEATURES: readonly Feature[] = [
  ADMIN_SERVER,
  feature(
    /^metricsProvider\./,
    "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    "metricsProvider.className",
  ),
  feature(
    /^ssl\.(?!quorum\.)|^client\.certReload$/,
    "2281",
    "secureClientPort",
    "client.portUnification",
    "gateway.https",
  ),
  feature(
    /^ssl\.quorum\.|^sslQuorumReloadCertFiles$/,
    "true",
    "sslQuorum",
    "portUnification",
    "admin.forceHttps",
    "admin.portUnification",
  ),
  feature(/^ssl\.crl\./, "true", "ssl.crl"),
  feature(/^ssl\.ocsp\./, "true", "ssl.ocsp"),
  feature(/^ssl\.quorum\.crl\./, "true", "ssl.quorum.crl"),
  feature(/^ssl\.quorum\.ocsp\./, "true", "ssl.quorum.ocsp"),
  feature(/^quorum\.auth\..*(?:saslLoginContext|servicePrincipal)$/, "true", "quorum.auth.enableSasl"),
  feature(/^enforce\.auth\.schemes$/, "true", "enforce.auth.enabled", "sessionRequireClientSASLAuth"),
  feature(/^audit\./, "true", "audit.enable"),
  feature(/^autopurge\.snapRetainCount$/, "1", "autopurge.purgeInterval"),
  feature(/^localSessionsUpgradingEnabled$/, "true", "localSessionsEnabled"),
  feature(/^emulate353TTLNodes$/, "true", "extendedTypesEnabled"),
  feature(/^jvm\.pause\./, "true", "jvm.pause.monitor"),
  feature(/^archive\./, "/var/backups/zookeeper", "archive.folder"),
  feature(/^otlp\./, "http://127.0.0.1:4318", "otlp.endpoint"),
];

/** Warns once per feature that has settings while its switch is missing. */
export function warnAboutDisabledFeatures(input: ConfigInput): void {
  const { given, warnings } = input;
  for (const candidate of FEATURES) {
    const { settings, switches, example } = candidate;
    if (switches.some((name) => given.has(name))) continue;
    const affected = [...given].filter(([name, { value }]) => settings.test(name) && requestsChange(name, value));
    const [first, ...others] = affected.map(([, value]) => value);
    if (first === undefined) continue;
    const likewise = others.length === 0 ? "" : `, and neither does ${others.map(({ key }) => key).join(" or ")}`;
    warnings.push({
      ...locationOf(first),
      message: `has no effect without ${switches[0]}${likewise}`,
      hint: `Write ${switches[0]}=${example}, or remove the unused settings.`,
      isSameOnApache: candidate !== ADMIN_SERVER,
    });
  }
}

/** Whether a value would change something if its feature were enabled. Generated files often repeat the defaults. */
function requestsChange(name: string, value: string): boolean {
  const lookup = findSetting(name);
  return lookup.as === "setting" && lookup.setting.status === "supported" && value !== lookup.setting.default;
}
