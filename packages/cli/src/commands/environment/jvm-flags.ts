// Reads Java system properties from the variables and command lines that configure Apache ZooKeeper's JVM.

import { ConfigError, type Override, type SystemProperty } from "@vivarium/server/internal/config";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Splits a variable as zkServer.sh does: at white space, with quotes treated as ordinary characters. */
const splitLikeShell = (text: string): string[] => text.match(/[^ \t\n]+/g) ?? [];

/** Splits a variable as the JVM does: quotes are removed, and white space between them is kept. */
const splitLikeJvm = (text: string): string[] =>
  // regex-exception: the operator sets the variable.
  (text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((token) => token.replace(/"([^"]*)"|'([^']*)'/g, "$1$2"));

/** The environment variables that hold JVM options, and how each is split. Later ones override earlier ones. */
const VARIABLES = {
  JAVA_TOOL_OPTIONS: splitLikeJvm,
  JDK_JAVA_OPTIONS: splitLikeJvm,
  CLIENT_JVMFLAGS: splitLikeShell,
  SERVER_JVMFLAGS: splitLikeShell,
  JVMFLAGS: splitLikeShell,
  _JAVA_OPTIONS: splitLikeJvm,
} as const;

/** The variables that Apache's scripts do not pass to each program. */
const NOT_PASSED = { server: "CLIENT_JVMFLAGS", zkCli: "SERVER_JVMFLAGS", status: undefined } as const;

/**
 * Returns the system properties that Apache's server, zkCli.sh or `zkServer.sh status` would get from an environment, in rising precedence.
 *
 * @throws ConfigError if a variable names a file with further options, which could hold security settings
 */
export function systemPropertiesIn(
  environment: Environment,
  program: keyof typeof NOT_PASSED = "server",
): SystemProperty[] {
  return Object.entries(VARIABLES).flatMap(([variable, split]) => {
    if (variable === NOT_PASSED[program]) return [];
    const flags = split(environment[variable] ?? "");
    const optionsFile = flags.find((flag) => /^(?:@|-XX:VMOptionsFile=)/.test(flag));
    if (optionsFile === undefined) return systemPropertiesOf(flags, variable);
    const message = `${optionsFile} names a file with Java options, which Vivarium does not read`;
    const hint = `Replace it with the -D options from that file in ${variable}.`;
    throw new ConfigError([{ file: undefined, line: undefined, key: variable, message, hint }]);
  });
}

/** Returns the `-D` options among the arguments of a JVM. `source` describes where they were found. */
export function systemPropertiesOf(flags: readonly string[], source: string): SystemProperty[] {
  return flags.flatMap((flag) => {
    const [, name, value = ""] = /^-D([^=]+)(?:=(.*))?$/s.exec(flag) ?? [];
    return name === undefined ? [] : [{ name, value, source }];
  });
}

export const KRB5_PROPERTY = "java.security.krb5.conf";

/** Returns the variables that the system's Kerberos library needs in order to follow Java's configuration. */
export function kerberosVariablesOf(environment: Environment, properties: readonly Override[]): Record<string, string> {
  const kerberosVariables: Record<string, string> = {};
  for (const [name, value = ""] of Object.entries(environment)) {
    if (name.startsWith("KRB5")) kerberosVariables[name] = value;
  }
  for (const { name, value } of properties) {
    if (name === KRB5_PROPERTY) kerberosVariables["KRB5_CONFIG"] = value;
  }
  return kerberosVariables;
}
