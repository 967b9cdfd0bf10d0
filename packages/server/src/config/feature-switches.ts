// Settings that take effect only while another setting enables their feature. None of them is ignored silently, and
// those that ask for a protection stop the start.

import { type ConfigInput, locationOf } from "./config-input.ts";
import { metricsPortsOf } from "./metrics-ports.ts";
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

export function isAdminEnabled(input: ConfigInput): boolean {
  const { values, given, warnings } = input;
  if (values.adminEnabled !== undefined) return values.adminEnabled;
  const enabledBy = ADMIN_PORT_SETTINGS.map((name) => given.get(name)).find((value) => value !== undefined);
  if (enabledBy === undefined) return false;
  // The admin port opens first, so it would take the port from a service that was enabled explicitly.
  const { adminPort, clientPort, secureClientPort, gatewayPort } = values;
  const otherPorts = [clientPort, secureClientPort, gatewayPort, ...Object.values(metricsPortsOf(input))];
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
  /** The settings that ask for the feature as a protection, whose absence no client or server would notice. */
  readonly protection?: RegExp;
  /** Whether it protects the ports between servers, which a standalone server does not open. */
  readonly isForQuorum?: boolean;
}

const feature = (settings: RegExp, example: string, ...switches: Feature["switches"]): Feature => ({
  settings,
  switches,
  example,
});

const protection = (settings: RegExp, ...switches: Feature["switches"]): Feature => ({
  ...feature(settings, "true", ...switches),
  protection: settings,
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
  {
    settings: /^ssl\.quorum\.|^sslQuorumReloadCertFiles$/,
    switches: ["sslQuorum", "portUnification", "admin.forceHttps", "admin.portUnification"],
    example: "true",
    protection: /Store\.location$/,
    isForQuorum: true,
  },
  protection(/^ssl\.crl\./, "ssl.crl"),
  protection(/^ssl\.ocsp\./, "ssl.ocsp"),
  protection(/^ssl\.quorum\.crl\./, "ssl.quorum.crl"),
  protection(/^ssl\.quorum\.ocsp\./, "ssl.quorum.ocsp"),
  {
    ...protection(/^quorum\.auth\..*(?:saslLoginContext|servicePrincipal|password)$/, "quorum.auth.enableSasl"),
    isForQuorum: true,
  },
  protection(/^enforce\.auth\.schemes$/, "enforce.auth.enabled", "sessionRequireClientSASLAuth"),
  feature(/^audit\./, "true", "audit.enable"),
  feature(/^autopurge\.snapRetainCount$/, "1", "autopurge.purgeInterval"),
  feature(/^localSessionsUpgradingEnabled$/, "true", "localSessionsEnabled"),
  feature(/^emulate353TTLNodes$/, "true", "extendedTypesEnabled"),
  feature(/^jvm\.pause\./, "true", "jvm.pause.monitor"),
  feature(/^archive\./, "/var/backups/zookeeper", "archive.folder"),
  feature(/^otlp\./, "http://127.0.0.1:4318", "otlp.endpoint"),
];

/** These TLS settings also apply to the JAAS file. */
const RELOAD_SETTINGS = ["client.certReload", "sslQuorumReloadCertFiles"];

/** Reports once per feature that has settings while its switch is missing: as an error if it is a protection. */
export function checkDisabledFeatures(
  input: ConfigInput,
  { isDistributed }: { readonly isDistributed: boolean },
): void {
  const { given, errors, warnings } = input;
  const isOn = (name: string) => given.get(name)?.value.toLowerCase() === "true";
  const reloadsPasswords = (name: string) => input.jaas !== undefined && RELOAD_SETTINGS.includes(name);
  for (const candidate of FEATURES) {
    const { settings, switches, example, protection, isForQuorum = false } = candidate;
    const [usual] = switches;
    const affected = [...given].filter(
      ([name, { value }]) => settings.test(name) && requestsChange(name, value) && !reloadsPasswords(name),
    );
    const [first, ...others] = affected.map(([, value]) => value);
    if (first === undefined || given.has(usual)) continue;
    const likewise = others.length === 0 ? "" : `, and neither does ${others.map(({ key }) => key).join(" or ")}`;
    const problem = { ...locationOf(first), message: `has no effect without ${usual}${likewise}` };
    const isAskedFor = affected.some(([name, { value }]) => protection?.test(name) && value !== "");
    // Only the usual switch declines a protection. For example, portUnification=false is also part of strict quorum TLS.
    if (isAskedFor && (isDistributed || !isForQuorum) && !switches.some(isOn)) {
      const rollout = isForQuorum ? " On a running ensemble, that takes three rolling restarts." : "";
      const hint = `Write ${usual}=false to run without this protection, or ${usual}=true to turn it on.${rollout}`;
      errors.push({ ...problem, hint });
    } else if (!switches.some((name) => given.has(name))) {
      const hint = `Write ${usual}=${example}, or remove the unused settings.`;
      warnings.push({ ...problem, hint, isSameOnApache: candidate !== ADMIN_SERVER });
    }
  }
}

/** Whether a value would change something if its feature were enabled. Generated files often repeat the defaults. */
function requestsChange(name: string, value: string): boolean {
  const lookup = findSetting(name);
  return lookup.as === "setting" && lookup.setting.status === "supported" && value !== lookup.setting.default;
}
