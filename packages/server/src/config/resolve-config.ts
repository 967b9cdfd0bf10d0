// Rules that involve several settings: dependent defaults, conflicting values, and settings that a standalone server
// cannot honour. See Apache's QuorumPeerConfig.parseProperties.

import { nearestName } from "@vivarium/core/base";
import type { VersionedMembership } from "@vivarium/core/protocol";
import { checkTls } from "./check-tls.ts";
import { checkTokens } from "./check-tokens.ts";
import { type ConfigInput, locationOf, refuseSetting, reportMissing } from "./config-input.ts";
import { checkDisabledFeatures, isAdminEnabled } from "./feature-switches.ts";
import { allowedWords, fourLetterWords } from "./four-letter-words.ts";
import { checkMetricsPorts, metricsPortsOf, metricsTlsOf } from "./metrics-ports.ts";
import { readRateRules } from "./rate-rules.ts";
import { reloadableJaas } from "./reload-jaas.ts";
import { resolveClientPorts } from "./resolve-client-ports.ts";
import {
  checkMembership,
  checkOwnId,
  isDistributed,
  readJoiner,
  readMembership,
  readNextMembership,
} from "./resolve-membership.ts";
import { readJaasFile, resolveClientLogin, resolveQuorumLogin } from "./resolve-sasl.ts";
import type { ServerConfig } from "./server-config.ts";

/** Resolves dependent defaults, and appends any conflicts to `errors` and `warnings`. */
export function resolveConfig(written: ConfigInput): ServerConfig {
  const { file, values, given } = written;
  const membership = readMembership(written);
  if (membership !== undefined) checkMembership(membership, written);
  const distributed = membership !== undefined && isDistributed(membership, values.standaloneEnabled);
  const joiner = distributed ? readJoiner(membership, written) : undefined;
  const id = distributed ? checkOwnId(joiner === undefined ? membership.members : [joiner], written) : undefined;
  if (membership !== undefined && !distributed) checkStandaloneDoesNotJoin(written);
  const dataDir = values.dataDir ?? "";
  if (dataDir === "" && !given.has("dataDir"))
    reportMissing(written, { key: "dataDir", example: "dataDir=/var/lib/zookeeper" });
  const { ports, input } = resolveClientPorts(membership, joiner, written);
  const sections = readJaasFile(input);
  const clientLogin = resolveClientLogin(sections, input);
  const hasSaslScheme = clientLogin !== undefined || namesProvider(input, "SASL");
  checkAccess(input, clientLogin !== undefined);
  checkTls(input);
  checkMetricsPorts(input);
  checkTokens(input);
  checkAuditLogger(input);
  warnAboutRisks(input);
  checkDisabledFeatures(input, { isDistributed: distributed });
  const adminEnabled = isAdminEnabled(input);
  const isMonitored = adminEnabled || values.metricsProvider === "prometheus" || values.otlpEndpoint !== undefined;
  return {
    ...values,
    ...resolveSessionTimeouts(input),
    ...ports,
    ...resolveFourLetterWords(input),
    file,
    dataDir,
    dataLogDir: values.dataLogDir ?? dataDir,
    rateRules: readRateRules(input),
    // A server opens no connection with these settings, and may not be allowed to read the key store of its tools.
    clientTls: { ...values.clientTls, clientKeyStore: undefined },
    adminEnabled,
    // Apache's JettyAdminServer reads neither of these stores.
    adminTls: { ...values.peerTls, clientKeyStore: undefined, serverTrustStore: undefined },
    metricsPorts: metricsPortsOf(input),
    metricsTls: metricsTlsOf(input),
    isMonitored,
    namespaceMetricsEnabled: values.namespaceMetricsEnabled ?? isMonitored,
    x509AuthEnabled: hasX509(input),
    authProviders: readAuthProviders(input),
    clientLogin,
    quorumLogin: resolveQuorumLogin(sections, input),
    jaas: reloadableJaas(input),
    hasSaslScheme,
    hasKeyScheme: namesProvider(input, "Key"),
    hasEnsembleScheme: values.ensembleNames !== undefined || namesProvider(input, "Ensemble"),
    saslSuperUsers: new Set(input.patterned.filter(isSuperUser).map(({ given }) => given.value)),
    membership: membership ?? EMPTY_MEMBERSHIP,
    nextMembership: readNextMembership(input),
    joiner,
    id,
    isDistributed: distributed,
    given: new Map([...given].map(([name, { value }]) => [name, value])),
  };
}

