import * as startup from "../startup/index.ts";
import type { ConfigProblem } from "./errors.ts";
import { requireKnownOptions } from "./require-known-options.ts";
import { validatedConfigs } from "./validated-configs.ts";

/** Options for {@link loadConfig}. */
export interface LoadConfigOptions {
  /** The path of zoo.cfg. Without one, the server listens on 127.0.0.1:2181 and keeps its data in ./data. */
  readonly file?: string | undefined;
  /**
   * Settings that take precedence over the file, such as `{ name: "clientPort", value: "2182" }`. See
   * docs/reference/configuration.md for their names.
   */
  readonly overrides?: readonly { readonly name: string; readonly value: string }[];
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
 * @throws TypeError if an option is unknown.
 * @example
 * const overrides = [{ name: "clientPort", value: "2182" }];
 * const { config, warnings } = await loadConfig({ file: "zoo.cfg", overrides });
 * for (const { key, message } of warnings) console.warn(`${key}: ${message}`);
 */
export async function loadConfig(options: LoadConfigOptions): Promise<LoadedConfig> {
  requireKnownOptions("loadConfig", options, ["file", "overrides"]);
  const { config: validated, warnings } = await startup.loadConfig(options);
  const config = Object.freeze({ dataDir: validated.dataDir, dataLogDir: validated.dataLogDir });
  validatedConfigs.set(config, validated);
  return { config, warnings };
}
