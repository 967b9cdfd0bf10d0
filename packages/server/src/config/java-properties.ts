// Rules for Java system properties (`-Dname=value`), so that a configuration that is secure on Apache ZooKeeper is never
// less secure here: each security property is either honoured, or an error.

import type { ConfigProblem } from "./config-error.ts";
import { type ConfigInput, locationOf, type NamedValue, type RawValue } from "./config-input.ts";
import { findSetting } from "./settings.ts";

const PREFIX = "zookeeper.";

/** Properties of Apache's start scripts, logging and client. They are common in JVMFLAGS, and no server reads them. */
const NOT_FOR_THE_SERVER =
  /^zookeeper\.(?:log\.|root\.logger|console\.|tracelog\.|auditlog\.|client\.secure$|clientCnxnSocket$|sasl\.client|server\.(?:principal|realm)$|request\.timeout$)/;

const SECURITY_WORDS =
  /ssl|tls|https|auth|sasl|acl|secur|super|kerberos|fips|token\.|audit|^admin\.|4lw|portUnification|PortAddress|reconfig/i;

/** Whether a setting, named with or without `zookeeper.`, affects authentication, authorization, encryption or auditing. */
export function isSecuritySetting(name: string): boolean {
  return SECURITY_WORDS.test(plainName(name));
}

const plainName = (name: string): string => (name.startsWith(PREFIX) ? name.slice(PREFIX.length) : name);

/** Whether a system property is addressed to the ZooKeeper server, and not to the JVM or a library. */
export function isServerProperty(name: string): boolean {
  if (name.startsWith(PREFIX)) return !NOT_FOR_THE_SERVER.test(name);
  return formOf(name) === "unprefixed";
}

function formOf(name: string): string | undefined {
  const lookup = findSetting(name);
  return lookup.as === "setting" ? lookup.setting.form : undefined;
}

/**
 * zoo.cfg keys that open a port or choose a data directory. Apache ignores them as system properties, so they must not
 * take effect here either.
 */
const PORTS_AND_DIRECTORIES = /^zookeeper\.(?:clientPort|observerMasterPort|quorumListenOnAllIPs|dataLogDir)$/;

/** Values that turn a security check off. */
const INSECURE_VALUES: readonly (readonly [name: RegExp, value: RegExp])[] = [
  [/^skipACL$/, /^yes$/],
  [/^allowSaslFailedClients$|portUnification$|\.usexforwardedfor$/, /^true$/i],
  [/^ssl\.(?:quorum\.)?clientAuth$/, /^(?:none|want)$/i],
  [/^ssl\.(?:quorum\.)?(?:clientH|h)ostnameVerification$/, /^(?!true$)/i],
];

/**
 * Merges zoo.cfg with the system properties, in order of increasing precedence.
 *
 * Apache copies each key of zoo.cfg over the property `zookeeper.<key>`, so the file wins. It ignores keys in the file
 * that already have the prefix, and unprefixed properties such as `jute.maxbuffer`. Those apply here, with the lowest
 * precedence.
 */
export function mergeSystemProperties(input: {
  readonly inFile: readonly NamedValue[];
  readonly systemProperties: readonly NamedValue[];
  readonly errors: ConfigProblem[];
}): NamedValue[] {
  const { inFile, systemProperties, errors } = input;
  const isIgnoredByApache = ({ name }: NamedValue) => name.startsWith(PREFIX) || formOf(name) === "unprefixed";
  const plainKeys = inFile.filter((entry) => !isIgnoredByApache(entry));
  const isInFile = (name: string) => plainKeys.some((entry) => entry.name === plainName(name));
  for (const { name, value } of inFile) {
    const plain = plainName(name);
    if (plain === name || isInFile(name)) continue;
    if (!INSECURE_VALUES.some(([setting, relaxed]) => setting.test(plain) && relaxed.test(value.value))) continue;
    const message = `Apache ZooKeeper ignores this line because of the prefix "${PREFIX}", and here it would turn off a security check`;
    errors.push({
      ...locationOf(value),
      message,
      hint: `Remove the line, or write ${plain}=${value.value} to apply it.`,
    });
  }
  const forServer = systemProperties.filter(({ name }) => isServerProperty(name));
  for (const { name, value } of forServer) {
    if (formOf(name) !== "zoo.cfg" || isInFile(name)) continue;
    if (!isSecuritySetting(name) && !PORTS_AND_DIRECTORIES.test(name)) continue;
    const message = "this setting is not a system property, so Apache ZooKeeper ignores it here";
    errors.push({ ...locationOf(value), message, hint: `Remove it, or move it to zoo.cfg as ${plainName(name)}.` });
  }
  return [...inFile.filter(isIgnoredByApache), ...forServer, ...plainKeys];
}