/** A placeholder for invalid server lines. The configuration is rejected in that case. */
const EMPTY_MEMBERSHIP: VersionedMembership = { members: [], groups: new Map(), weights: new Map(), version: 0 };

/** Returns `derived` if the value is -1. */
function orElse(value: number, derived: number): number {
  return value === -1 ? derived : value;
}

/**
 * Rejects `joinExistingCluster` on a standalone server, which would start the new, empty cluster that the setting is
 * meant to prevent.
 */
function checkStandaloneDoesNotJoin({ values, given, errors }: ConfigInput): void {
  const value = given.get("joinExistingCluster");
  if (!values.joinExistingCluster || value === undefined) return;
  const hint = "Add a server.N line for each member of the cluster and for this server, or remove the setting.";
  errors.push({
    ...locationOf(value),
    message: "is set, but this server is standalone and has no cluster to join",
    hint,
  });
}

function resolveSessionTimeouts({
  values,
  given,
  errors,
}: ConfigInput): Pick<ServerConfig, "minSessionTimeoutMs" | "maxSessionTimeoutMs"> {
  const minSessionTimeoutMs = orElse(values.minSessionTimeoutMs, values.tickTimeMs * 2);
  const maxSessionTimeoutMs = orElse(values.maxSessionTimeoutMs, values.tickTimeMs * 20);
  const culprit = given.get("minSessionTimeout") ?? given.get("maxSessionTimeout") ?? given.get("tickTime");
  if (minSessionTimeoutMs > maxSessionTimeoutMs && culprit !== undefined) {
    const message = `the minimum session timeout, ${minSessionTimeoutMs} ms, exceeds the maximum, ${maxSessionTimeoutMs} ms`;
    const hint = "Lower minSessionTimeout or raise maxSessionTimeout (the defaults are 2 and 20 times tickTime).";
    errors.push({ ...locationOf(culprit), message, hint });
  }
  return { minSessionTimeoutMs, maxSessionTimeoutMs };
}

function resolveFourLetterWords({ values, given, warnings }: ConfigInput): Pick<ServerConfig, "fourLetterWords"> {
  const line = given.get("4lw.commands.whitelist");
  for (const word of values.fourLetterWords) {
    if (line === undefined || word === "*" || fourLetterWords.includes(word)) continue;
    const nearest = nearestName(word, fourLetterWords);
    const hint =
      nearest === undefined ? `The four-letter words are ${fourLetterWords.join(", ")}.` : `Did you mean ${nearest}?`;
    warnings.push({ ...locationOf(line), message: `"${word}" is not a four-letter word`, hint, isSameOnApache: true });
  }
  return {
    fourLetterWords: allowedWords({ whitelist: values.fourLetterWords, readOnlyMode: values.readOnlyModeEnabled }),
  };
}

const javaClass = /^(?:[a-z_][A-Za-z0-9_]*\.)+[A-Z][A-Za-z0-9_$]*$/;
const apacheProviders = "org.apache.zookeeper.server.auth.";

const isSuperUser = ({ name }: ConfigInput["patterned"][number]): boolean => name === "superUser.X";

/** Whether the configuration names the class of one of Apache's providers, which are built into Vivarium. */
function namesProvider({ patterned }: ConfigInput, scheme: string): boolean {
  return patterned.some(({ given }) => given.value === `${apacheProviders}${scheme}AuthenticationProvider`);
}

/** As in Apache, the x509 scheme is enabled if clients can use TLS or its provider class is configured. */
function hasX509(input: ConfigInput): boolean {
  const { clientPortUnification, gatewayHttps } = input.values;
  return input.given.has("secureClientPort") || gatewayHttps || clientPortUnification || namesProvider(input, "X509");
}

const builtIn = ["Digest", "IP", "SASL", "X509", "Ensemble", "Key"].map(
  (scheme) => `${apacheProviders}${scheme}AuthenticationProvider`,
);

/** Whether this entry names a third-party provider module. */
export function isPlugIn({ name, given: { value } }: ConfigInput["patterned"][number]): boolean {
  return name === "authProvider.X" && !builtIn.includes(value) && !javaClass.test(value);
}

