import type { ServerLogger, ServerSettings } from "@vivarium/server";
import { ConfigError, overridesOf, parseConfig, type ServerConfig } from "@vivarium/server/internal/config";

/** Options for `TestServer.start`. */
export interface TestServerOptions {
  /** Settings from zoo.cfg or zookeeper.* properties, such as `{ tickTime: 500, extendedTypesEnabled: true }`. */
  settings?: ServerSettings;
  /** SASL users and their passwords, such as `{ bob: "secret" }`. */
  users?: Readonly<Record<string, string>>;
  /**
   * Also accepts TLS on the port, with a generated certificate. Clients from `connect` then use TLS. Requires real
   * time.
   */
  tls?: boolean;
  /** Stores the data in this directory instead of in memory. Requires real time. */
  dataDir?: string;
  /**
   * With "virtual", time advances only through `advance` and `advanceUntil`, and I/O is instant. Clients must come from
   * `connect` or use `clientOptions`. Default: "real".
   */
  time?: "real" | "virtual";
  /**
   * The time at which the virtual clock of the server and its clients begins: a Date, or whole milliseconds since the
   * Unix epoch, from 1970 on. It does not affect `Date.now()`. Requires virtual time. Default: a fixed time in July 2024.
   */
  startTime?: Date | number;
  /** The TCP port. Default: 0, which picks a free port. */
  port?: number;
  /** Receives the server's log: `console`, pino, winston or bunyan. Default: no logging. */
  logger?: ServerLogger;
}

export const HOST = "127.0.0.1";

/**
 * The default settings. This tickTime allows session timeouts of 4 to 40 seconds, like ZooKeeper's sample zoo.cfg. All
 * clients of a test share one address, so the connections per address are not limited.
 */
const DEFAULTS = { tickTime: 2000, maxClientCnxns: 0, "4lw.commands.whitelist": "*" };

/**
 * Builds the server configuration.
 * @throws ConfigError for errors and also for warnings, because in a test a warning indicates a mistake.
 */
export function serverConfig({ settings, users, dataDir }: TestServerOptions, port: number): ServerConfig {
  const overrides = overridesOf("settings", { ...DEFAULTS, ...settings }, (name) => `settings["${name}"]`);
  const managed = {
    dataDir: dataDir ?? "/testkit",
    clientPort: String(port),
    clientPortAddress: HOST,
    // Preallocating log files only helps on a real disk.
    ...(dataDir === undefined && settings?.["preAllocSize"] === undefined && { preAllocSize: "0" }),
  };
  for (const [name, value] of Object.entries(managed)) {
    if (settings?.[name] !== undefined) {
      throw new Error(`settings["${name}"] is managed by the test server; use the options dataDir and port instead`);
    }
    overrides.push({ name, value });
  }
  const jaas = users && { file: "users", text: jaasOf(users) };
  const { config, warnings } = parseConfig({ overrides, jaas });
  const [first, ...others] = warnings;
  if (first !== undefined) throw new ConfigError([first, ...others]);
  return config;
}

function jaasOf(users: Readonly<Record<string, string>>): string {
  const options = Object.entries(users).map(([user, password]) => `user_${user}=${JSON.stringify(password)}`);
  return `Server { org.apache.zookeeper.server.auth.DigestLoginModule required ${options.join(" ")}; };`;
}
