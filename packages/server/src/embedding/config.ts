import { overridesOf, type ServerConfig as ValidatedConfig } from "../config/index.ts";
import * as startup from "../startup/index.ts";
import type { ConfigProblem } from "./errors.ts";
import { requireKnownOptions } from "./require-known-options.ts";
import { validatedConfigs } from "./validated-configs.ts";

/**
 * Settings from zoo.cfg or zookeeper.* properties, such as `{ tickTime: 500, extendedTypesEnabled: true }`. See
 * docs/reference/configuration.md for their names.
 */
export type ServerSettings = Readonly<Record<string, string | number | boolean>>;

/** Options for {@link loadConfig}. */
export interface LoadConfigOptions {
  /** The path of zoo.cfg. Without one, the server listens on 127.0.0.1:2181 and keeps its data in ./data. */
  readonly file?: string | undefined;
  /** Settings that take precedence over the file, such as `{ clientPort: 2182 }`. */
  readonly overrides?: ServerSettings | undefined;
}

/**
 * A validated configuration. `startServer` accepts only the object that {@link loadConfig} returned, not a copy. To
 * change a setting, load the configuration with `overrides`.
 */
export interface ServerConfig {
  /** The directory of the snapshots and the myid file. */
  readonly dataDir: string;
  /** The directory of the transaction log. */
  readonly dataLogDir: string;
}

/** The result of {@link loadConfig}. */
export interface LoadedConfig {
  /** The configuration to pass to `startServer`. */
  readonly config: ServerConfig;
  /** Warnings about misspelled, ineffective or adjusted settings. The server does not log them. */
  readonly warnings: readonly ConfigProblem[];
}

/**
 * Reads and validates zoo.cfg and the files that it refers to: the dynamic configuration, the JAAS file and myid.
 *
 * @throws ConfigError if a file cannot be read or a setting is invalid.
 * @throws TypeError if an option is unknown or invalid.
 * @example
 * const { config, warnings } = await loadConfig({ file: "zoo.cfg", overrides: { clientPort: 2182 } });
 * for (const { key, message } of warnings) console.warn(`${key}: ${message}`);
 */
export async function loadConfig(options: LoadConfigOptions = {}): Promise<LoadedConfig> {
  requireKnownOptions("loadConfig", options, ["file", "overrides"]);
  const { file, overrides = {} } = options;
  const { config: validated, warnings } = await startup.loadConfig({
    file,
    overrides: overridesOf("overrides", overrides),
  });
  const config = Object.freeze({ dataDir: validated.dataDir, dataLogDir: validated.dataLogDir });
  validatedConfigs.set(config, validated);
  return { config, warnings: [...warnings, ...commandOnlyWarnings(validated)] };
}

/** Warns about each enabled component that `startServer` does not start. */
function commandOnlyWarnings(config: ValidatedConfig): ConfigProblem[] {
  const components: [isEnabled: boolean, key: string, name: string][] = [
    [config.adminEnabled, "admin.enableServer", "the admin server"],
    [config.metricsProvider === "prometheus", "metricsProvider.className", "the Prometheus endpoint"],
    [config.otlpEndpoint !== undefined, "otlp.endpoint", "the OpenTelemetry exporter"],
    [config.gatewayPort !== undefined, "gateway.port", "the REST gateway"],
    [config.archiveFolder !== undefined, "archive.folder", "continuous archiving"],
  ];
  return components
    .filter(([isEnabled]) => isEnabled)
    .map(([, key, name]) => ({
      file: undefined,
      line: undefined,
      key,
      message: `has no effect, because startServer does not start ${name}`,
      hint: "Run the server with the vivarium command, or remove the setting.",
    }));
}