function readAuthProviders({ patterned, errors, warnings }: ConfigInput): ServerConfig["authProviders"] {
  const providers: { key: string; module: string }[] = [];
  for (const { name, part, given } of patterned) {
    if (name === "metricsProvider.X" && !part.startsWith("ssl.")) {
      const message = "belongs to custom metrics providers, which only Java can load; it has no effect";
      warnings.push({ ...locationOf(given), message, hint: "" });
    }
    if (name !== "authProvider.X") continue;
    const { value } = given;
    if (builtIn.includes(value)) continue;
    if (value === "" || javaClass.test(value)) {
      const message = `"${value}" is not the name of an npm module; this scheme is not available`;
      const hint = value.startsWith(apacheProviders)
        ? "Apache's digest, ip, sasl and x509 schemes are built in."
        : "Write the name of a module that provides the scheme, or remove the line.";
      // A Java class is an error, not a warning: on Apache it may replace a built-in scheme with a stricter one.
      (value === "" ? warnings : errors).push({ ...locationOf(given), message, hint });
      continue;
    }
    providers.push({ key: part, module: value });
  }
  return providers.sort((left, right) => (left.key < right.key ? -1 : 1));
}

const JAAS_FILE_HINT =
  "Write java.security.auth.login.config=/etc/zookeeper/jaas.conf, and list the users in that file's Server section.";

// A server that is configured to require authentication must not start unless it can enforce that.
function checkAccess(input: ConfigInput, hasSasl: boolean): void {
  const { values, given, patterned, errors } = input;
  const sasl = given.get("sessionRequireClientSASLAuth");
  if (values.saslRequired && sasl !== undefined) {
    if (hasSasl || errors.length > 0) return;
    const message = "SASL is required, but no JAAS file defines any users";
    errors.push({ ...locationOf(sasl), message, hint: JAAS_FILE_HINT });
    return;
  }
  const enforced = given.get("enforce.auth.enabled");
  if (!values.enforceAuthEnabled || enforced === undefined) return;
  const schemes = given.get("enforce.auth.schemes");
  if (schemes === undefined || values.enforceAuthSchemes.length === 0) {
    const hint = "Write enforce.auth.schemes=sasl, for example.";
    errors.push({ ...locationOf(schemes ?? enforced), message: "enforce.auth.schemes names no scheme", hint });
    return;
  }
  if (hasSasl) return;
  // A plug-in adds a scheme whose name is not known until the plug-in is loaded.
  if (patterned.some(isPlugIn)) return;
  const available = [
    ...(values.digestAuthEnabled ? ["digest"] : []),
    "ip",
    ...(hasX509(input) ? ["x509"] : []),
    ...(values.tokens.keys === undefined ? [] : ["token"]),
    ...(namesProvider(input, "Key") ? ["key"] : []),
  ];
  for (const scheme of values.enforceAuthSchemes) {
    if (available.includes(scheme)) continue;
    if (scheme === "sasl") {
      const message = "SASL is required, but no JAAS file defines any users";
      errors.push({ ...locationOf(schemes), message, hint: JAAS_FILE_HINT });
      continue;
    }
    const message = `the scheme "${scheme}" is not available`;
    errors.push({ ...locationOf(schemes), message, hint: `Write one of: ${available.join(", ")}.` });
  }
}

/** Refuses a custom audit logger, because the system that it feeds would silently get no events. */
function checkAuditLogger(input: ConfigInput): void {
  const className = input.given.get("audit.impl.class")?.value ?? "";
  if (!input.values.auditEnabled || /^(?:org\.apache\.zookeeper\.audit\.\w+)?$/.test(className)) return;
  const hint = "Remove it, and collect the events from audit.file.";
  refuseSetting(input, "audit.impl.class", "a Java class, which this server cannot run", hint);
}

function warnAboutRisks({ values, given, warnings }: ConfigInput): void {
  const warn = (name: string, message: string, { isSameOnApache = true } = {}): void => {
    const value = given.get(name);
    if (value !== undefined) warnings.push({ ...locationOf(value), message, hint: "", isSameOnApache });
  };
  if (!values.forceSync)
    warn("forceSync", "writes are acknowledged before they are on disk; a power failure can lose them");
  if (values.enforceAuthEnabled && values.enforceAuthSchemes.some((scheme) => ["digest", "ip"].includes(scheme))) {
    warn(
      "enforce.auth.schemes",
      "does not restrict access: every client has an ip identity and can choose any digest identity",
    );
  }
  if (values.skipAcl) warn("skipACL", "no ACL is checked; every client that can connect has full access");
  if (values.adminTrustsRootAcl)
    warn("admin.trustRootAcl", "until the ACL of / is restricted, any caller of the admin port can read all data");
  if (!values.closeSessionTxnEnabled) {
    const message = "has no effect; the transaction that closes a session always lists its ephemerals";
    warn("closeSessionTxn.enabled", message, { isSameOnApache: false });
  }
  if (values.snapshotTrustEmpty)
    warn("snapshot.trust.empty", "a missing snapshot is not detected; set it back to false after the upgrade");
}