/** A property of the JDK that restricts TLS on Apache, and the settings that do the same here. */
interface TlsProperty {
  readonly name: RegExp;
  /** Without `ssl.` or `ssl.quorum.`. One of them must be set. Empty if there is no equivalent. */
  readonly replacements: readonly string[];
}

const TLS_PROPERTIES: readonly TlsProperty[] = [
  { name: /^javax\.net\.ssl\.trustStore$/, replacements: ["trustStore.location"] },
  { name: /^com\.sun\.net\.ssl\.checkRevocation$|^com\.sun\.security\.enableCRLDP$/, replacements: ["crl", "ocsp"] },
  { name: /^ocsp\.enable$/, replacements: ["ocsp"] },
  { name: /^jdk\.tls\.(?:server|client)\.protocols$/, replacements: ["enabledProtocols"] },
  { name: /^jdk\.tls\.(?:server|client)\.cipherSuites$/, replacements: ["ciphersuites"] },
  { name: /^jdk\.(?:tls|certpath)\.disabledAlgorithms$|^java\.security\.properties$/, replacements: [] },
  { name: /^jdk\.tls\.(?:namedGroups|(?:server|client)\.SignatureSchemes)$/, replacements: [] },
];

const KERBEROS_PROPERTY = /^java\.security\.krb5\.(?:realm|kdc)$/;

/** Whether a property of the JDK itself affects the security of Apache's server. */
export function isJdkSecurityProperty(name: string): boolean {
  return (
    name === "java.security.krb5.conf" ||
    KERBEROS_PROPERTY.test(name) ||
    TLS_PROPERTIES.some((property) => property.name.test(name))
  );
}

/** Refuses the security properties of the JDK that would apply on Apache and have no effect here. */
export function checkJdkProperties(properties: readonly NamedValue[], input: ConfigInput): void {
  const { values, given, errors, jaas } = input;
  const servesTls = values.secureClientPort !== undefined || values.clientPortUnification;
  const usesPeerTls =
    values.sslQuorum || values.portUnification || values.adminForceHttps || values.adminPortUnification;
  const prefixes = [...(servesTls ? ["ssl."] : []), ...(usesPeerTls ? ["ssl.quorum."] : [])];
  const isOn = (value: RawValue | undefined) => value !== undefined && !/^(?:false)?$/i.test(value.value);
  for (const [name, value] of new Map(properties.map(({ name, value }) => [name, value]))) {
    if (!isOn(value)) continue;
    const refuse = (hint: string) =>
      errors.push({ ...locationOf(value), message: "a security property of Java that this server cannot apply", hint });
    if (KERBEROS_PROPERTY.test(name) && jaas !== undefined) {
      refuse("Set default_realm and kdc in krb5.conf, and remove the property.");
    }
    const replacements = TLS_PROPERTIES.find((property) => property.name.test(name))?.replacements;
    if (replacements === undefined) continue;
    const prefix = prefixes.find(
      (candidate) => !replacements.some((setting) => isOn(given.get(`${candidate}${setting}`))),
    );
    if (prefix === undefined) continue;
    refuse(
      replacements.length === 0
        ? `Restrict TLS with ${prefix}enabledProtocols and ${prefix}ciphersuites, and remove the property.`
        : `Set ${replacements.map((setting) => `${prefix}${setting}`).join(" or ")}.`,
    );
  }
}
