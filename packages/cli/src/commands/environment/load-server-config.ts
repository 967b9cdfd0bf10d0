import { existsSync } from "node:fs";
import {
  ConfigError,
  checkConfluentVariables,
  checkImageVariables,
  type Override,
  type ParsedConfig,
  type SystemProperty,
} from "@vivarium/server/internal/config";
import { loadConfig } from "@vivarium/server/internal/startup";
import { evaluateEnvironmentFiles } from "./environment-files.ts";
import { KRB5_PROPERTY, kerberosVariablesOf, systemPropertiesIn } from "./jvm-flags.ts";

export interface LoadedServerConfig extends ParsedConfig {
  /** From the environment and the environment files, in rising precedence. */
  readonly systemProperties: readonly SystemProperty[];
  readonly environmentFiles: readonly string[];
  /** Variables that the server's process must set before it loads the system's Kerberos library. */
  readonly kerberosVariables: Readonly<Record<string, string>>;
}

/**
 * Reads zoo.cfg together with the JVM option variables (such as JVMFLAGS), zookeeper-env.sh and java.env. Executes
 * those two scripts.
 *
 * @throws ConfigError if the configuration is invalid, or has a security setting that cannot be honoured
 */
export async function loadServerConfig(options: {
  readonly file: string | undefined;
  readonly overrides?: readonly Override[];
  /** For a tool that only works on a server's files. The variables of other images then cannot stop it. */
  readonly ignoresImageVariables?: boolean;
}): Promise<LoadedServerConfig> {
  const { file, overrides = [], ignoresImageVariables = false } = options;
  const { environment, files, warnings: scriptWarnings } = evaluateEnvironmentFiles(file, process.env);
  const systemProperties = systemPropertiesIn(environment);
  const parsed = await loadConfig({
    file,
    overrides: overrides.filter(({ name }) => name !== KRB5_PROPERTY),
    systemProperties,
  });
  const warnings = [...scriptWarnings, ...parsed.warnings];
  const appliedProperties = [...systemProperties, ...overrides].map(({ name }) => name);
  const [problem, ...others] = [
    ...checkImageVariables(environment, parsed.config),
    ...checkConfluentVariables({ environment, config: parsed.config, appliedProperties, exists: existsSync }),
  ];
  if (problem !== undefined && !ignoresImageVariables) throw new ConfigError([problem, ...others], warnings);

  const kerberosVariables = kerberosVariablesOf(environment, [...systemProperties, ...overrides]);
  return { config: parsed.config, warnings, systemProperties, environmentFiles: files, kerberosVariables };
}
